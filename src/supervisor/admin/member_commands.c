/* A peer can send any of these requests, and so can a compromised gossip process. Each therefore
 * checks for itself what bulkheadctl has checked, and none may lead to more than the data, which a
 * peer can destroy anyway: not to files, other hosts or credentials. */
#include "admin/admin-local.h"

#include <sysexits.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/num.h"
#include "bulkhead/config/changes.h"
#include "bulkhead/ipc/admin.h"
#include "bulkhead/jobs/operations.h"
#include "bulkhead/report/report.h"

#include "process/process-local.h"
#include "upgrade/upgrade-local.h"

enum { RESERVATION_MS = 10000 };

static bool fail(struct admin_client *client, int code, const char *why)
{
	admin_fail(client, code, "%s\n", why);
	return false;
}

/* ---- settings ---- */

static bool is_text(enum settings_id id)
{
	static const char *const kinds[SETTINGS_COUNT] = {
#define SETTING(kind, field, ...) [SETTING_ID_##field] = #kind,
#include "bulkhead/base/settings.def"
#undef SETTING
	};

	return kinds[id] && strcmp(kinds[id], "STRING") == 0;
}

/* Returns why the setting cannot be changed from another member, or NULL. */
static const char *refuse_setting(const struct settings *s, enum settings_id id)
{
	const char *name = settings_name(id);

	if (!(settings_flags(id) & SETTING_RELOADABLE))
		return "needs a restart; edit each member's configuration, and run: bulkheadctl "
		       "cluster restart";
	if (id == SETTING_ID_requirepass)
		return s->replicate_users
			       ? NULL
			       : "can be set for the cluster only with replicate-users = yes";
	if ((is_text(id) && id != SETTING_ID_save) || strncmp(name, "tls-", 4) == 0 ||
	    strstr(name, "-announce") || strstr(name, "-auth") || id == SETTING_ID_protected_mode ||
	    id == SETTING_ID_acl_pubsub_default || id == SETTING_ID_peer_admin)
		return "concerns files, addresses or authentication, which no member may change "
		       "on another; set it on each member";
	return NULL;
}

/* Returns the number of words, which point into `bytes`, or 0 if the text is malformed. */
static size_t decode_words(const char *hex, char *bytes, struct settings_text *words)
{
	size_t count = 0, begin = 0, len = 0;

	if (*hex++ != ADMIN_SECRET_MARK[0])
		return 0;
	for (; *hex; hex += 2) {
		if (!num_parse_hex(hex, 1, (uint8_t *)&bytes[len++]))
			return 0;
		if (bytes[len - 1] == '\0') {
			words[count++] = (struct settings_text){ bytes + begin, len - 1 - begin };
			begin = len;
		}
	}
	return begin == len ? count : 0;
}

/* Appends the lines of the change. Returns false after failing the request. */
static bool plan_change(struct admin_client *client, const char *hex, struct buf *lines)
{
	const struct settings *s = &client->sup->node.settings;
	char bytes[ADMIN_REQUEST_MAX / 2], error[SETTINGS_REASON_MAX] = "malformed request";
	struct settings_text words[ADMIN_REQUEST_MAX / 2];
	const size_t count = decode_words(hex, bytes, words);
	struct settings next = *s;
	bool is_good = count > 0;

	for (size_t i = 0; is_good && i < count; i += 2) {
		const int id = settings_find(words[i].data, words[i].len);
		const char *why =
			id < 0 ? "is not a setting" : refuse_setting(s, (enum settings_id)id);

		if (why)
			snprintf(error, sizeof(error), "%.64s %s", words[i].data, why);
		is_good = !why;
	}
	is_good = is_good && settings_config_set(&next, words, count, error);
	if (is_good)
		settings_encode_config_set(s, &next, words, count, lines);
	settings_wipe(&next);
	explicit_bzero(bytes, sizeof(bytes));
	return is_good || fail(client, 1, error);
}

static void run_check_set(struct admin_client *client, const char *hex)
{
	struct buf lines = { 0 };

	if (plan_change(client, hex, &lines))
		admin_end(client, 0);
	buf_free(&lines);
}

static void run_set(struct admin_client *client, const char *hex)
{
	struct buf lines = { 0 };

	if (plan_change(client, hex, &lines))
		settings_sync_submit(CHANGE_SET, client->id, lines.data, lines.len);
	buf_free(&lines);
}

static void run_rewrite(struct admin_client *client, const char *unused)
{
	(void)unused;
	settings_sync_submit(CHANGE_REWRITE, client->id, NULL, 0);
}

/* ---- the quarantine ---- */

static void run_clear_quarantine(struct admin_client *client, const char *number)
{
	uint64_t fingerprint;

	if (!num_parse_u64(number, strlen(number), &fingerprint)) {
		fail(client, EX_USAGE, "malformed request");
		return;
	}
	(void)quarantine_clear(client->sup, fingerprint, true);
	admin_end(client, 0);
}

/* ---- restarts ---- */

