/* A search is a barrier, and blocks its connection. So it sees the connection's earlier writes and
 * none of its later ones, and a client that does not read cannot pile up replies.
 *
 *   UNCONFIRMED ──> CONFIRMING ──> QUEUED ──> SENT ──> answered
 *       (only in strong mode)        ^─────────┘ the search process has died
 *   BEHIND ──> QUEUED   where each partition has its own primary: after a read barrier
 *
 * The search process enforces the timeouts. The proxy only fails what that process cannot answer.
 */
#include "search/search.h"

#include <sys/param.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/num.h"
#include "bulkhead/command/exec.h"
#include "bulkhead/command/fingerprint.h"
#include "bulkhead/command/search_place.h"
#include "bulkhead/command/unknown_index.h"
#include "bulkhead/ipc/search_link.h"
#include "bulkhead/ipc/searchpage.h"
#include "bulkhead/mesh/page.h"
#include "bulkhead/net/loop.h"
#include "bulkhead/resp/writer.h"
#include "acl/acl.h"
#include "budget.h"
#include "control/outbox.h"
#include "holds.h"
#include "multi/transaction.h"
#include "redirect/redirect.h"
#include "reply/reply.h"
#include "routing/routing.h"
#include "routing/blocked.h"
#include "session/session.h"
#include "util/util.h"

#define ERR_UNAVAILABLE "TRYAGAIN the search process is unavailable; see bulkheadctl health"

enum {
	SENDS_MAX = 8,
	PATIENCE_MS_MIN = 5000, /* for a process without a heartbeat, or a shard without a worker */
	HANGUP_MS = 2000,       /* for a client that has closed its end, but may still read */
	ARGUMENT_OVERHEAD = 16,
};

enum state { BEHIND, UNCONFIRMED, CONFIRMING, QUEUED, SENT, STATES };

struct search {
	struct list link;
	enum state state;
	struct pending
		*pending;    /* its token is the request's id, and its on_done_arg this struct */
	struct buf payload;  /* of its FRAME_REQUEST; empty: it is only a read barrier */
	size_t followers_at; /* in that */
	struct buf follower_replies;
	const char *unknown; /* its error if there is no index */
	char unknown_room[UNKNOWN_INDEX_BYTES];
	uint64_t begun_ms, connected_ms;
	uint64_t arrived_us; /* if BEHIND */
	unsigned sends;
	bool has_overlay; /* its index need not exist outside its transaction */
};

#define EMPTY(state) [state] = { &searches[state], &searches[state] }
static struct list searches[STATES] = { EMPTY(BEHIND), EMPTY(UNCONFIRMED), EMPTY(CONFIRMING),
					EMPTY(QUEUED), EMPTY(SENT) };
static uint64_t count, connections;
static struct search_link peer = { .fd = -1 };
static struct ev_io reader, writer;

static struct search *search_at(struct list *link)
{
	return list_container(link, struct search, link);
}

static struct search_request_head *head_of(const struct search *s)
{
	return (void *)s->payload.data;
}

static void enter(struct search *s, enum state state)
{
	list_remove(&s->link);
	list_append(&searches[state], &s->link);
	s->state = state;
}

static size_t memory_of(const struct pending *p)
{
	const struct search *s = p->on_done_arg;
	return s->payload.cap;
}

static const struct pending_ops ops = { .memory = memory_of };

static struct search *find(uint64_t id, enum state state)
{
	const struct pending *p = pending_find(id);
	struct search *s = p && p->ops == &ops ? p->on_done_arg : NULL;
	return s && s->state == state ? s : NULL;
}

/* ---- ending ---- */

/* Returns the pending, which the caller finishes. */
static struct pending *destroy(struct search *s)
{
	struct pending *p = s->pending;
	p->ops = NULL;
	list_remove(&s->link);
	buf_free(&s->payload);
	buf_free(&s->follower_replies);
	mem_free(s);
	count--;
	return p;
}

/* A mere barrier is a part of EXEC, and does not count as a command. */
static void finish(struct search *s)
{
	struct client *c = s->pending->client;
	if (s->payload.len > 0) {
		client_unblock(destroy(s));
		return;
	}
	pending_finish(destroy(s));
	if (c && !(c->flags & CLIENT_CLOSING)) {
		client_end_wait(c, WAIT_ANSWER);
		client_wake(c);
	}
}

static void cancel(struct search *s)
{
	if (s->state == SENT)
		search_link_put(&peer, FRAME_CANCEL, pending_token(s->pending), NULL, 0);
	buf_free(&s->pending->reply);
}

