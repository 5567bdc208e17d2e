/*
 * The commands of bulkheadctl, one table. A command answers and ends at once, or leaves something
 * behind that ends it later: a restart job, a reload, the node's stop.
 */
#include "admin/admin-local.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>

#include "bulkhead/base/log.h"
#include "bulkhead/base/num.h"
#include "bulkhead/config/changes.h"
#include "bulkhead/ipc/admin.h"
#include "bulkhead/ipc/staged_restore.h"
#include "bulkhead/jobs/operations.h"
#include "bulkhead/jobs/reshard.h"
#include "bulkhead/jobs/saves.h"
#include "bulkhead/report/report.h"
#include "bulkhead/supervisor/notify.h"

#include "process/process-local.h"
#include "search/search-local.h"
#include "upgrade/upgrade-local.h"

enum { WORDS_MAX = 8 };

struct words {
	uint32_t n;
	const char *word[WORDS_MAX];
};

typedef void (*command_fn)(struct admin_client *client, const struct words *args);

static void refuse(struct admin_client *client, const char *why)
{
	admin_fail(client, EX_USAGE, "%s\n", why);
}

static bool is_word(const struct words *w, uint32_t i, const char *text)
{
	return i < w->n && strcmp(w->word[i], text) == 0;
}

static void end_with_text(struct admin_client *client, struct buf *text)
{
	admin_text(client, text);
	buf_free(text);
	admin_end(client, 0);
}

static void end_with_report(struct admin_client *client,
			    void (*report)(const struct node *node, struct buf *out))
{
	struct buf text = { 0 };

	report(&client->sup->node, &text);
	end_with_text(client, &text);
}

static void run_status(struct admin_client *client, const struct words *args)
{
	if (args->n == 1)
		end_with_report(client, status_text);
	else if (is_word(args, 1, "--json"))
		end_with_report(client, status_json);
	else
		refuse(client, "usage: status [--json]");
}

static void run_health(struct admin_client *client, const struct words *args)
{
	struct buf text = { 0 };
	struct health health;

	if (args->n > 1 && !is_word(args, 1, "--strict")) {
		refuse(client, "usage: health [--strict]");
		return;
	}
	health_evaluate(&client->sup->node, &health);
	buf_printf(&text, "%s\n", health.is_impaired ? "impaired" : health.state);
	health_write_text(&health, &text);
	admin_text(client, &text);
	buf_free(&text);
	admin_end(client, health.is_ok && (args->n == 1 || health.count == 0) ? 0 : 1);
	health_fini(&health);
}

static void run_ps(struct admin_client *client, const struct words *args)
{
	(void)args;
	end_with_report(client, status_ps);
}

static void run_metrics(struct admin_client *client, const struct words *args)
{
	end_with_report(client, is_word(args, 0, ADMIN_SAMPLES) ? exposition_write_samples
								: exposition_write_text);
}

static void run_hotkeys(struct admin_client *client, const struct words *args)
{
	hotkeys_run(&client->sup->node, client, args->n - 1, args->word + 1);
}

/* Ends the command with an error on a standalone node. */
static bool require_gossip(struct admin_client *client)
{
	if (client->sup->node.has_gossip)
		return true;
	admin_fail(client, 1, "this node is standalone: node-id is not set\n");
	return false;
}

static void run_member(struct admin_client *client, const struct words *args)
{
	if (require_gossip(client))
		member_requests_run(client, args->n - 1, args->word + 1);
}

static void run_cluster(struct admin_client *client, const struct words *args)
{
	if (args->n > 1 && !is_word(args, 1, "status")) {
		if (require_gossip(client))
			cluster_command_start(client, args->n - 1, args->word + 1);
		return;
	}
	if (args->n != (is_word(args, 2, "--json") ? 3 : 2)) {
		refuse(client,
		       "usage: cluster status [--json] | cluster join|leave|forget; see --help");
		return;
	}
	if (require_gossip(client))
		end_with_report(client, args->n > 2 ? cluster_status_json : cluster_status_text);
}

