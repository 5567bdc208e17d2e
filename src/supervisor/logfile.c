#include "logfile.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "bulkhead/base/log.h"
#include "bulkhead/base/logfile.h"
#include "bulkhead/base/panic.h"

#include "jobs/monitor.h"
#include "systemd/unit.h"

void logfile_open(const struct supervisor *sup)
{
	const char *path = sup->settings.logfile;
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

void logfile_tick(struct supervisor *sup)
{
	static bool is_failing;
	const char *path = sup->settings.logfile;
	int result = path[0] != '\0' ? logfile_reopen(path) : 0;
	struct slot *slot;

	if (result < 0 && !is_failing)
		log_warn("cannot reopen the log file %s: %s; still writing to the old file", path,
			 strerror(-result));
	is_failing = result < 0;
	if (result <= 0)
		return;
	slots_each(slot, i, sup) channel_send(&slot->channel, CONTROL_STDERR, "", 0, STDERR_FILENO);
	monitor_restart();
	log_info("reopened the log file %s", path);
}
