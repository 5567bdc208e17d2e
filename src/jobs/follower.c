/*
 * The supervisor parses no data, so the follower is an import with a connection to proxy 0, like
 * the startup loader. It is restarted whenever it ends, with long pauses if it has made the master
 * fork in vain. The proxy tells each new process where to continue, if it can (ADR 265).
 */
#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/json.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/replicaof.h"
#include "bulkhead/ipc/follower.h"

#include "jobs-local.h"

enum {
	RESYNC_FIRST_MS = 1000,
	RESYNC_MAX_MS = 600000,
	STABLE_MS = 60000, /* a link that was up for so long resets the back-off */
};

static struct {
	bool is_change_waiting, has_forked_master;
	bool is_held;      /* the master may lack this server's writes: follower_file.c */
	bool is_outdated;  /* a shard has lost writes that this process takes for applied */
	bool asks_to_load; /* this process waits for the answer */
	unsigned resyncs;  /* failures in a row after the master has forked */
	uint64_t start_at_ms, connected_ms;
	uint32_t generation[BH_SHARDS_MAX]; /* of the workers that hold what it has written */
	struct follower_report last;
	char why[FOLLOWER_WHY_MAX]; /* of the last failure, until the link is up */
} follower;

static struct node_follower *words(const struct node *node)
{
	return &node->clock_page->follower;
}

/* ---- reports -------------------------------------------------------------------------------- */

static void set_state(const struct node *node, enum follower_state state)
{
	struct node_follower *n = words(node);

	if (n->state == FOLLOWER_CONNECTED && state != FOLLOWER_CONNECTED)
		n->down_since_ms = clock_mono_ms();
	n->state = state;
}

static void answer_loading(const struct node *node, bool is_recorded)
{
	char may_load = follower.asks_to_load && !follower.is_change_waiting && is_recorded;

	if (may_load) {
		log_info("replica: the master's snapshot is valid; replacing the data");
		words(node)->is_partial = true;
		words(node)->offset = 0;
		set_state(node, FOLLOWER_LOADING);
	} else {
		follower_file_note_master(node); /* the data stays as it is */
	}
	if (follower.asks_to_load)
		(void)service_send(SERVICE_FOLLOWER, &may_load, 1);
	follower.asks_to_load = false;
}

static void note_connected(const struct node *node)
{
	log_info("replica: following %s", node->settings.replicaof);
	follower.connected_ms = clock_mono_ms();
	follower.why[0] = '\0';
	service_note_working(SERVICE_FOLLOWER);
	if (words(node)->is_partial)
		snapshots_note_full_sync();
	words(node)->is_partial = false;
	follower_file_note_master(node);
}

static void take_report(const struct node *node)
{
	struct follower_report *r = &follower.last;
	struct node_follower *n = words(node);

	r->why[sizeof(r->why) - 1] = '\0';
	n->heard_ms = r->heard_ms;
	/* Each follower counts from 0, but the data stays incomplete until a sync replaces it. */
	if (r->state == FOLLOWER_LOADING || r->skipped > n->skipped)
		n->skipped = r->skipped;
	follower.has_forked_master |= r->state == FOLLOWER_SYNCING;
	if (r->state == FOLLOWER_CONNECTED || n->state == FOLLOWER_CONNECTED)
		n->offset = r->offset;
	if (r->state == FOLLOWER_CONNECTED) {
		n->lag_bytes = r->lag_bytes;
		if (n->state != FOLLOWER_CONNECTED)
			note_connected(node);
	}
	if (r->state == FOLLOWER_LOADING) {
		follower.asks_to_load = true;
		follower_file_note_partial(node, answer_loading);
	} else if (r->state <= FOLLOWER_CONNECTED) {
		set_state(node, r->state);
	}
}

static void on_report(const struct service *s, const void *data, size_t len)
{
	if (len != sizeof(follower.last))
		return;
	memcpy(&follower.last, data, len);
	if (!follower.is_outdated)
		take_report(s->node);
}

/* ---- its end -------------------------------------------------------------------------------- */

static uint64_t doubled(uint64_t first_ms, unsigned times, uint64_t max_ms)
{
	return times < 32 && first_ms << times < max_ms ? first_ms << times : max_ms;
}

static void note_failure(const struct node *node, const char *why)
{
	uint64_t now_ms = clock_mono_ms();

	if (follower.connected_ms != 0 && now_ms - follower.connected_ms >= STABLE_MS)
		follower.resyncs = 0;
	/* Each process has already tried several times, so these pauses grow fourfold. */
	if (follower.has_forked_master)
		follower.start_at_ms =
			now_ms + doubled(RESYNC_FIRST_MS, 2 * follower.resyncs++, RESYNC_MAX_MS);
	if (strcmp(follower.why, why) != 0)
		log_warn("replica: %s; %s, retrying", why,
			 words(node)->is_partial ? "the data is incomplete" : "the data is kept");
	snprintf(follower.why, sizeof(follower.why), "%s", why);
}

