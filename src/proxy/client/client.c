/* Client connections: reading, parsing, waiting. Writing is client_write.c.
 *
 * Bytes are read into one buffer per client, parsed where they lie, and dropped when the commands
 * in front are done with. A large argument is read straight into a slab block.
 *
 * A client that must wait (no room in a ring or the slab, a barrier, an answer from elsewhere)
 * keeps its unparsed bytes and stops being read until it goes on, so what it can make us hold is
 * bounded.
 */
#include <errno.h>
#include <stdio.h>
#include <limits.h>
#include <string.h>

#include "bulkhead/base/log.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/base/scratch.h"
#include "bulkhead/command/exec.h"
#include "bulkhead/resp/writer.h"
#include "bulkhead/tls/stream.h"
#include "budget.h"
#include "client/client.h"
#include "dispatch.h"
#include "memory/memory.h"
#include "pipeline.h"
#include "reply/reply.h"
#include "routing/blocked.h"
#include "routing/routing.h"
#include "search/search.h"
#include "session/session.h"
#include "stats/stats.h"

/* Arguments under way may take 1/n of the slab. */
enum { BIG_SLAB_SHARE = 4 };
enum { FIRST_PART = 32 }; /* commands; see publish_part() */

/* A read buffer that is longer, because of what a waiting client has sent, is not kept. */
enum { SPARE_BYTES_MAX = 4 * PROXY_READ_BYTES };

/* What the replies to one client's commands may add in a turn to what it is owed, and what it may
 * be owed to have a command run while the node's memory is full. */
enum { TURN_OUTPUT_BYTES = 256 << 10, FULL_OUTPUT_BYTES = 64 << 10 };

/* Of the replies that one client's requests in flight are likely to have. */
enum { IN_FLIGHT_REPLY_BYTES = 2 << 20 };

/* While clients crowd the node: what one may hold and still be read, and the size of a read. */
enum { CROWDED_CLIENT_BYTES = 16 << 10, CROWDED_READ_BYTES = 4 << 10 };

/* After so many commands the other clients are read in the next turn. If all were read first,
 * proxy, workers and clients would work one after the other instead of side by side. */
enum { TURN_COMMANDS = 256 };

static void on_readable(struct ev_loop *loop, struct ev_io *io, int events);

struct client *client_create(const struct accepted *connection)
{
	int fd = connection->fd;
	struct client *c = mem_calloc(1, sizeof(*c));
	c->id = connection->id ? connection->id : client_next_id();
	c->public_id = connection->id ? connection->public_id : c->id;
	c->written_shards = connection->id ? UINT64_MAX : 0; /* unknown after a handover */
	c->fd = fd;
	c->tls = connection->tls;
	c->is_unix = connection->is_unix;
	c->is_local = connection->is_local || connection->is_unix;
	c->is_sentinel = connection->is_sentinel;
	c->resp = 2;
	c->created_ms = c->active_ms = c->written_ms = proxy.mono_ms;
	c->present_ns = proxy.mono_ns;
	snprintf(c->peer, sizeof(c->peer), "%s", connection->peer);
	snprintf(c->local, sizeof(c->local), "%s", connection->local);
	resp_parser_init(&c->parser, &proxy.limits);
	output_init(&c->out);
	proxy.client_hooks->open(c);
	ev_io_init(&c->reader, on_readable, fd, EV_READ);
	ev_io_init(&c->writer, client_on_writable, fd, EV_WRITE);
	c->reader.data = c->writer.data = c;
	client_register(c);
	return c;
}

static void destroy(struct client *c)
{
	proxy.client_hooks->destroy(c);
	resp_parser_fini(&c->parser);
	buf_free(&c->in);
	output_fini(&c->out);
	mem_free(c->suspended);
	mem_free(c->push_marks);
	mem_free(c);
}

void client_resume(struct client *c)
{
	client_dequeue(c);
	if (c->answering)
		client_wrote(c); /* it was a command of its transaction */
	client_process(c);
}