static bool delays_restart(enum health_kind kind)
{
	return kind == HEALTH_BEHIND_PEERS || kind == HEALTH_PEER_LAGGING ||
	       kind == HEALTH_MERGING_PAUSED || kind == HEALTH_UNDER_REPLICATED ||
	       kind == HEALTH_VOTER_MISSING || kind == HEALTH_CAUSALITY_SUSPENDED ||
	       kind == HEALTH_INDEX_BUILDING;
}

/* Returns true if, as this node sees it, the cluster can spare a member. Else fails the request. */
static bool require_health(struct admin_client *client, struct figure_source *view)
{
	const struct mesh_status *mesh = &view->status.mesh;
	const char *rival = operations_judge(&client->sup->node, OPERATION_NODE_RESTART).why;
	char why[HEALTH_TEXT_MAX] = "";
	struct health health;

	if (!cluster_status_read(&client->sup->node, view))
		return fail(client, EX_TEMPFAIL, "gossip is not running");
	health_evaluate(&client->sup->node, &health);
	if (!health.is_ok)
		snprintf(why, sizeof(why), "%s",
			 health.is_degraded ? health.condition[0].text : health.state);
	for (size_t i = 0; i < health.count && !why[0]; i++) {
		if (delays_restart(health.condition[i].kind))
			snprintf(why, sizeof(why), "%s", health.condition[i].text);
	}
	health_fini(&health);
	for (unsigned i = 0; i < mesh->peer_count && !why[0]; i++) {
		if (mesh->peer[i].is_member && !gossip_peer_is_up(&mesh->peer[i]))
			snprintf(why, sizeof(why), "it is not connected to node %u",
				 mesh->peer[i].node_id);
	}
	if (!why[0] && mesh->placement.incoming + mesh->placement.outgoing > 0)
		snprintf(why, sizeof(why), "partitions are moving");
	if (!why[0] && rival)
		snprintf(why, sizeof(why), "%s", rival);
	return !why[0] || fail(client, EX_TEMPFAIL, why);
}

/* Keeps two rolling restarts from stopping two members at once. */
static struct {
	char token[32];
	uint64_t until_ms;
} reservation;

static void run_reserve(struct admin_client *client, const char *token)
{
	const struct clockpage *page = client->sup->node.clock_page;
	struct figure_source view;

	if (clock_mono_ms() < reservation.until_ms && strcmp(token, reservation.token) != 0) {
		fail(client, 1, "another cluster restart is running, or was in the last 10 s");
		return;
	}
	snprintf(reservation.token, sizeof(reservation.token), "%s", token);
	reservation.until_ms = clock_mono_ms() + RESERVATION_MS;
	if (!require_health(client, &view))
		return;
	const struct mesh_status *mesh = &view.status.mesh;

	admin_out(client, "%.*s %u %u %u\n", (int)sizeof(page->run_id), page->run_id,
		  mesh->primary.own.partitions,
		  mesh->primary.can_hand_over && health_count_barred(&client->sup->node, true) == 0,
		  mesh->primary.quorum);
	admin_end(client, 0);
}

static void run_release(struct admin_client *client, const char *token)
{
	if (strcmp(token, reservation.token) == 0)
		reservation.until_ms = 0;
	admin_end(client, 0);
}

static void run_check_restart(struct admin_client *client, const char *unused)
{
	(void)unused;
	upgrade_begin(client, OPERATION_NODE_RESTART, true);
}

static void run_restart(struct admin_client *client, const char *run_id)
{
	const struct clockpage *page = client->sup->node.clock_page;
	struct figure_source view;

	if (strncmp(run_id, (const char *)page->run_id, sizeof(page->run_id)) != 0)
		admin_end(client, 0); /* that run has ended already */
	else if (require_health(client, &view))
		upgrade_begin(client, OPERATION_NODE_RESTART, false);
}

static const struct {
	const char *name;
	void (*run)(struct admin_client *client, const char *argument);
	bool is_logged;
} verbs[] = {
	{ "check-set", run_check_set, false }, { "set", run_set, true },
	{ "rewrite", run_rewrite, true },      { "reserve", run_reserve, false },
	{ "release", run_release, false },     { "check-restart", run_check_restart, false },
	{ "restart", run_restart, true },      { "clear-quarantine", run_clear_quarantine, true },
};

void member_commands_run(struct admin_client *client, const char *verb, const char *argument)
{
	if (client->peer.node_id != 0 && !client->sup->node.settings.peer_admin) {
		fail(client, 1,
		     "it takes no commands from other members, because peer-admin is no");
		return;
	}
	for (size_t i = 0; i < sizeof(verbs) / sizeof(verbs[0]); i++) {
		if (strcmp(verb, verbs[i].name) != 0)
			continue;
		if (verbs[i].is_logged && client->peer.node_id != 0)
			log_info("cluster command from node %u: %s", client->peer.node_id, verb);
		if (verbs[i].is_logged)
			admin_audit(client, 2, (const char *const[]){ "cluster", verb });
		verbs[i].run(client, argument);
		return;
	}
	fail(client, EX_USAGE, "unknown command");
}