static void fail(struct search *s, const char *error)
{
	cancel(s);
	resp_write_error(&s->pending->reply, error);
	finish(s);
}

void searches_interrupt(void)
{
	for (enum state state = 0; state < STATES; state++) {
		while (!list_empty(&searches[state]))
			fail(search_at(searches[state].next),
			     "TRYAGAIN a restart has interrupted the search");
	}
}

bool searches_is_awaited(const struct client *c)
{
	return c->first && c->first->ops == &ops;
}

void searches_suspend(struct client *c)
{
	/* A second read of a cursor would skip rows. */
	if (!searches_is_awaited(c) || c->first->command == COMMAND_ft_cursor)
		return;
	struct search *s = c->first->on_done_arg;
	if (!c->transaction) { /* else its EXEC is still the next command */
		const size_t at = sizeof(*head_of(s)) + head_of(s)->selectors_len;
		blocked_take_back(c, s->payload.data + at, s->followers_at - at - 1, 0,
				  clock_mono_ns());
	}
	cancel(s);
	pending_finish(destroy(s));
	client_end_wait(c, WAIT_ANSWER);
}

uint64_t searches_count(void)
{
	return count;
}

/* ---- requests to the shards ---- */

/* Returns false if there is no room for it now. `on_done` gets `id`. */
static bool route_cut(uint64_t cut, uint32_t keep, bool accepts_stale,
		      void (*on_done)(struct pending *p, void *id), uint64_t id)
{
	const struct command *cmd = &command_table[COMMAND_shard_search_cut];
	char digits[2][NUM_I64_MAX];
	const struct arg argv[] = {
		arg_of_text(cmd->name),
		{ (const uint8_t *)digits[0], (uint32_t)num_format_i64(digits[0], (int64_t)cut) },
		{ (const uint8_t *)digits[1], (uint32_t)num_format_i64(digits[1], keep) },
	};
	/* Requests to all shards would wait for an absent one, and so would all after them. */
	if (holds_stop(HELD_RINGS) || shards_serving() != route_all_shards())
		return false;
	struct pending *p = route_for_nobody(cmd, 0, 3, argv);
	if (!p)
		return false;
	p->accepts_stale = accepts_stale;
	p->on_done = on_done;
	p->on_done_arg = (void *)(uintptr_t)id;
	return true;
}

static bool is_ok(const struct pending *p)
{
	return p->reply.len > 0 && p->reply.data[0] == '+';
}

static void on_cut(struct pending *p, void *cut)
{
	if (peer.fd >= 0)
		search_link_put(&peer, is_ok(p) ? FRAME_CUT_DONE : FRAME_CUT_FAILED, (uintptr_t)cut,
				NULL, 0);
}

static void take_cut(uint64_t cut, struct arg payload)
{
	uint32_t keep = 0;
	memcpy(&keep, payload.ptr, MIN(payload.len, sizeof(keep)));
	/* A restart or reshard waits for the rings to drain. */
	const bool is_draining = proxy.is_stopping || hold_is_on(HOLD_RESHARD);
	if ((is_draining && count == 0) || !route_cut(cut, keep, true, on_cut, cut))
		search_link_put(&peer, FRAME_CUT_FAILED, cut, NULL, 0);
}

static void on_confirmed(struct pending *p, void *id)
{
	struct search *s = find((uintptr_t)id, CONFIRMING);
	if (!s)
		return;
	if (is_ok(p) || p->reply.len == 0) {
		enter(s, is_ok(p) ? QUEUED : UNCONFIRMED);
		return;
	}
	buf_append(&s->pending->reply, p->reply.data, p->reply.len);
	client_unblock(destroy(s));
}

/* A read on all shards proves that this node still leads, and so has every acknowledged write. */
static void confirm(struct search *s)
{
	if (route_cut(0, 0, false, on_confirmed, pending_token(s->pending)))
		enter(s, CONFIRMING);
}

/* ---- the socket ---- */

static void take_part(struct search *s, struct arg bytes, bool is_last)
{
	struct pending *p = s->pending;
	if (!budget_allows(POOL_REQUEST, p->reply.len + bytes.len)) {
		fail(s, ERR_OOM_NODE);
		return;
	}
	buf_append(&p->reply, bytes.ptr, bytes.len);
	proxy_worked(bytes.len);
	if (!is_last)
		return;
	if (p->client && s->followers_at < s->payload.len)
		followers_keep(p->client,
			       (struct arg){ (const uint8_t *)s->payload.data + s->followers_at,
					     (uint32_t)(s->payload.len - s->followers_at) },
			       &s->follower_replies);
	client_unblock(destroy(s));
}