void client_resume_parked(unsigned what)
{
	struct list *parked = &proxy.parked[what];
	while (!list_empty(parked)) {
		struct client *c = list_container(parked->next, struct client, waiting);
		BH_ASSERT(c->wait == WAIT_PARKED);
		client_resume(c);
		/* Still no room: those behind it would only take its place. */
		if (c->wait != WAIT_PARKED || c->waits_for != what)
			continue;
		if (blocked_is_suspended(c)) { /* blocked clients are served in order */
			list_remove(&c->waiting);
			list_insert(parked, &c->waiting);
		}
		break;
	}
}

/* A client that waits for its replies depends on nobody else's. */
static bool may_resume(const struct client *c)
{
	return c->wait == WAIT_PARKED && c->waits_for == WAIT_FOR_REPLIES &&
	       c->pending_count <= CLIENT_PENDINGS_MAX / 2 && !pending_is_crowded(c);
}

void client_parked_cron(void)
{
	for (unsigned what = 0; what < WAIT_FOR_REPLIES; what++)
		client_resume_parked(what);
	/* Once round, with a mark at the end, because a client that goes on may close others. */
	struct list *parked = &proxy.parked[WAIT_FOR_REPLIES], end;
	list_append(parked, &end);
	while (parked->next != &end) {
		struct client *c = list_container(parked->next, struct client, waiting);
		list_remove(&c->waiting);
		list_append(parked, &c->waiting);
		if (may_resume(c))
			client_resume(c);
	}
	list_remove(&end);
}

/* A pipeline may ask for more than the node has memory for: then the next command waits until its
 * client has read what the earlier ones made, or will make. One at a time goes, unless so many long
 * replies were made since memory was last measured that a worker might refuse it. */
static bool must_read_first(const struct client *c, size_t owed)
{
	size_t expected = c->pending_count * c->reply_bytes;
	if (c->reply_bytes < LONG_REPLY_BYTES && owed + expected <= FULL_OUTPUT_BYTES)
		return false;
	if (c->reply_bytes >= LONG_REPLY_BYTES && !budget_allows(POOL_LONG_REPLIES, expected))
		return true;
	return owed + expected > 0 && !budget_allows(POOL_UNREAD_REPLIES, owed + expected);
}

/* While clients crowd the node, one that holds much is not read, and the others send one request at
 * a time. Requests in flight then drain; if memory stays short, the largest clients are closed. */
static bool must_wait_for_memory(const struct client *c)
{
	if (!proxy.is_crowded)
		return false;
	size_t unused = c->in.cap - (c->in.len - c->in_at);
	return c->pending_count > 0 || client_memory(c) - unused > CROWDED_CLIENT_BYTES;
}

/* A shard answers in order, so other clients would wait behind all of them. */
static bool awaits_long_replies(const struct client *c)
{
	return c->last_reply_bytes >= LONG_REPLY_BYTES && c->pending_count > 1 &&
	       c->pending_count * c->last_reply_bytes >= IN_FLIGHT_REPLY_BYTES;
}

/* Have this client's commands made so much, in this turn or with memory full, that others come
 * first? `before` is what it was owed when its turn began. */
static inline bool must_give_way(const struct client *c, size_t before)
{
	size_t owed = client_owed(c);
	if (must_read_first(c, owed) || must_wait_for_memory(c) || awaits_long_replies(c))
		return true;
	if (owed <= FULL_OUTPUT_BYTES)
		return false;
	return owed > before + TURN_OUTPUT_BYTES ||
	       !budget_allows(POOL_PROXY_OUTPUT, owed > before ? owed - before : 0);
}

bool client_turns_step(void)
{
	struct list *parked = &proxy.parked[WAIT_FOR_TURN], end;
	bool any = false;
	list_append(parked, &end);
	while (parked->next != &end) {
		struct client *c = list_container(parked->next, struct client, waiting);
		list_remove(&c->waiting);
		list_append(parked, &c->waiting);
		if (must_give_way(c, client_owed(c))) {
			client_update_reader(c);
			continue;
		}
		any = true;
		client_resume(c);
	}
	list_remove(&end);
	return any;
}

static void protocol_error(struct client *c)
{
	struct buf *b = client_reply(c);
	resp_write_error(b, c->parser.error);
	client_reply_end(c);
	stats_count_error(c->parser.error, strlen(c->parser.error));
	proxy_stats()->protocol_errors++;
	client_end(c);
}

