#include "upgrade/upgrade-local.h"

#include <errno.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/logfile.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/command/numbers.h"
#include "bulkhead/config/upgrade.h"
#include "bulkhead/ipc/searchpage.h"
#include "bulkhead/ipc/version.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/supervisor/superseded.h"

#include "process/process-local.h"

#define KEEPS_RULE "keeps colocate\n" /* release 0.4.0 requires it in the report */

static bool is_reported(enum settings_id id)
{
	/* Its default rises with the releases, and no inherited state depends on it. */
	if (id == SETTING_ID_reported_redis_version)
		return false;
	return (settings_flags(id) & (SETTING_IMMUTABLE | SETTING_SENSITIVE)) == SETTING_IMMUTABLE;
}

void upgrade_check_begin(void)
{
	version_print("bulkheadd", arena_layout_hash());
	dup2(STDOUT_FILENO, STDERR_FILENO);
	log_set_json(false); /* the lines are for the operator who asked */
}

static void on_probed(struct supervisor *sup, uint64_t tag, const char *error, const char *output)
{
	(void)sup;
	(void)tag;
	(void)output;
	if (error)
		fatal(EX_OSFILE, "%s", error);
}

/* Creates nothing. A file that exists passes, since the running node may have it open. */
static void require_creatable(const struct settings *s, const char *setting, const char *name)
{
	char path[2 * PATH_MAX];

	snprintf(path, sizeof(path), "%s/%s", name[0] == '/' ? "" : s->dir, name);
	if (name[0] && access(path, F_OK) != 0 &&
	    (errno != ENOENT || access(dirname(path), W_OK) != 0))
		fatal(EX_CANTCREAT, "%s: cannot create %s: %m", setting, name);
}

void upgrade_check_finish(struct supervisor *sup)
{
	char value[SETTINGS_VALUE_MAX];

	require_creatable(&sup->node.settings, "logfile", sup->node.settings.logfile);
	require_creatable(&sup->node.settings, "pidfile", sup->node.settings.pidfile);
	spawn_locate(&sup->node);
	for (enum service_id id = 0; id < SERVICES; id++) {
		if (service_row(id)->program)
			programs_require(service_row(id)->program);
	}
	probe_role(sup, ROLE_WORKER, on_probed, 0);
	probe_role(sup, ROLE_PROXY, on_probed, 0);
	if (cluster_mode(&sup->node.settings).is_member)
		probe_role(sup, ROLE_GOSSIP, on_probed, 0);
	if (SEARCH_IS_BUILT)
		probe_role(sup, ROLE_SEARCH, on_probed, 0);
	ev_run(sup->node.loop, 0);
	for (enum settings_id id = 0; id < SETTINGS_COUNT; id++) {
		/* This value keeps what the running node has, which that node need not know. */
		if (id == SETTING_ID_replicate_users && sup->node.settings.is_auto[id])
			continue;
		if (is_reported(id))
			printf("setting %s %s\n", settings_name(id),
			       config_value(&sup->node.settings, id, value));
	}
	printf("format %d\n" KEEPS_RULE, DATA_FORMAT);
	listeners_try(&sup->node.settings);
	command_numbers_print();
	exit(0);
}

static bool may_change(enum settings_id id, enum upgrade_scope scope)
{
	/* The successor inherits their descriptors. */
	if (id == SETTING_ID_dir || id == SETTING_ID_unixsocket || id == SETTING_ID_unixsocketperm)
		return false;
	/* The node would not become a healthy member again before the others have restarted. */
	if (id == SETTING_ID_node_id || id == SETTING_ID_cluster_name ||
	    id == SETTING_ID_consistency || id == SETTING_ID_replication_factor ||
	    id == SETTING_ID_cluster_enabled || id == SETTING_ID_colocate)
		return false;
	/* The shared memory depends on them: nodepage_refuses(). */
	if (id == SETTING_ID_shards || id == SETTING_ID_proxies || id == SETTING_ID_arena_gib ||
	    id == SETTING_ID_ring_bytes)
		return scope == RESTART_MAY_RECOVER;
	return scope != UPGRADE_KEEPS_SETTINGS;
}

static void compare(const struct supervisor *sup, const char *name, const char *value,
		    enum upgrade_scope scope, struct buf *errors)
{
	char given[SETTINGS_VALUE_MAX], running[SETTINGS_VALUE_MAX];
	int found = settings_find(name, strlen(name));
	enum settings_id id = (enum settings_id)found;

	if (found < 0 || !is_reported(id) || may_change(id, scope))
		return;
	if (superseded_has(id, value))
		return;
	settings_get(&sup->node.settings, id, running);
	if (strcmp(value, running) != 0 &&
	    strcmp(value, config_value(&sup->node.given_settings, id, given)) != 0)
		buf_printf(errors, "%s would change from '%s' to '%s'\n", name, running, value);
}

bool upgrade_check_reads_data(const char *report)
{
	static const char prefix[] = "\nformat ";
	const char *line = strstr(report, prefix);

	return line && strtoul(line + strlen(prefix), NULL, 10) >= DATA_FORMAT;
}

void upgrade_check_settings(const struct supervisor *sup, const char *report,
			    enum upgrade_scope scope, struct buf *errors)
{
	char *copy = mem_strdup(report), *line;

	for (char *rest = copy; (line = strsep(&rest, "\n"));) {
		const char *kind = strsep(&line, " "), *name = strsep(&line, " ");

		if (line && strcmp(kind, "setting") == 0)
			compare(sup, name, line, scope, errors);
	}
	mem_free(copy);
}