static void on_death(const struct service *s)
{
	const struct node *node = s->node;

	follower.asks_to_load = false;
	set_state(node, FOLLOWER_NONE);
	if (!s->was_asked && !node->is_stopping)
		note_failure(node, follower.last.why[0] ? follower.last.why
							: "the follower process ended");
	if (!follower.is_change_waiting)
		return;
	if (follower.connected_ms != 0 && !follower.last.is_caught_up)
		log_warn("replica: stopped at offset %" PRIu64
			 " without catching up; the master may "
			 "have later writes",
			 (uint64_t)words(node)->offset);
	follower.is_change_waiting = false;
	node->hooks->resume_settings();
}

/* ---- its start ------------------------------------------------------------------------------ */

static void append_escaped(struct buf *out, const char *text)
{
	for (; *text; text++)
		buf_printf(out, "%%%02x", (unsigned char)*text);
}

static int send_master(const struct node *node, int fd)
{
	const struct settings *s = &node->settings;
	struct master_address master;
	struct buf url = { 0 };
	bool is_ipv6;
	int err;

	(void)replicaof_parse(s->replicaof, &master);
	is_ipv6 = strchr(master.host, ':') != NULL;
	buf_reserve(&url, FOLLOWER_URL_MAX);
	buf_append_str(&url, s->tls_replication ? "rediss://" : "redis://");
	if (s->masterauth[0]) {
		append_escaped(&url, s->masteruser);
		buf_append_str(&url, ":");
		append_escaped(&url, s->masterauth);
		buf_append_str(&url, "@");
	}
	buf_printf(&url, "%s%s%s:%d", is_ipv6 ? "[" : "", master.host, is_ipv6 ? "]" : "",
		   master.port);
	err = send(fd, url.data, url.len, MSG_DONTWAIT | MSG_NOSIGNAL) < 0 ? -errno : 0;
	if (err == 0 && s->tls_replication)
		err = control_send(fd, 0, CONTROL_CREDENTIALS, NULL, 0, NULL, 0,
				   node->certificates);
	buf_wipe(&url);
	return err;
}

static bool is_wanted(const struct service *s)
{
	const struct node *node = s->node;

	return node->settings.replicaof[0] && roles_are_serving(node) && !loader_is_pending() &&
	       !node->is_stopping && !follower.is_held && !node->is_changing_settings &&
	       clock_mono_ms() >= follower.start_at_ms;
}

static int start(const struct service *s)
{
	const struct launch launch = { .args = { "--dir", s->node->dir, "import", "--replica" },
				       .in = FD_CLIENT,
				       .out = STDERR_FILENO,
				       .extra = FD_LINK,
				       .greet = send_master };
	const int err = service_spawn(s->node, s->id, &launch);

	follower.last = (struct follower_report){ 0 };
	follower.has_forked_master = follower.is_outdated = false;
	follower.connected_ms = 0;
	if (err == 0)
		set_state(s->node, FOLLOWER_CONNECTING);
	else
		note_failure(s->node,
			     err == -ENOENT ? "bulkheadctl is not installed" : strerror(-err));
	return err;
}

const struct service_calls follower_calls = {
	.is_wanted = is_wanted, .start = start, .on_message = on_report, .on_exit = on_death
};

/* A shard that has been reloaded from disk may lack writes that the master will not send again.
 * Without a WAL, it has lost all its keys. */
enum loss { LOST_NOTHING, LOST_WRITES, LOST_SHARD };

static enum loss find_loss(const struct node *node)
{
	enum loss loss = LOST_NOTHING;

	for (uint32_t i = 0; i < node->shards; i++) {
		const struct role_status worker = role_status(node, ROLE_WORKER, i);

		if (worker.generation != follower.generation[i] &&
		    worker.start_mode != START_WARM && loss != LOST_SHARD)
			loss = worker.start_mode == START_COLD && !node->settings.appendonly
				       ? LOST_SHARD
				       : LOST_WRITES;
		follower.generation[i] = worker.generation;
	}
	return loss;
}

/* Without an offset, this replica is Sentinel's last choice. */
static void forget_offset(const struct node *node)
{
	words(node)->offset = 0;
	follower.is_outdated = true;
	if (service_pid(SERVICE_FOLLOWER) != 0 && !follower.is_change_waiting) {
		log_warn("replica: a shard was reloaded; starting a full sync");
		service_signal(SERVICE_FOLLOWER, SIGKILL);
	}
}

void follower_tick(const struct node *node)
{
	const enum loss loss = roles_are_serving(node) ? find_loss(node) : LOST_NOTHING;

	if (loss == LOST_NOTHING || !node->settings.replicaof[0])
		return;
	if (loss == LOST_SHARD)
		words(node)->is_partial = true;
	forget_offset(node);
}

void follower_open(struct node *node)
{
	/* An earlier supervisor's follower has ended with it. Its offset stays with the memory. */
	set_state(node, FOLLOWER_NONE);
	follower.is_held = !follower_file_restore(node);
	if (!follower.is_held)
		return;
	snprintf(follower.why, sizeof(follower.why),
		 "this server was promoted and has had replicas, but its former master was not "
		 "among them; run REPLICAOF NO ONE to keep the data, and then REPLICAOF %s only to "
		 "replace it",
		 node->settings.replicaof);
	log_warn("replica: not connecting: %s", follower.why);
}