static inline void end_command(struct client *c)
{
	c->total_commands++;
	if (c->move)
		move_end(c);
	if (c->parser.big_count > 0)
		client_give_back_bigs(c); /* those that went to a shard have been taken over */
}

/* Runs one complete command. False: it waits and comes again. */
static bool run_command(struct client *c)
{
	_Static_assert(sizeof(struct arg) <= sizeof(struct resp_arg), "converted in one pass");
	struct resp_parser *p = &c->parser;
	static struct scratch table;
	struct arg *argv = scratch_take(&table, p->argc * sizeof(*argv));
	for (size_t i = 0; i < p->argc; i++)
		argv[i] = (struct arg){ .ptr = (const uint8_t *)p->argv[i].ptr,
					.len = (uint32_t)p->argv[i].len };
	enum dispatch_result r = dispatch(c, (uint32_t)p->argc, argv);
	if (r == DISPATCH_PARK) {
		client_park(c);
		return false;
	}
	if (r == DISPATCH_WAIT) {
		c->flags |= CLIENT_BARRIER;
		return false;
	}
	if (r == DISPATCH_HELD) {
		pause_hold(c);
		return false;
	}
	end_command(c);
	return true;
}

/* What follows in the stream are bytes that nobody can take, so the connection ends with it. */
static void refuse_argument(struct client *c)
{
	client_error(c, ERR_OOM_NODE);
	client_end(c);
	c->in_at = c->in.len;
}

/* The parser wants memory for a large argument, which has only been announced. A block of the slab
 * saves a copy later, but the slab belongs to requests that are complete: announcements get no more
 * than a share of it, and none that is long. Private memory costs nothing until its bytes arrive.
 * */
static bool lend_memory(struct client *c)
{
	size_t bytes = c->parser.big_len + RESP_BIG_TAIL;
	uint32_t unit = 0;
	if (!budget_allows(POOL_ARGUMENT, bytes)) {
		refuse_argument(c);
		return false;
	}
	if (bytes <= SLAB_SPARE_BLOCK_MAX &&
	    slab_used() + slab_block_bytes(bytes) <= proxy.settings.slab_bytes / BIG_SLAB_SHARE)
		unit = slab_take(bytes);
	if (unit) {
		resp_parser_big_memory(&c->parser, slab_at(unit));
		return true;
	}
	void *memory = bigmem_take(bytes);
	if (!memory) {
		log_warn("client %llu closed: no memory for an argument of %zu bytes",
			 (unsigned long long)c->public_id, c->parser.big_len);
		client_close(c);
		return false;
	}
	resp_parser_big_memory(&c->parser, memory);
	c->big_private += bytes;
	proxy.big_private += bytes;
	return true;
}

/* Follows each change of the parser's large arguments before the budget is asked again. */
static void count_missing(struct client *c)
{
	size_t missing = c->parser.big_count > 0 ? resp_parser_big_missing(&c->parser) : 0;
	proxy.big_missing += missing - c->big_missing;
	c->big_missing = missing;
}

/* Parses only a command that can be parsed again. Any other waits until the speculation ends. */
static enum resp_result parse_speculatively(struct client *c)
{
	if (c->in.data[c->in_at] != '*')
		return RESP_MORE;
	enum resp_result r = resp_parse(&c->parser, c->in.data + c->in_at, c->in.len - c->in_at);
	if (r == RESP_COMMAND)
		return r;
	client_restart_parser(c);
	return RESP_MORE;
}

/* Parses and runs one command or step. False: nothing more can be done now. */
static bool step(struct client *c)
{
	enum resp_result r = RESP_COMMAND;
	if (!c->is_holding && c->speculation.is_active)
		r = parse_speculatively(c);
	else if (!c->is_holding)
		r = resp_parse(&c->parser, c->in.data + c->in_at, c->in.len - c->in_at);
	if (c->big_missing > 0)
		count_missing(c);
	switch (r) {
	case RESP_MORE:
		return false;
	case RESP_BIG:
		if (!lend_memory(c))
			return false;
		count_missing(c);
		return true;
	case RESP_COMMAND:
		c->is_holding = !run_command(c);
		if (c->is_holding)
			return false;
		c->in_at += c->parser.consumed;
		return true;
	case RESP_EMPTY:
		c->in_at += c->parser.consumed;
		return true;
	case RESP_ERROR:
		break;
	}
	protocol_error(c);
	c->in_at = c->in.len;
	return false;
}

