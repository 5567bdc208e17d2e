/*
 * There is one queue for all connections. Its first call is sent unless it conflicts with another
 * connection's unanswered call, so the secondary sees dependent calls in the primary's order and
 * independent ones in parallel.
 */
#include "shadow/shadow-local.h"

#include <string.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/mem.h"

enum {
	SILENCE_MS = 30000,
	RECONNECT_MS = 500,
	NOTICE_MS = 10000,
	CATCH_UP_CALLS = 256, /* per loop iteration, so that a backlog does not delay the relay */
};

struct mirror_link {
	struct wire wire;
	struct replies replies;
	struct list node;       /* in `connected` */
	struct list unanswered; /* calls */
	struct buf login;
	uint32_t epoch;
	size_t references;     /* the client and its calls */
	size_t holding;        /* unanswered calls that hold their keys */
	unsigned setup_left;   /* replies to AUTH, HELLO and SELECT after connecting */
	struct list *queueing; /* the part of EXEC whose reply is next; NULL: that of MULTI is */
	uint64_t heard_ms;
};

static struct {
	const struct address *secondary;
	size_t bytes, bytes_max, sockets, sockets_max;
	struct list queue, connected;
	size_t added;             /* since the queue was last served */
	size_t holding, barriers; /* unanswered calls; all barriers are of one link */
	const struct mirror_link *barrier_link;
	uint64_t failed_ms, noticed_ms;
	ev_prepare serve;
	ev_idle busy;
	ev_timer watchdog;
} mirror;

/* ---- calls ---------------------------------------------------------------------------------- */

static size_t bytes_of(const struct call *c)
{
	size_t bytes = c->bytes + c->request.cap + c->expected.cap;

	list_each (it, &c->parts)
		bytes += bytes_of(list_container(it, struct call, node));
	return bytes;
}

static void notice(const char *why)
{
	if (mirror.noticed_ms != 0 && clock_mono_ms() - mirror.noticed_ms < NOTICE_MS)
		return;
	mirror.noticed_ms = clock_mono_ms();
	report_notice("secondary %s: %s; commands are dropped from the mirror",
		      mirror.secondary->text, why);
}

static void count_dropped(const struct call *c)
{
	report_count(c, OUTCOME_DROPPED);
	keys_make_uncertain(c);
	if (c->traits & CALL_SUBSCRIBES)
		judge_note_lost_subscriptions();
}

/* `reply` NULL: it is dropped. The link's reference passes to the caller. */
static void finish(struct call *c, const char *reply, size_t len)
{
	list_remove(&c->node);
	mirror.bytes -= bytes_of(c);
	if (c->holds_keys) {
		keys_release(c);
		c->link->holding--;
		mirror.holding--;
		mirror.barriers -= (c->traits & CALL_BARRIER) != 0;
	}
	if (reply)
		judge_reply(c, reply, len);
	else
		count_dropped(c);
	call_destroy(c);
}

/* ---- links ---------------------------------------------------------------------------------- */

/* The caller holds a reference. */
static void disconnect(struct mirror_link *link)
{
	struct call *c;

	if (link->wire.fd < 0)
		return;
	while ((c = call_first(&link->unanswered))) {
		finish(c, NULL, 0);
		link->references--;
	}
	if (replies_are_subscribed(&link->replies))
		judge_note_subscription();
	wire_close(&link->wire);
	replies_fini(&link->replies);
	list_remove(&link->node);
	mirror.sockets--;
}

static void fail(struct mirror_link *link, const char *why)
{
	/* A server may close an idle connection. */
	if (!list_empty(&link->unanswered)) {
		mirror.failed_ms = clock_mono_ms();
		notice(why);
	}
	if (replies_are_subscribed(&link->replies))
		judge_note_lost_subscriptions();
	disconnect(link);
}

void mirror_link_release(struct mirror_link *link)
{
	if (--link->references > 0)
		return;
	disconnect(link);
	buf_free(&link->login);
	mem_free(link);
}

