
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "bulkhead/base/log.h"
#include "bulkhead/base/logfile.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/supervisor/disk.h"
#include "bulkhead/supervisor/service.h"

#include "systemd/systemd-local.h"

void logfile_guess_format(void)
{
	const char *given = getenv("BULKHEAD_LOG_FORMAT");

	if (given && strcasecmp(given, "json") == 0)
		log_set_json(true);
}

void logfile_set_format(bool is_json)
{
	log_set_json(is_json);
	if (is_json)
		setenv(LOG_JSON_ENVIRONMENT, "1", 1);
	else
		unsetenv(LOG_JSON_ENVIRONMENT);
}

void logfile_open(const struct node *node)
{
	const char *path = node->settings.logfile;
	int result;

	if (path[0] == '\0') {
		unsetenv(LOGFILE_ENVIRONMENT);
		return;
	}
	result = logfile_reopen(path);
	if (result < 0)
		fatal(EX_CANTCREAT, "cannot open the log file %s: %s%s", path, strerror(-result),
		      unit_write_hint(-result));
	setenv(LOGFILE_ENVIRONMENT, path, 1);
}

static struct {
	char path[sizeof(((struct settings *)NULL)->logfile)];
	bool is_busy, is_failing;
} check;

static int reopen(const struct node *node)
{
	(void)node;
	return logfile_reopen(check.path);
}

static void on_checked(const struct node *node, int result)
{
	struct role_status process;

	check.is_busy = false;
	if (result < 0 && !check.is_failing)
		log_warn("cannot reopen the log file %s: %s; still writing to the old file",
			 check.path, strerror(-result));
	check.is_failing = result < 0;
	if (result <= 0)
		return;
	roles_each(process, i, node)
		role_send(node, process.role, process.index, CONTROL_STDERR, "", 0, STDERR_FILENO);
	for (enum service_id id = SERVICE_HTTP; id <= SERVICE_OTLP; id++)
		service_restart(id, true); /* they inherit the new file */
	log_info("reopened the log file %s", check.path);
}

void logfile_tick(const struct node *node)
{
	if (node->settings.logfile[0] == '\0' || check.is_busy)
		return;
	check.is_busy = true;
	memcpy(check.path, node->settings.logfile, sizeof(check.path));
	disk_call(DISK_LOGFILE, node, "reopening the log file", reopen, on_checked);
}