/* One read buffer goes round: a client holds memory only while it has an incomplete command. */
static void return_memory(struct client *c)
{
	struct buf old = c->in;
	bool is_long = old.cap > SPARE_BYTES_MAX, is_taken = !is_long && proxy.spare.cap == 0;
	bool is_small = old.cap >= PROXY_READ_BYTES && old.len < old.cap / 8;
	if (old.len > 0 && !(is_small && (is_taken || is_long)))
		return;
	buf_init(&c->in);
	if (old.len > 0)
		buf_append(&c->in, old.data, old.len);
	buf_clear(&old);
	if (is_taken)
		proxy.spare = old;
	else
		buf_free(&old);
}

/* Lets the workers begin with a long pipeline while the rest is parsed. The parts double, because
 * each costs a ticket and wake-ups. With many clients, the workers have other work meanwhile. */
static void publish_part(unsigned steps, unsigned *next_part)
{
	if (steps < *next_part)
		return;
	*next_part = 2 * steps;
	if (!coalesce_has_many_clients())
		shards_ring_bells();
}

/* Runs a window of commands, or else one step. Returns how many, or 0 if nothing can be done now.
 * A window is about twice as long as the last one that ran, so that little is parsed in vain. */
static unsigned advance(struct client *c, unsigned *window)
{
	const unsigned n = !c->is_holding && resp_parser_is_between(&c->parser)
				   ? dispatch_window(c, *window)
				   : 0;
	*window = n > 0 ? 2 * n + 2 : 1;
	return n > 0 ? n : step(c);
}

/* The buffer must not move while a held command points into it, or a retry may return to it. */
static bool is_input_pinned(const struct client *c)
{
	return c->is_holding || c->speculation.is_active;
}

/* Puts a command that a reshard or an undone EXEC has taken back in front of the input. As a
 * held command it does not consume CLIENT REPLY SKIP or CLIENT CACHING again. */
static void unsuspend(struct client *c)
{
	struct buf in = { 0 };
	buf_append(&in, c->suspended->command, c->suspended->len);
	if (c->in_at < c->in.len)
		buf_append(&in, c->in.data + c->in_at, c->in.len - c->in_at);
	buf_free(&c->in);
	c->in = in;
	c->in_at = c->suspended->len = 0;
	client_restart_parser(c);
	c->is_holding = resp_parse(&c->parser, in.data, in.len) == RESP_COMMAND;
}

void client_deadline_cron(void)
{
	list_each (it, &proxy.clients) {
		struct client *c = list_container(it, struct client, all);
		if (!c->suspended || (c->suspended->len == 0 && !c->is_holding) ||
		    (c->flags & CLIENT_CLOSE_AFTER_REPLY) || !blocked_time_out(c))
			continue;
		if (c->suspended->len == 0) {
			client_dequeue(c);
			end_command(c);
			c->in_at += c->parser.consumed;
			c->is_holding = false;
		} else {
			c->total_commands++;
			c->suspended->len = 0;
		}
		client_wake(c);
	}
}

void client_process(struct client *c)
{
	size_t before = client_owed(c);
	unsigned steps = 0, next_part = FIRST_PART, window = UINT_MAX;
	dispatch_begin();
	if (c->speculation.is_active && !c->first)
		pipeline_end_speculation(c);
	if (c->suspended && c->suspended->len > 0 && client_may_run(c))
		unsuspend(c);
	/* A large argument may have been completed outside the buffer: parse even if nothing is in
	 * it. */
	while (client_may_run(c) &&
	       (c->in_at < c->in.len || c->is_holding || c->parser.big_count)) {
		if (pending_is_crowded(c)) {
			c->waits_for = WAIT_FOR_REPLIES;
			client_park(c);
		} else if (!c->is_holding && must_give_way(c, before)) {
			c->waits_for = WAIT_FOR_TURN;
			client_park(c);
		} else {
			const unsigned n = advance(c, &window);
			if (n == 0)
				break;
			publish_part(steps += n, &next_part);
		}
	}
	size_t owed = client_owed(c);
	if (owed > before)
		budget_charge(POOL_PROXY_OUTPUT, owed - before);
	if (c->flags & CLIENT_CLOSING)
		return;
	if (!c->timed)
		stats_time_request(c);
	if (c->speculation.is_active && c->wait == WAIT_NONE)
		c->flags |= CLIENT_BARRIER;
	if (is_input_pinned(c)) {
		/* A wait for replies is short, and restarting the reader costs a system call. So
		 * read_client() stops it, if more input arrives at all. */
		if (c->wait != WAIT_NONE && !(c->flags & CLIENT_CLOSE_AFTER_REPLY))
			ev_io_stop(proxy.loop, &c->reader);
		return;
	}
	if (c->in_at > 0 && c->in_at >= c->in.len / 2) { /* so that no byte is moved often */
		buf_consume(&c->in, c->in_at);
		c->in_at = 0;
	}
	return_memory(c);
	resp_parser_rest(&c->parser);
	if (!searches_is_awaited(c)) /* read_client() stops its reader too */
		client_update_reader(c);
}