static void take_denial(struct search *s, struct arg prefix)
{
	const struct client *c = s->pending->client;
	if (c)
		acl_log_add(c, &c->user->name,
			    &(struct acl_event){ ACL_LOG_KEY,
						 c->answering ? ACL_LOG_MULTI : ACL_LOG_TOPLEVEL,
						 prefix });
	fail(s, "NOPERM User does not have the required permissions to query the index");
}

void searches_disconnect(void)
{
	if (peer.fd < 0)
		return;
	ev_io_stop(proxy.loop, &writer);
	loop_unwatch(&reader);
	search_link_close(&peer);
	list_each_safe (it, &searches[SENT]) {
		buf_free(&search_at(it)->pending->reply);
		buf_free(&search_at(it)->follower_replies);
		enter(search_at(it), QUEUED);
	}
}

static void on_readable(struct ev_loop *loop, struct ev_io *io, int events)
{
	struct search_frame frame;
	struct arg payload;
	(void)loop;
	(void)io;
	(void)events;
	if (search_link_read(&peer) == LINK_ENDED)
		searches_disconnect();
	while (search_link_next(&peer, &frame, &payload)) {
		struct search *s = find(frame.id, SENT);
		if (frame.kind == FRAME_CUT)
			take_cut(frame.id, payload);
		else if (s && frame.kind == FRAME_FOLLOWERS)
			buf_append(&s->follower_replies, payload.ptr, payload.len);
		else if (s && frame.kind == FRAME_DENIED)
			take_denial(s, payload);
		else if (s)
			take_part(s, payload, frame.kind == FRAME_REPLY);
	}
}

static void on_writable(struct ev_loop *loop, struct ev_io *io, int events)
{
	(void)events;
	ev_io_stop(loop, io); /* searches_step() goes on */
}

void searches_connect(int fd)
{
	searches_disconnect();
	peer.fd = fd;
	connections++;
	ev_io_init(&reader, on_readable, fd, EV_READ);
	ev_io_init(&writer, on_writable, fd, EV_WRITE);
	ev_io_start(proxy.loop, &reader);
}

static void send_overlays(struct search_overlays *o)
{
	const uint32_t len = (uint32_t)o->bytes.len;
	struct buf part = { 0 };
	for (size_t at = 0; o->connection != connections && at < len; at += SEARCH_PART_BYTES) {
		buf_clear(&part);
		buf_append(&part, &len, sizeof(len));
		buf_append(&part, o->bytes.data + at, MIN(len - at, SEARCH_PART_BYTES));
		search_link_put(&peer, FRAME_OVERLAYS, o->id, part.data, part.len);
	}
	buf_free(&part);
	o->connection = connections;
}

void searches_forget_overlays(uint64_t id)
{
	if (peer.fd >= 0)
		search_link_put(&peer, FRAME_FORGET, id, NULL, 0);
}

static void send_search(struct search *s)
{
	const uint64_t limit_ms = (uint64_t)proxy.settings.search_wait_ms;
	if (s->sends++ == SENDS_MAX) {
		fail(s, ERR_UNAVAILABLE);
		return;
	}
	head_of(s)->wait_ms = (uint32_t)(limit_ms - MIN(proxy.mono_ms - s->begun_ms, limit_ms / 2));
	if (s->has_overlay && s->pending->client)
		send_overlays(transaction_overlays(s->pending->client));
	search_link_put(&peer, FRAME_REQUEST, pending_token(s->pending), s->payload.data,
			s->payload.len);
	enter(s, SENT);
}

static bool has_no_index(void)
{
	for (unsigned i = 0; i < proxy.shard_count; i++) {
		if (proxy.shards[i].state != SHARD_UP ||
		    proxy.shards[i].page->search.index_count > 0)
			return false;
	}
	return true;
}

/* Returns the error for a queued request that the search process need not see, or NULL. */
static const char *refusal(const struct search *s)
{
	if (is_in_quarantine(head_of(s)->fingerprint))
		return "QUARANTINED this search crashed the search process twice and is refused "
		       "for a while (bulkheadctl quarantine list)";
	return peer.fd < 0 && !s->has_overlay && has_no_index() ? s->unknown : NULL;
}