/* True if the reply is to MULTI or to a queued command. */
static bool take_queueing_reply(struct mirror_link *link, struct call *exec, const char *reply,
				size_t len)
{
	struct call *part;

	if (link->queueing == &exec->parts) {
		link->queueing = NULL;
		return false;
	}
	if (!link->queueing) {
		link->queueing = exec->parts.next;
		return true;
	}
	part = list_container(link->queueing, struct call, node);
	link->queueing = link->queueing->next;
	if (reply_is_error(reply))
		report_difference(part, reply, len);
	return true;
}

/* False if there is no further reply, or the link has failed. */
static bool take_reply(struct mirror_link *link)
{
	struct call *c = link->setup_left > 0 ? NULL : call_first(&link->unanswered);
	const char *reply;
	size_t len;
	enum reply_kind kind = replies_next(&link->replies, c, &reply, &len);

	if (kind == REPLY_MESSAGE)
		report_message(false);
	if (kind == REPLY_ANSWER && link->setup_left > 0) {
		link->setup_left--;
	} else if (kind == REPLY_BAD || (kind == REPLY_ANSWER && !c)) {
		fail(link, "unexpected reply");
		return false;
	} else if (kind == REPLY_ANSWER &&
		   !(call_is(c, COMMAND_exec) && take_queueing_reply(link, c, reply, len))) {
		finish(c, reply, len);
		link->references--;
	}
	return kind != REPLY_INCOMPLETE;
}

static void on_input(void *owner, char *bytes, size_t n)
{
	struct mirror_link *link = owner;

	link->references++;
	link->heard_ms = clock_mono_ms();
	buf_append(&link->replies.in, bytes, n);
	while (take_reply(link))
		;
	if (n == 0)
		fail(link, link->wire.error ? strerror(link->wire.error) : "connection closed");
	else if (link->replies.in.len > mirror.bytes_max)
		fail(link, "a reply is larger than --buffer");
	mirror_link_release(link);
}

struct mirror_link *mirror_link_create(void)
{
	struct mirror_link *link = mem_calloc(1, sizeof(*link));

	link->wire = (struct wire){ .fd = -1, .owner = link, .on_input = on_input };
	replies_init(&link->replies);
	list_init(&link->unanswered);
	link->references = 1;
	return link;
}

void mirror_link_set_login(struct mirror_link *link, const struct arg *user,
			   const struct arg *password)
{
	buf_clear(&link->login);
	if (!password)
		return;
	resp_write_array_head(&link->login, user ? 3 : 2);
	resp_write_bulk_str(&link->login, "AUTH");
	if (user)
		resp_write_bulk(&link->login, user->ptr, user->len);
	resp_write_bulk(&link->login, password->ptr, password->len);
}

static void send_setup(struct mirror_link *link, const char *command, int64_t value)
{
	resp_write_array_head(&link->wire.out, 2);
	resp_write_bulk_str(&link->wire.out, command);
	resp_write_bulk_int(&link->wire.out, value);
	link->setup_left++;
}

static bool connect_link(struct mirror_link *link, const struct connection_state *state)
{
	int err;

	if (mirror.failed_ms != 0 && clock_mono_ms() - mirror.failed_ms < RECONNECT_MS)
		return false;
	if (mirror.sockets == mirror.sockets_max) {
		notice("too many connections for the limit of open files");
		return false;
	}
	err = wire_connect(&link->wire, mirror.secondary);
	if (err != 0) {
		mirror.failed_ms = clock_mono_ms();
		notice(strerror(-err));
		return false;
	}
	mirror.sockets++;
	list_append(&mirror.connected, &link->node);
	link->epoch = state->epoch;
	link->queueing = NULL;
	link->replies.is_resp3 = state->is_resp3;
	link->setup_left = link->login.len > 0;
	buf_append(&link->wire.out, link->login.data, link->login.len);
	if (state->is_resp3)
		send_setup(link, "HELLO", 3);
	if (state->db != 0)
		send_setup(link, "SELECT", state->db);
	return true;
}

/* ---- the queue ------------------------------------------------------------------------------ */

