#include "upgrade/check.h"

#include <errno.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/colocate.h"
#include "bulkhead/base/logfile.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/command/numbers.h"
#include "bulkhead/ipc/searchpage.h"
#include "bulkhead/ipc/version.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/gate.h"

#include "admin/shard_figures.h"
#include "config/resolve.h"
#include "gossip/member_file.h"
#include "listeners.h"
#include "process/probe.h"
#include "process/spawn.h"
#include "superseded.h"

#define KEEPS_RULE "keeps colocate\n" /* in the report: the programs read bulkhead.colocate */

static bool is_reported(enum settings_id id)
{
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
	static const char *const helpers[] = { "bulkhead-archiver", "bulkhead-escrow",
					       "bulkhead-export", "bulkhead-migrate",
					       "bulkhead-monitor" };
	char value[SETTINGS_VALUE_MAX];

	sup->loop = ev_loop_new(EVFLAG_AUTO | EVFLAG_NOENV);
	if (!sup->loop)
		fatal(EX_OSERR, "libev finds no usable backend");
	require_creatable(&sup->settings, "logfile", sup->settings.logfile);
	require_creatable(&sup->settings, "pidfile", sup->settings.pidfile);
	spawn_locate(sup);
	for (size_t i = 0; i < sizeof(helpers) / sizeof(helpers[0]); i++)
		programs_require(helpers[i]);
	probe_role(sup, ROLE_WORKER, on_probed, 0);
	probe_role(sup, ROLE_PROXY, on_probed, 0);
	if (cluster_mode(&sup->settings).is_member)
		probe_role(sup, ROLE_GOSSIP, on_probed, 0);
	if (SEARCH_IS_BUILT)
		probe_role(sup, ROLE_SEARCH, on_probed, 0);
	ev_run(sup->loop, 0);
	for (enum settings_id id = 0; id < SETTINGS_COUNT; id++) {
		/* This value keeps what the running node has, which that node need not know. */
		if (id == SETTING_ID_replicate_users && sup->settings.is_auto[id])
			continue;
		if (is_reported(id))
			printf("setting %s %s\n", settings_name(id),
			       config_value(&sup->settings, id, value));
	}
	printf("format %d\n" KEEPS_RULE, DATA_FORMAT);
	listeners_try(&sup->settings);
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
	settings_get(&sup->settings, id, running);
	if (strcmp(value, running) != 0 &&
	    strcmp(value, config_value(&sup->given_settings, id, given)) != 0)
		buf_printf(errors, "%s would change from '%s' to '%s'\n", name, running, value);
}

static bool reads_rule(const struct supervisor *sup, const char *report)
{
	return strcmp(sup->settings.colocate, COLOCATE_NONE) == 0 ||
	       !strstr(report, "\nsetting ") || strstr(report, "\nsetting colocate ");
}

/* Returns true if the other programs would change back to the configured rule. */
static bool undoes_rule(const struct supervisor *sup, const char *report)
{
	static const char prefix[] = "\nsetting colocate ";
	const char *line = strstr(report, prefix);
	char value[SETTINGS_VALUE_MAX];

	if (!line || strstr(report, "\n" KEEPS_RULE))
		return false;
	line += strlen(prefix);
	snprintf(value, sizeof(value), "%.*s", (int)strcspn(line, "\n"), line);
	return superseded_has(SETTING_ID_colocate, value) &&
	       strcmp(value, sup->settings.colocate) != 0;
}

static struct unreadable find_newer_in_shard(const struct supervisor *sup, uint32_t shard)
{
	const struct shardpage *page = shard_figures_page(sup, shard);

	if (gate_has(page, GATE_HOLDING | GATE_MERGING))
		return (struct unreadable){ "a partition that is being merged from disk",
					    "Repeat the command when health is ok.\n" };
	if (sup->settings.appendonly && page->log.newer_frame > page->checkpoint.cut)
		return (struct unreadable){
			"the WAL records of PFADD, PFMERGE or a large removal from a sorted set, "
			"or those of a large element in a state sync",
			"New writes now avoid these records. Run bulkheadctl checkpoint, and then "
			"repeat the command.\n"
		};
	return (struct unreadable){ 0 };
}

struct unreadable upgrade_check_data(const struct supervisor *sup, const char *report)
{
	struct clockpage *clock = sup->segments.clock_map;
	struct unreadable found = { 0 };

	if (!reads_rule(sup, report))
		return (struct unreadable){
			"data with a colocate rule",
			"Reinstall the running release, restart it with colocate = none, and then "
			"remove that setting.\n"
		};
	if (undoes_rule(sup, report))
		return (struct unreadable){
			"the record of an online change of colocate",
			"Set colocate in the configuration to the rule in use, and then "
			"repeat the command.\n"
		};
	clock->keeps_old_format = !strstr(report, "\nformat "); /* log/buffer.c has the ordering */
	if (!clock->keeps_old_format)
		return found;
	if (clock->follower.is_partial)
		return (struct unreadable){
			"the data of an incomplete full sync",
			"Let the sync complete, or accept the data with REPLICAOF NO ONE.\n"
		};
	if (clock->is_changing_rule)
		return (struct unreadable){ "the state of an unfinished change of colocate",
					    "Complete the change on all members first.\n" };
	if (member_file_is_torn())
		return (struct unreadable){
			"the state of a replica that lacks a part of a transaction",
			"Repeat the command when the node has caught up.\n"
		};
	for (uint32_t i = 0; i < sup->shards && !found.what; i++)
		found = find_newer_in_shard(sup, i);
	return found;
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