static void pass_barrier(void)
{
	struct list *behind = &searches[BEHIND];
	barriers_want(search_at(behind->prev)->arrived_us);
	while (!list_empty(behind) && barriers_have_passed(search_at(behind->next)->arrived_us)) {
		struct search *s = search_at(behind->next);
		proxy.page->barrier_failed_ms = 0;
		if (s->payload.len > 0) {
			enter(s, QUEUED);
		} else {
			resp_write_ok(&s->pending->reply);
			finish(s);
		}
	}
}

void searches_step(void)
{
	followers_forget();
	if (!list_empty(&searches[BEHIND]))
		pass_barrier();
	while (!list_empty(&searches[QUEUED])) {
		struct search *s = search_at(searches[QUEUED].next);
		const char *error = refusal(s);
		if (error)
			fail(s, error);
		else if (peer.fd >= 0 && search_link_backlog(&peer) < SEARCH_PART_BYTES)
			send_search(s);
		else
			break;
	}
	if (search_link_backlog(&peer) == 0 || ev_is_active(&writer))
		return;
	if (!search_link_flush(&peer) || !list_empty(&searches[QUEUED]))
		ev_io_start(proxy.loop, &writer);
}

/* ---- waiting ---- */

uint64_t searches_patience_ms(void)
{
	return (uint64_t)MAX(proxy.settings.shard_timeout_ms, PATIENCE_MS_MIN);
}

static bool has_lasted(uint64_t since_ms, const struct search *s)
{
	return proxy.mono_ms > MAX(since_ms, s->begun_ms) + searches_patience_ms();
}

/* Returns the error for a request that should wait no longer, or NULL. */
static const char *obstacle(const struct search *s)
{
	if (!s->pending->client || proxy.mono_ms > s->connected_ms + HANGUP_MS)
		return "ERR the search was cancelled because the client has closed the connection";
	for (unsigned i = 0; i < proxy.shard_count; i++) {
		if (proxy.shards[i].state != SHARD_UP &&
		    has_lasted(proxy.shards[i].down_since_ms, s))
			return AGAIN_TOO_LONG;
	}
	if (s->state == BEHIND && has_lasted(0, s)) {
		proxy.page->barrier_failed_ms = proxy.mono_ms;
		return ERR_BEHIND_PRIMARY;
	}
	if (strong_is_stalled())
		return strong_no_quorum(); /* no cut would be confirmed */
	if (unsaved_read_error())
		return unsaved_read_error();
	if (s->state != SENT &&
	    proxy.mono_ms > s->begun_ms + (uint64_t)proxy.settings.search_wait_ms &&
	    has_lasted(0, s))
		return ERR_UNAVAILABLE;
	if (s->state >= QUEUED && has_lasted(proxy.search->beat_ms, s))
		return ERR_UNAVAILABLE;
	return s->state == QUEUED ? refusal(s) : NULL;
}

void searches_cron(void)
{
	for (enum state state = 0; state < STATES; state++) {
		list_each_safe (it, &searches[state]) {
			struct search *s = search_at(it);
			const struct client *c = s->pending->client;
			if (c && !(c->flags & CLIENT_HUNG_UP) && !c->has_sent_all)
				s->connected_ms = proxy.mono_ms;
			if (s->has_overlay && has_no_index())
				(void)outbox_send(CONTROL_SEARCH_WANTED, NULL, 0, NULL, 0);
			const char *error = obstacle(s);
			if (error)
				fail(s, error);
			else if (state == UNCONFIRMED)
				confirm(s);
		}
	}
}

/* ---- beginning ---- */

static void encode(struct buf *out, const struct client *c, const struct command *cmd,
		   uint32_t argc, const struct arg *argv)
{
	const struct settings *set = &proxy.settings;
	const struct search_request_head head = {
		.client_id = c->public_id,
		.fingerprint = command_fingerprint(cmd, argc, argv),
		.search_results_max = (uint64_t)set->search_max_search_results,
		.aggregate_results_max = (uint64_t)set->search_max_aggregate_results,
		.cursors_max = (uint64_t)set->search_index_cursor_limit,
		.timeout_ms = (uint32_t)set->search_timeout,
		.cursor_idle_ms = (uint32_t)set->search_cursor_max_idle,
		.dialect = (uint32_t)set->search_default_dialect,
		.prefix_min = (uint32_t)set->search_min_prefix,
		.expansions_max = (uint32_t)set->search_max_prefix_expansions,
		.selectors_len =
			c->flags & CLIENT_RESTRICTED ? (uint32_t)c->user->selectors.len : 0,
		.command = cmd->id,
		.resp = (uint16_t)c->resp,
	};
	buf_append(out, &head, sizeof(head));
	buf_append(out, c->user->selectors.data, head.selectors_len);
	const struct search_overlay *overlay = transaction_overlay(c);
	request_text_write(out, argc, argv);
	uint8_t bits = c->answering ? 0 : c->transaction ? SEARCH_IS_EARLY : SEARCH_MAY_PAGE;
	bits |= overlay ? SEARCH_HAS_OVERLAY : 0;
	bits |= transaction_expects_held_cursor(c) ? SEARCH_EXPECTS_HELD : 0;
	buf_append(out, &bits, 1);
	if (overlay)
		buf_append(out, overlay, sizeof(*overlay));
}