/* ---- restart
 * ---------------------------------------------------------------------------------- */

static bool require_search(struct admin_client *client)
{
	if (search_is_open(client->sup))
		return true;
	admin_fail(client, 1, "there is no search process: this node has no index\n");
	return false;
}

/* The slot number, as status shows it, is optional. */
static void restart_single(struct admin_client *client, const struct words *args)
{
	const bool is_search = is_word(args, 1, "search");
	struct slot *slot = is_search ? &client->sup->search : &client->sup->gossip;
	bool is_now = is_word(args, args->n - 1, "--now");

	if (args->n != 2u + is_word(args, 2, "0") + is_now)
		refuse(client, "usage: restart gossip [--now] | restart search [--now]");
	else if (is_search ? require_search(client) : require_gossip(client))
		restart_begin(client, slot, is_now);
}

static void run_restart(struct admin_client *client, const struct words *args)
{
	struct supervisor *sup = client->sup;
	bool is_worker = is_word(args, 1, "worker");
	uint64_t index;
	struct slot *slot;

	if (args->n == 2 && is_word(args, 1, "--rolling")) {
		restart_begin_rolling(client);
		return;
	}
	if (is_word(args, 1, "gossip") || is_word(args, 1, "search")) {
		restart_single(client, args);
		return;
	}
	if ((!is_worker && !is_word(args, 1, "proxy")) || args->n < 3 || args->n > 4 ||
	    !num_parse_u64(args->word[2], strlen(args->word[2]), &index) ||
	    (args->n == 4 && !is_word(args, 3, "--now"))) {
		refuse(client, "usage: restart worker N [--now] | restart proxy N [--now] | "
			       "restart gossip [--now] | restart search [--now] | "
			       "restart --rolling");
		return;
	}
	if (index >= (is_worker ? sup->node.shards : sup->node.proxies)) {
		admin_fail(client, EX_USAGE, "there is no %s %" PRIu64 "\n", args->word[1], index);
		return;
	}
	slot = is_worker ? &sup->worker[index] : &sup->proxy[index];
	restart_begin(client, slot, args->n == 4);
}

static void run_reshard(struct admin_client *client, const struct words *args)
{
	reshard_run(&client->sup->node, client, args->n - 1, args->word + 1);
}

static void run_upgrade(struct admin_client *client, const struct words *args)
{
	client->may_drop_clients = is_word(args, 1, "--force");
	if (args->n > 1 && !is_word(args, 1, "--check") && !client->may_drop_clients)
		refuse(client, "usage: upgrade [--check | --force]");
	else
		upgrade_begin(client, OPERATION_UPGRADE, is_word(args, 1, "--check"));
}

/* ---- the rest
 * ----------------------------------------------------------------------------------- */

static void run_stop(struct admin_client *client, const struct words *args)
{
	const char *rival = operations_judge(&client->sup->node, OPERATION_STOP).why;

	(void)args;
	if (rival && client->sup->node.settings.appendonly)
		admin_out(client, "waiting: %s\n", rival);
	if (!client->sup->node.settings.appendonly && !snapshots_save_at_stop(&client->sup->node))
		admin_err(client,
			  "warning: without persistence stopping the node discards its data; to "
			  "keep it across an upgrade, use: bulkheadctl upgrade%s\n",
			  notify_is_on() ? ", or: systemctl restart bulkhead" : "");
	admin_out(client, "stopping\n");
	client->waits_for_stop = true;
	log_info("shutdown requested by an operator");
	shutdown_begin(client->sup, false, 0);
}

static void run_reload(struct admin_client *client, const struct words *args)
{
	if (args->n == 1) {
		log_info("reload requested by an operator");
		settings_sync_submit(CHANGE_RELOAD, client->id, NULL, 0);
	} else if (is_word(args, 1, "--dry-run")) {
		settings_sync_submit(CHANGE_DRY_RUN, client->id, NULL, 0);
	} else {
		refuse(client, "usage: reload [--dry-run]");
	}
}