/* How much of a long argument may be read at once: a share, for there are about as many now as in
 * the last turn. */
static size_t big_read_bytes(void)
{
	static uint64_t turn;
	static unsigned now, before;
	if (turn != proxy.turns) {
		before = turn + 1 == proxy.turns ? now : 0;
		now = 0;
		turn = proxy.turns;
	}
	now++;
	size_t n = PROXY_TURN_BYTES / (before ? before : 1);
	if (n < PROXY_READ_BYTES)
		return PROXY_READ_BYTES;
	return n < PROXY_READ_BIG ? n : PROXY_READ_BIG;
}

/* One recv(2), into the slab if a large argument is on its way, else behind the query buffer. */
static ssize_t read_some(struct client *c)
{
	/* The rest of a TLS record would stay in the session, where no event tells of it. */
	bool is_short = proxy.is_crowded && !c->tls;
	size_t want;
	void *cursor = resp_parser_big_cursor(&c->parser, &want);
	if (cursor) {
		size_t most = is_short ? CROWDED_READ_BYTES : big_read_bytes();
		ssize_t n = tls_stream_recv(c->tls, c->fd, cursor, want < most ? want : most);
		if (n <= 0)
			return n;
		resp_parser_big_advance(&c->parser, (size_t)n);
		count_missing(c);
		return n;
	}
	if (c->in.cap == 0) {
		c->in = proxy.spare;
		buf_init(&proxy.spare);
	}
	size_t most = is_short ? CROWDED_READ_BYTES : PROXY_READ_BYTES;
	buf_reserve(&c->in, most);
	ssize_t n = tls_stream_recv(c->tls, c->fd, c->in.data + c->in.len, most);
	if (n > 0)
		c->in.len += (size_t)n;
	return n;
}

/* libev calls back in the reverse of the order in which the kernel names the sockets; clients are
 * served in that one, which is the order in which their bytes came. */
static void on_readable(struct ev_loop *loop, struct ev_io *io, int events)
{
	(void)loop;
	(void)events;
	struct client *c = io->data;
	list_remove(&c->readable);
	list_insert(&proxy.readable, &c->readable);
}

/* The client will send no more. As in Redis, what it has sent runs up to a command that waits for
 * data. While such input is left, the client is read again later and comes here once more. */
static void end_of_input(struct client *c)
{
	ev_io_stop(proxy.loop, &c->reader);
	c->has_sent_all = true;
	if (c->first)
		client_note_hangup(c);
	if (c->wait == WAIT_PARKED || !list_empty(&c->woken))
		return;
	if (c->wait == WAIT_DATA && !blocked_is_idle(c))
		blocked_recall(c);
	else if (client_may_run(c) || c->wait == WAIT_DATA)
		client_end(c);
}

static ssize_t discard_some(struct client *c)
{
	static char bytes[PROXY_READ_BYTES];
	return tls_stream_recv(c->tls, c->fd, bytes, sizeof(bytes));
}

static bool has_sent_too_much(const struct client *c)
{
	size_t kept = c->in.len - c->in_at;
	return (kept + client_announced_bytes(c) > proxy.settings.client_query_buffer_limit &&
		c->user != &loader_user) ||
	       (c->wait == WAIT_DATA && !budget_allows(POOL_ARGUMENT, kept));
}