static const char *first_refusal(const struct client *c, uint32_t argc, const struct arg *argv)
{
	uint64_t bytes = sizeof(struct search_request_head) + c->user->selectors.len + 1;
	const struct search_overlays *o = transaction_overlay(c) ? transaction_overlays(c) : NULL;
	if (!SEARCH_IS_BUILT)
		return "ERR this server was built without search";
	if (!cluster_mode(&proxy.settings).has_all_keys && !has_no_index())
		return "ERR search needs all keys on every node, but replication-factor is set";
	if (!has_no_index() && unsaved_read_error())
		return unsaved_read_error();
	if (o && o->is_behind)
		return ERR_BEHIND_PRIMARY;
	for (uint32_t i = 0; i < argc; i++)
		bytes += ARGUMENT_OVERHEAD + (uint64_t)argv[i].len;
	if (bytes > SEARCH_REQUEST_BYTES_MAX)
		return "ERR the arguments of a search may take at most 16 MiB";
	/* Each process has it in a socket buffer and in the request, and the engine copies it.
	 * The overlays go through this process' buffer to the other's memory. */
	bytes = 5 * bytes + (o && o->connection == 0 ? 2 * o->bytes.len : 0);
	return budget_allows(POOL_REQUEST, bytes) ? NULL : ERR_OOM_NODE;
}

static bool needs_confirmation(const struct client *c)
{
	return cluster_mode(&proxy.settings).replies_need_majority &&
	       !(c->flags & CLIENT_READS_REPLICAS) &&
	       !strong_confirms_read(c, route_all_shards(), gossippage_leadership(proxy.gossip));
}

static bool needs_barrier(const struct client *c)
{
	return proxy.has_primary && !cluster_mode(&proxy.settings).has_one_role &&
	       !(c->flags & CLIENT_READS_REPLICAS);
}

/* Blocks the client. */
static struct search *create(struct client *c)
{
	struct search *s = mem_calloc(1, sizeof(*s));
	proxy_read_clocks();
	s->begun_ms = s->connected_ms = proxy.mono_ms;
	s->pending = pending_block(c);
	s->pending->ops = &ops;
	s->pending->on_done_arg = s;
	count++;
	list_init(&s->link);
	return s;
}

static void await_barrier(struct search *s)
{
	s->arrived_us = clock_mono_ns() / 1000;
	enter(s, BEHIND);
}

bool searches_await_barrier(struct client *c)
{
	if (!needs_barrier(c) || !cluster_mode(&proxy.settings).has_all_keys)
		return false;
	await_barrier(create(c));
	return true;
}

void searches_run(struct client *c, enum command_id id, uint32_t argc, const struct arg *argv)
{
	const char *error = first_refusal(c, argc, argv);
	if (error) {
		client_error(c, error);
		return;
	}
	struct buf payload = { 0 };
	encode(&payload, c, &command_table[id], argc, argv);
	if (followers_answer(c, (struct arg){ (uint8_t *)payload.data, (uint32_t)payload.len })) {
		buf_free(&payload);
		return;
	}
	if (peer.fd < 0 && list_empty(&searches[QUEUED]) && !has_no_index())
		(void)outbox_send(CONTROL_SEARCH_WANTED, NULL, 0, NULL, 0);
	struct search *s = create(c);
	s->payload = payload;
	s->has_overlay = transaction_overlay(c) != NULL;
	s->followers_at = payload.len;
	if (id == COMMAND_ft_search && !c->capture && payload.len <= SEARCH_PART_BYTES)
		followers_find(&s->payload, c, argv[1], encode);
	s->unknown = unknown_index_error(&command_table[id], argv[1], s->unknown_room);
	if (needs_barrier(c) && id != COMMAND_ft_cursor && !s->has_overlay && !has_no_index()) {
		await_barrier(s);
		return;
	}
	enter(s, needs_confirmation(c) ? UNCONFIRMED : QUEUED);
	if (s->state == UNCONFIRMED)
		confirm(s);
}