static void run_config(struct admin_client *client, const struct words *args)
{
	if (!is_word(args, 1, "show") || (args->n > 2 && !is_word(args, 2, "--json")))
		refuse(client, "usage: config show [--json]");
	else
		settings_sync_submit(args->n > 2 ? CHANGE_SHOW_JSON : CHANGE_SHOW, client->id, NULL,
				     0);
}

static void run_crash(struct admin_client *client, const struct words *args)
{
	struct buf text;
	uint64_t id;

	buf_init(&text);
	if (args->n == 2 && is_word(args, 1, "list")) {
		crashes_list(client->sup, &text);
		end_with_text(client, &text);
	} else if (args->n == 2 && is_word(args, 1, "clear")) {
		admin_out(client, "%u removed\n", crashes_count(client->sup));
		crashes_clear(client->sup);
		admin_end(client, 0);
	} else if (args->n == 3 && is_word(args, 1, "show") &&
		   num_parse_u64(args->word[2], strlen(args->word[2]), &id)) {
		if (crashes_show(client->sup, id, &text)) {
			end_with_text(client, &text);
			return;
		}
		admin_fail(client, 1, "there is no crash %" PRIu64 "\n", id);
	} else {
		refuse(client, "usage: crash list | crash show ID | crash clear");
	}
	buf_free(&text);
}

static bool parse_fingerprint(const char *text, uint64_t *out)
{
	char *end;

	if (strlen(text) == 0 || strlen(text) > 16 ||
	    strspn(text, "0123456789abcdefABCDEF") != strlen(text))
		return false;
	*out = strtoull(text, &end, 16);
	return *out != 0;
}

static void add_to_quarantine(struct admin_client *client, const struct words *args,
			      uint64_t fingerprint)
{
	uint64_t seconds = (uint64_t)client->sup->node.settings.quarantine_seconds;

	if (args->n == 4 && (!num_parse_u64(args->word[3], strlen(args->word[3]), &seconds) ||
			     seconds > UINT32_MAX)) {
		refuse(client, "usage: quarantine add FINGERPRINT [SECONDS]");
		return;
	}
	if (!quarantine_add(client->sup, fingerprint, (uint32_t)seconds)) {
		admin_fail(client, 1, "the quarantine is full (%d entries)\n", QUARANTINE_MAX);
		return;
	}
	log_info("quarantine: fingerprint %016" PRIx64 " added by an operator for %" PRIu64 " s",
		 fingerprint, seconds);
	admin_out(client, "%016" PRIx64 " is refused for %" PRIu64 " s\n", fingerprint, seconds);
	admin_end(client, 0);
}

static void run_quarantine(struct admin_client *client, const struct words *args)
{
	uint64_t fingerprint = 0;
	bool is_named = args->n >= 3 && parse_fingerprint(args->word[2], &fingerprint);

	if (args->n == 2 && is_word(args, 1, "list")) {
		struct buf text;

		buf_init(&text);
		quarantine_list(client->sup, &text);
		end_with_text(client, &text);
	} else if (is_word(args, 1, "add") && is_named && args->n <= 4) {
		add_to_quarantine(client, args, fingerprint);
	} else if (is_word(args, 1, "clear") && (args->n == 2 || (args->n == 3 && is_named))) {
		uint32_t n = quarantine_clear(client->sup, fingerprint, false);
		char line[48];

		snprintf(line, sizeof(line), "clear-quarantine %" PRIu64, fingerprint);
		member_requests_tell_all(client, line);
		log_info("quarantine: %u entries removed by an operator", n);
		admin_out(client, "%u removed\n", n);
		admin_end(client, 0);
	} else {
		refuse(client, "usage: quarantine list | quarantine add FINGERPRINT [SECONDS] | "
			       "quarantine clear [FINGERPRINT]");
	}
}