/* What sending the request that is arriving will take, after a read of `fresh` bytes. */
static uint64_t incomplete_bytes(const struct client *c, size_t fresh)
{
	size_t kept = c->in.len - c->in_at;
	size_t arguments = kept > fresh ? c->parser.argc : 0; /* else those of an earlier request */
	size_t big = client_announced_bytes(c) + c->parser.big_count * RESP_BIG_TAIL;
	return kept + big - c->big_missing + arguments * BUDGET_ARGUMENT_BYTES;
}

/* What the client has just sent may follow the reply to a write on another proxy. It must get that
 * write's messages first. On a single proxy the reply ring keeps this order. */
static bool may_miss_messages(const struct client *c)
{
	return proxy.page_count > 1 &&
	       (c->tracking.options != 0 || c->pubsub || (c->flags & CLIENT_IS_TARGET));
}

static void read_client(struct client *c)
{
	const bool is_ending = (c->flags & CLIENT_CLOSE_AFTER_REPLY) != 0;
	if (!is_ending && (is_input_pinned(c) || searches_is_awaited(c))) {
		ev_io_stop(proxy.loop, &c->reader);
		return;
	}
	if (c->total_in == 0 && !c->tls)
		accept_take_origin(c->fd, c->peer, sizeof(c->peer));
	ssize_t n = is_ending ? discard_some(c) : read_some(c);
	/* The loop may have waited long before it came here; expiry is judged by this clock. */
	proxy_read_clocks();
	proxy_worked(n > 0 ? (size_t)n : 0);
	if (n < 0 && (errno == EAGAIN || errno == EINTR))
		return;
	if (n <= 0) {
		c->is_unreachable |= n < 0;
		end_of_input(c);
		return;
	}
	if (is_ending)
		return;
	struct proxy_stats *st = proxy_stats();
	st->net_input_bytes += (uint64_t)n;
	st->reads++;
	c->total_in += (uint64_t)n;
	coalesce_note(c);
	c->is_multiplexed = c->first != NULL;
	c->active_ms = proxy.mono_ms;
	if (!c->has_left_unread)
		c->present_ns = proxy.mono_ns;
	if (has_sent_too_much(c)) {
		log_warn("client %llu closed: query buffer over client-query-buffer-limit",
			 (unsigned long long)c->public_id);
		st->query_buffer_limit_disconnections++;
		client_close(c);
		return;
	}
	if (n > CROWDED_READ_BYTES)
		budget_step(); /* a turn may read thousands of clients */
	if (client_may_run(c) &&
	    !budget_would_allow(POOL_REQUEST, incomplete_bytes(c, (size_t)n))) {
		refuse_argument(c);
		client_give_back_bigs(c);
	}
	if (may_miss_messages(c))
		proxy.client_hooks->take_messages();
	client_process(c);
}

void client_read_some(void)
{
	uint64_t commands = 0, bytes_end = proxy.turn_bytes + PROXY_TURN_BYTES;
	while (!list_empty(&proxy.readable) && commands < TURN_COMMANDS &&
	       proxy.turn_bytes < bytes_end) {
		struct client *c = list_container(proxy.readable.next, struct client, readable);
		uint64_t before = c->total_commands;
		list_remove(&c->readable);
		pending_assert_order(c);
		if (ev_is_active(&c->reader)) /* or another one's command has stopped it */
			read_client(c);
		commands += c->total_commands - before;
	}
}

/* ---- going on ---- */

bool client_continue(struct client *c)
{
	if ((c->flags & CLIENT_BARRIER) && !c->first) {
		c->flags &= ~CLIENT_BARRIER;
		client_process(c);
		return true;
	}
	if (!may_resume(c))
		return false;
	client_resume(c);
	return true;
}

void client_run_woken(void)
{
	while (!list_empty(&proxy.woken)) {
		struct client *c = list_container(proxy.woken.next, struct client, woken);
		list_remove(&c->woken);
		client_process(c);
	}
}

void client_free_closed(void)
{
	while (!list_empty(&proxy.closing)) {
		struct client *c = list_container(proxy.closing.next, struct client, all);
		list_remove(&c->all);
		destroy(c);
	}
}