static bool can_send(const struct call *c)
{
	const struct mirror_link *link = c->link;

	if (link->epoch != c->state.epoch && !list_empty(&link->unanswered))
		return false;
	if (mirror.barriers > 0 && mirror.barrier_link != link)
		return false;
	return c->traits & CALL_BARRIER ? mirror.holding == link->holding : keys_can_hold(c);
}

static void send_call(struct call *c)
{
	struct mirror_link *link = c->link;

	if (list_empty(&link->unanswered))
		link->heard_ms = clock_mono_ms();
	list_remove(&c->node);
	list_append(&link->unanswered, &c->node);
	/* The write that served a blocked call may come after it in the queue. */
	c->holds_keys = !(c->is_uncertain && c->cmd && (c->cmd->flags & CMD_BLOCKING));
	if (c->holds_keys) {
		keys_hold(c);
		link->holding++;
		mirror.holding++;
		if (c->traits & CALL_BARRIER) {
			mirror.barriers++;
			mirror.barrier_link = link;
		}
	}
	buf_append(&link->wire.out, c->request.data, c->request.len);
}

static void on_serve(struct ev_loop *loop, ev_prepare *w, int events)
{
	size_t budget = mirror.added + CATCH_UP_CALLS;
	struct mirror_link *unflushed = NULL;
	struct call *c;

	(void)w;
	(void)events;
	mirror.added = 0;
	for (; budget > 0 && (c = call_first(&mirror.queue)) && can_send(c); budget--) {
		struct mirror_link *link = c->link;

		if (unflushed && unflushed != link)
			wire_flush(&unflushed->wire);
		unflushed = NULL;
		if (link->epoch != c->state.epoch)
			disconnect(link);
		if (link->wire.fd >= 0 || connect_link(link, &c->state)) {
			send_call(c);
			unflushed = link;
		} else {
			finish(c, NULL, 0);
			mirror_link_release(link);
		}
	}
	if (unflushed)
		wire_flush(&unflushed->wire);
	if (budget == 0)
		ev_idle_start(loop, &mirror.busy);
}

bool mirror_add(struct mirror_link *link, struct call *c)
{
	if (mirror.bytes + bytes_of(c) > mirror.bytes_max) {
		notice("too far behind for --buffer");
		count_dropped(c);
		call_destroy(c);
		return false;
	}
	mirror.bytes += bytes_of(c);
	mirror.added++;
	c->link = link;
	link->references++;
	list_append(&mirror.queue, &c->node);
	return true;
}

/* Only keeps the loop from sleeping once. */
static void on_busy(struct ev_loop *loop, ev_idle *w, int events)
{
	(void)events;
	ev_idle_stop(loop, w);
}

static void fail_silent_links(uint64_t silence_ms)
{
	list_each_safe (it, &mirror.connected) {
		struct mirror_link *link = list_container(it, struct mirror_link, node);

		if (list_empty(&link->unanswered) || clock_mono_ms() - link->heard_ms < silence_ms)
			continue;
		link->references++;
		fail(link, "no reply");
		mirror_link_release(link);
	}
}

static void on_watchdog(struct ev_loop *loop, ev_timer *w, int events)
{
	(void)loop;
	(void)w;
	(void)events;
	fail_silent_links(SILENCE_MS);
}

void mirror_init(const struct address *secondary, size_t queue_bytes_max, size_t sockets_max)
{
	mirror.secondary = secondary;
	mirror.bytes_max = queue_bytes_max;
	mirror.sockets_max = sockets_max;
	list_init(&mirror.queue);
	list_init(&mirror.connected);
	ev_idle_init(&mirror.busy, on_busy);
	ev_prepare_init(&mirror.serve, on_serve);
	ev_prepare_start(EV_DEFAULT, &mirror.serve);
	ev_timer_init(&mirror.watchdog, on_watchdog, 1.0, 1.0);
	ev_timer_start(EV_DEFAULT, &mirror.watchdog);
}

bool mirror_is_idle(void)
{
	return mirror.bytes == 0;
}

void mirror_abandon(void)
{
	struct call *c;

	fail_silent_links(0);
	while ((c = call_first(&mirror.queue))) {
		struct mirror_link *link = c->link;

		finish(c, NULL, 0);
		mirror_link_release(link);
	}
}