static void run_version(struct admin_client *client, const struct words *args)
{
	(void)args;
	admin_out(client, "%u\n", BH_ABI);
	admin_end(client, 0);
}

static void run_install_restore(struct admin_client *client, const struct words *args)
{
	upgrade_begin(client, OPERATION_RESTORE, args->n > 1);
}

static void run_audit(struct admin_client *client, const struct words *args)
{
	const enum audit_result result = is_word(args, 1, "started") ? AUDIT_STARTED
					 : is_word(args, 1, "ok")    ? AUDIT_OK
								     : AUDIT_FAILED;

	if (args->n < 3) {
		refuse(client, "malformed request");
		return;
	}
	struct audit_event e = admin_audit_event(client->fd, args->n - 2, args->word + 2);

	e.result = result;
	audit_log_add(&e);
	admin_end(client, 0);
}

static void run_import_mode(struct admin_client *client, const struct words *args)
{
	if (args->n > 1 &&
	    !num_parse_u64(args->word[1], strlen(args->word[1]), &client->reserved_dbs)) {
		refuse(client, "malformed request");
		return;
	}
	operation_begin(client, &(struct operation_request){ .kind = OPERATION_IMPORT,
							     .check = operation_passed,
							     .run = admin_hold_import_mode,
							     .refusal = "import refused" });
}

static void run_import_room(struct admin_client *client, const struct words *args)
{
	(void)args;
	admin_hold_import_room(client);
}

static const struct {
	const char *name;
	command_fn run;
	uint32_t words_max; /* the name included */
	bool is_operation;  /* unless only_reads() */
} commands[] = {
	{ "status", run_status, 2, false },
	{ "cluster", run_cluster, WORDS_MAX, true },
	{ "ps", run_ps, 1, false },
	{ "restart", run_restart, 4, true },
	{ "stop", run_stop, 1, true },
	{ "reload", run_reload, 2, true },
	{ "config", run_config, 3, false },
	{ "crash", run_crash, 3, true },
	{ "quarantine", run_quarantine, 4, true },
	{ "abi", run_version, 1, false },
	{ ADMIN_IMPORT_MODE, run_import_mode, 2, true },
	{ ADMIN_IMPORT_ROOM, run_import_room, 1, false },
	{ "health", run_health, 2, false },
	{ "upgrade", run_upgrade, 2, true },
	{ "metrics", run_metrics, 1, false },
	{ ADMIN_SAMPLES, run_metrics, 1, false },
	{ "hotkeys", run_hotkeys, 6, false },
	{ ADMIN_MEMBER, run_member, 4, false },
	{ ADMIN_INSTALL_RESTORE, run_install_restore, 2, true },
	{ "reshard", run_reshard, 5, true },
	{ ADMIN_AUDIT, run_audit, WORDS_MAX, false },
};

static bool only_reads(const struct words *args)
{
	return is_word(args, 1, "status") || is_word(args, 1, "list") || is_word(args, 1, "show") ||
	       is_word(args, 1, "--check") || is_word(args, 1, "--dry-run");
}

void admin_run(struct admin_client *client, char *line)
{
	struct words args = { 0 };
	char *save = NULL;

	for (char *word = strtok_r(line, " ", &save); word; word = strtok_r(NULL, " ", &save)) {
		if (args.n == WORDS_MAX) {
			refuse(client, "too many words");
			return;
		}
		args.word[args.n++] = word;
	}
	for (size_t i = 0; args.n > 0 && i < sizeof(commands) / sizeof(commands[0]); i++) {
		if (strcmp(commands[i].name, args.word[0]) != 0)
			continue;
		if (commands[i].is_operation && !only_reads(&args))
			admin_audit(client, args.n, args.word);
		if (args.n > commands[i].words_max)
			refuse(client, "too many words");
		else
			commands[i].run(client, &args);
		return;
	}
	admin_fail(client, EX_USAGE, "unknown command%s%s\n", args.n > 0 ? ": " : "",
		   args.n > 0 ? args.word[0] : "");
}