/* ---- settings ------------------------------------------------------------------------------- */

bool follower_delays_change(const struct node *node, const struct settings *next,
			    const char **ret_refusal)
{
	if (service_pid(SERVICE_FOLLOWER) == 0 ||
	    strcmp(node->settings.replicaof, next->replicaof) == 0)
		return false;
	if (words(node)->state == FOLLOWER_LOADING) {
		*ret_refusal = "the master's snapshot is being loaded; try again when "
			       "master_link_status is up";
		return false;
	}
	/* The first SIGTERM makes it catch up with the master, and the second ends that. Without a
	 * link there is nothing to catch up with, and connect() may block for long. */
	if (!follower.is_change_waiting)
		service_restart(SERVICE_FOLLOWER, words(node)->state != FOLLOWER_CONNECTED);
	follower.is_change_waiting = true;
	return true;
}

void follower_note_master(const struct node *node)
{
	if (!node->settings.replicaof[0] && words(node)->is_partial) {
		log_warn("replica: promoted with the incomplete data of an interrupted full sync");
		words(node)->is_partial = false;
	}
	follower_file_note_role(node);
}

void follower_settings_changed(const struct node *node, const struct settings *old)
{
	const struct settings *s = &node->settings;
	struct node_follower *n = words(node);
	bool has_new_master = strcmp(old->replicaof, s->replicaof) != 0;

	if (has_new_master || strcmp(old->masterauth, s->masterauth) != 0 ||
	    strcmp(old->masteruser, s->masteruser) != 0 ||
	    old->tls_replication != s->tls_replication) {
		follower.start_at_ms = follower.resyncs = 0;
		service_retry(SERVICE_FOLLOWER);
	}
	if (!has_new_master)
		return;
	follower.is_held = false;
	follower.why[0] = '\0';
	n->lag_bytes = n->heard_ms = n->down_since_ms = 0;
	if (s->replicaof[0] == '\0')
		n->skipped = 0;
	follower_note_master(node);
}

/* ---- status --------------------------------------------------------------------------------- */

void follower_check_health(const struct node *node, struct health *h)
{
	const struct node_follower *link = &node->clock_page->follower;

	if (!node->settings.replicaof[0] && link->is_partial)
		health_add(h, HEALTH_REPLICA_LOADING, "REPLICAOF NO ONE accepts the data",
			   "a full sync from a former master is incomplete, clients get LOADING");
	if (!node->settings.replicaof[0])
		return;
	if (link->is_partial)
		health_add(h, HEALTH_REPLICA_LOADING, follower.why,
			   "the full sync from %s is incomplete, clients get LOADING",
			   node->settings.replicaof);
	else if (link->state != FOLLOWER_CONNECTED)
		health_add(h, HEALTH_MASTER_LINK_DOWN, follower.why,
			   "the link to the master %s is down, clients %s",
			   node->settings.replicaof,
			   node->settings.replica_serve_stale_data ? "read old data"
								   : "get MASTERDOWN");
	else if (clock_mono_ms() > link->heard_ms + FOLLOWER_SILENCE_MS)
		health_add(h, HEALTH_MASTER_LINK_DOWN, "the follower process stands still",
			   "nothing has arrived from the master %s for %d s, clients read old data",
			   node->settings.replicaof, FOLLOWER_SILENCE_MS / 1000);
	if (link->skipped > 0)
		health_add(h, HEALTH_REPLICA_INCOMPLETE,
			   amount(link->skipped, "keys or commands").text,
			   "data of the master %s was skipped, a promotion would lose it",
			   node->settings.replicaof);
}

void follower_status_text(const struct node *node, struct buf *out)
{
	const struct node_follower *n = words(node);

	if (!node->settings.replicaof[0])
		return;
	buf_printf(out,
		   "replica of %s: %s, %" PRIu64 " bytes behind, %" PRIu64 " items skipped%s\n",
		   node->settings.replicaof, follower_state_name(n->state), (uint64_t)n->lag_bytes,
		   (uint64_t)n->skipped, n->is_partial ? "; clients get LOADING" : "");
	if (follower.why[0])
		buf_printf(out, "replica error: %s\n", follower.why);
}

void follower_status_json(const struct node *node, struct buf *out)
{
	const struct node_follower *n = words(node);

	if (!node->settings.replicaof[0])
		return;
	json_begin_object(out, "replica");
	json_put_string(out, "master", node->settings.replicaof);
	json_put_string(out, "state", follower_state_name(n->state));
	json_put_int(out, "pid", service_pid(SERVICE_FOLLOWER));
	json_put_uint(out, "offset", n->offset);
	json_put_uint(out, "lag_bytes", n->lag_bytes);
	json_put_uint(out, "skipped", n->skipped);
	json_put_string(out, "failure", follower.why);
	json_end_object(out);
}
