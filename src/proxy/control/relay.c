/* Asking the supervisor and the other proxies on behalf of a client.
 *
 * Proxies talk through the supervisor, which only forwards (CONTROL_RELAY). One question is under
 * way at a time, the others wait in a FIFO. An answer is cut into chunks, and the next chunk is
 * sent when the last has been asked for, so no more than one message per pair of proxies lies in
 * the supervisor's queues, however long the answers are.
 *
 *   asking                          asked
 *     question           →            builds its answer, keeps it
 *                        ←            chunk (last = 0)
 *     next               →
 *                        ←            chunk (last = 1), forgets it
 *
 * The reply of the asking client is a pending like any other, so it keeps its place among the
 * replies.
 */
#include "control/relay.h"

#include <string.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/mesh/page.h"
#include "bulkhead/resp/writer.h"
#include "control/outbox.h"
#include "reply/reply.h"
#include "session/session.h"
#include "stats/stats.h"

/* Besides the kinds, relay.kind of an answer and of the request for its next chunk. */
enum { RELAY_ANSWER = 0x100, RELAY_NEXT = 0x200 };

#define REPEAT_S 0.002

enum { MAJORITY_PATIENCE_MS = 3000 };

struct question {
	struct list link;
	uint64_t id;
	enum relay_kind kind;
	relay_done_fn done;
	relay_check_fn is_complete; /* NULL: any answers will do */
	struct ev_timer timer;      /* until it is repeated */
	struct pending *pending;
	uint64_t deadline_ms; /* monotonic */
	uint32_t awaited;     /* slots */
	uint32_t answered;
	struct buf answers[BH_PROXIES_MAX];
	size_t len, sent_len;
	uint8_t bytes[];
};

/* An answer that another proxy takes chunk by chunk. */
struct outgoing {
	uint64_t id;
	struct buf bytes;
	size_t sent;
};

struct request {
	struct list link;
	uint64_t id;
	uint64_t deadline_ms;
	bool blocks; /* its client */
	/* The clock page's users_changed_us when it was sent, and then when it was answered. */
	uint64_t users_changed_us;
	bool edits_users, awaits_majority;
	struct buf result; /* while it awaits the majority */
	unsigned count;
	struct pending *pendings[];
};

static uint64_t last_id;
static uint32_t present; /* slots that have been heard of and are not silent */
static struct question *open_question;
static struct list waiting = { &waiting, &waiting };
static unsigned waiting_count; /* with those that are to be repeated */
static struct outgoing outgoing[BH_PROXIES_MAX];
static struct list requests = { &requests, &requests };
static unsigned request_count;

static void start_next(void);

/* ---- the asking client ---- */

/* The reply in `out` from offset `at` on may be an error. */
static void count_error(const struct buf *out, size_t at)
{
	if (out->len > at && out->data[at] == '-')
		stats_count_error(out->data + at + 1, out->len - at - 1);
}

/* ---- messages ---- */

static bool send_relay(uint32_t to, uint64_t id, uint32_t kind, bool last, const void *bytes,
		       size_t len)
{
	struct control_relay head = {
		.from_slot = proxy.slot, .to_slot = to, .id = id, .kind = kind, .last = last
	};
	return outbox_send(CONTROL_RELAY, &head, sizeof(head), bytes, len);
}

bool relay_tell(uint32_t slot, enum relay_kind kind, const void *bytes, size_t len)
{
	BH_ASSERT(len <= RELAY_CHUNK_BYTES);
	return send_relay(slot, 0, kind, true, bytes, len);
}

/* ---- asking ---- */

static void on_repeat(struct ev_loop *loop, struct ev_timer *timer, int events)
{
	struct question *q = timer->data;
	(void)loop;
	(void)events;
	list_append(&waiting, &q->link);
	start_next();
}

static void repeat_later(struct question *q)
{
	for (unsigned i = 0; i < BH_PROXIES_MAX; i++)
		buf_clear(&q->answers[i]);
	q->id = ++last_id;
	q->answered = 0;
	q->len = q->sent_len = 0;
	waiting_count++;
	ev_timer_init(&q->timer, on_repeat, REPEAT_S, 0);
	q->timer.data = q;
	ev_timer_start(proxy.loop, &q->timer);
}

static void finish(struct question *q)
{
	struct buf given[BH_PROXIES_MAX];
	struct pending *p = q->pending;
	struct relay_result r = { .client = p->client,
				  .kind = q->kind,
				  .question = q->bytes,
				  .question_len = q->len,
				  .answers = given,
				  .reply = &p->reply,
				  .resp = p->resp };
	for (unsigned i = 0; i < BH_PROXIES_MAX; i++) {
		if (q->answered >> i & 1)
			given[r.answer_count++] = q->answers[i];
	}
	proxy.relay_hooks->forbid_moves(0);
	present &= ~(q->awaited & ~q->answered);
	if (q->is_complete && !q->is_complete(&r) && p->client) {
		repeat_later(q);
		return;
	}
	if (p->client)
		client_end_wait(p->client, WAIT_ANSWER); /* as CLIENT LIST shall show it */
	q->done(&r);
	for (unsigned i = 0; i < BH_PROXIES_MAX; i++)
		buf_free(&q->answers[i]);
	mem_free(q);
	client_unblock(p);
}

static void finish_open(void)
{
	struct question *q = open_question;
	open_question = NULL;
	finish(q);
	start_next();
}

static void start(struct question *q)
{
	open_question = q;
	q->awaited = present;
	q->deadline_ms = clock_mono_ms() + RELAY_PATIENCE_MS;
	proxy.relay_hooks->forbid_moves(q->deadline_ms + RELAY_PATIENCE_MS);
	for (unsigned i = 0; i < BH_PROXIES_MAX; i++) {
		if ((q->awaited >> i & 1) &&
		    !send_relay(i, q->id, q->kind, true, q->bytes, q->sent_len))
			q->awaited &= ~(1u << i);
	}
}

static void start_next(void)
{
	while (!open_question && !list_empty(&waiting)) {
		struct question *q = list_container(waiting.next, struct question, link);
		list_remove(&q->link);
		waiting_count--;
		start(q);
		if (q->awaited == 0) {
			open_question = NULL;
			finish(q);
		}
	}
}

static void ask(struct client *c, enum relay_kind kind, const void *question, size_t len,
		size_t sent_len, relay_check_fn is_complete, relay_done_fn done)
{
	BH_ASSERT(sent_len <= len && sent_len <= RELAY_CHUNK_BYTES);
	bool is_alone = present == 0 && !open_question && list_empty(&waiting);
	struct relay_result r = { .client = c,
				  .kind = kind,
				  .question = question,
				  .question_len = len,
				  .resp = c->resp };
	if (is_alone && (!is_complete || is_complete(&r))) {
		r.reply = client_reply(c);
		size_t at = r.reply->len;
		done(&r);
		count_error(r.reply, at);
		client_reply_end(c);
		return;
	}
	if (waiting_count >= RELAY_QUESTIONS_MAX) {
		client_error(
			c, "ERR too many commands are waiting for other proxies, try again later");
		return;
	}
	struct question *q = mem_calloc(1, sizeof(*q) + len);
	q->id = ++last_id;
	q->kind = kind;
	q->done = done;
	q->is_complete = is_complete;
	q->pending = pending_block(c);
	q->len = len;
	q->sent_len = sent_len;
	if (len)
		memcpy(q->bytes, question, len);
	if (is_alone) {
		repeat_later(q);
		return;
	}
	if (open_question || !list_empty(&waiting)) {
		list_append(&waiting, &q->link);
		waiting_count++;
		return;
	}
	start(q);
	/* Nobody could be told: end it from the timer, for a handler must not run other commands.
	 */
	if (q->awaited == 0)
		q->deadline_ms = 0;
}

void relay_ask(struct client *c, enum relay_kind kind, const void *question, size_t len,
	       relay_done_fn done)
{
	ask(c, kind, question, len, len, NULL, done);
}

static void apply_here(const struct relay_result *r)
{
	proxy.relay_hooks->answers[r->kind](
		&(struct relay_question){ proxy.slot, r->question, r->question_len, NULL });
	resp_write_ok(r->reply);
}

void relay_apply(struct client *c, enum relay_kind kind, const void *question, size_t len)
{
	relay_ask(c, kind, question, len, apply_here);
}

void relay_ask_part(struct client *c, enum relay_kind kind, const void *question, size_t len,
		    size_t sent_len, relay_done_fn done)
{
	ask(c, kind, question, len, sent_len, NULL, done);
}

void relay_ask_until(struct client *c, enum relay_kind kind, const void *question, size_t len,
		     relay_check_fn is_complete, relay_done_fn done)
{
	ask(c, kind, question, len, len, is_complete, done);
}

uint64_t relay_sum(const struct relay_result *r)
{
	uint64_t sum = 0;
	for (unsigned i = 0; i < r->answer_count; i++) {
		uint64_t n = 0;
		if (r->answers[i].len == sizeof(n))
			memcpy(&n, r->answers[i].data, sizeof(n));
		sum += n;
	}
	return sum;
}

static void take_answer(const struct control_relay *head, const uint8_t *bytes, size_t len)
{
	struct question *q = open_question;
	uint32_t bit = 1u << head->from_slot;
	if (!q || q->id != head->id || !(q->awaited & bit) || (q->answered & bit))
		return; /* late */
	struct buf *b = &q->answers[head->from_slot];
	if (b->len + len > RELAY_ANSWER_BYTES) {
		log_warn("the reply of proxy %u exceeds %u bytes", head->from_slot,
			 (unsigned)RELAY_ANSWER_BYTES);
		q->awaited &= ~bit;
	} else {
		buf_append(b, bytes, len);
		if (head->last)
			q->answered |= bit;
		else if (!send_relay(head->from_slot, q->id, RELAY_NEXT, true, NULL, 0))
			q->awaited &= ~bit;
	}
	if (q->answered == q->awaited)
		finish_open();
}

/* ---- being asked ---- */

/* A new process in that slot. It may have its predecessor's clients, so it gets the open question
 * again. */
static void greet(unsigned from)
{
	struct question *q = open_question;
	if (q && ((q->awaited & ~q->answered) >> from & 1)) {
		buf_clear(&q->answers[from]);
		(void)send_relay(from, q->id, q->kind, true, q->bytes, q->sent_len);
	}
	buf_free(&outgoing[from].bytes);
	outgoing[from].id = 0;
	(void)relay_tell(from, RELAY_HERE, NULL, 0);
	proxy.relay_hooks->peer_started(from);
}

static void send_chunk(unsigned to)
{
	struct outgoing *o = &outgoing[to];
	size_t left = o->bytes.len - o->sent;
	size_t n = left < RELAY_CHUNK_BYTES ? left : RELAY_CHUNK_BYTES;
	(void)send_relay(to, o->id, RELAY_ANSWER, n == left, n ? o->bytes.data + o->sent : NULL, n);
	o->sent += n;
	if (o->sent == o->bytes.len)
		buf_free(&o->bytes);
}

/* Nobody asks for more than there is, unless it means harm. */
static void take_next(const struct control_relay *head)
{
	const struct outgoing *o = &outgoing[head->from_slot];
	if (o->id == head->id && o->sent < o->bytes.len)
		send_chunk(head->from_slot);
}

static void answer(const struct control_relay *head, const uint8_t *bytes, size_t len)
{
	static struct buf nobody;
	struct outgoing *o = &outgoing[head->from_slot];
	const struct relay_question q = { head->from_slot, bytes, len,
					  head->id != 0 ? &o->bytes : &nobody };

	if (head->id == 0) { /* a notice: nobody waits for the answer */
		proxy.relay_hooks->answers[head->kind](&q);
		buf_clear(&nobody);
		return;
	}
	if (o->id == head->id)
		return; /* repeated by greet() */
	o->id = head->id;
	o->sent = 0;
	buf_clear(&o->bytes);
	proxy.relay_hooks->answers[head->kind](&q);
	send_chunk(head->from_slot);
}

void relay_message(const struct control_message *msg)
{
	const struct control_relay *head = control_payload(msg, sizeof(*head));
	if (!head || head->from_slot >= BH_PROXIES_MAX || head->from_slot == proxy.slot) {
		log_warn("a relayed message without a sender");
		return;
	}
	const uint8_t *bytes = msg->payload + sizeof(*head);
	size_t len = msg->head.len - sizeof(*head);
	present |= 1u << head->from_slot;
	switch (head->kind) {
	case RELAY_HELLO:
		greet(head->from_slot);
		return;
	case RELAY_HERE:
		return;
	case RELAY_ANSWER:
		take_answer(head, bytes, len);
		return;
	case RELAY_NEXT:
		take_next(head);
		return;
	default:
		break;
	}
	if (head->kind < RELAY_KIND_COUNT && proxy.relay_hooks->answers[head->kind])
		answer(head, bytes, len);
	else
		log_warn("proxy %u sent a message of unknown kind %u", head->from_slot, head->kind);
}

/* ---- the supervisor ---- */

/* `text` is the error for all. Or it is the reply if that is not "+OK", with a line for each
 * pending if there are several. */
static void end_request(struct request *r, bool is_error, const char *text, size_t len)
{
	list_remove(&r->link);
	request_count--;
	for (unsigned i = 0; i < r->count; i++) {
		struct pending *p = r->pendings[i];
		const char *newline = i + 1 < r->count ? memchr(text, '\n', len) : NULL;
		const size_t n = newline ? (size_t)(newline + 1 - text) : len;
		if (is_error) {
			resp_write_error_n(&p->reply, text, len);
		} else if (n > 0) {
			buf_append(&p->reply, text, n);
			text += n;
			len -= n;
		} else {
			resp_write_ok(&p->reply);
		}
		if (r->blocks) {
			client_unblock(p);
			continue;
		}
		if (p->reply.data[0] == '-') {
			stats_count_error(p->reply.data + 1, p->reply.len - 1);
			proxy.page->commands[p->command].failed++;
		}
		pending_finish(p);
	}
	if (r->awaits_majority)
		proxypage_add_peer_waits(proxy.page, -1);
	buf_free(&r->result);
	mem_free(r);
}

/* Registers a request for `count` pendings. Sets *ret_error unless it has been sent. */
static struct request *send_request(unsigned count, enum control_type type, const void *tail,
				    size_t tail_len, const char **ret_error)
{
	struct control_request head = { .id = ++last_id };
	const uint64_t users_changed_us = proxy.clock->users_changed_us;
	struct request *r = mem_calloc(1, sizeof(*r) + count * sizeof(*r->pendings));
	if (request_count == RELAY_REQUESTS_MAX)
		*ret_error = "ERR too many configuration changes are in progress, try again later";
	else if (!outbox_send(type, &head, sizeof(head), tail, tail_len))
		*ret_error = "ERR cannot send the request to the supervisor, try again later";
	r->id = head.id;
	r->users_changed_us = users_changed_us;
	r->deadline_ms = clock_mono_ms() + RELAY_RESULT_PATIENCE_MS;
	list_append(&requests, &r->link);
	request_count++;
	return r;
}

void relay_request(struct client *c, enum control_type type, const void *tail, size_t tail_len)
{
	const char *error = NULL;
	struct request *r = send_request(1, type, tail, tail_len, &error);
	if (error) {
		end_request(r, true, error, strlen(error));
		client_error(c, error);
		return;
	}
	r->blocks = true;
	r->edits_users = (c->last_command->traits & TRAIT_EDITS_USER) != 0;
	r->pendings[r->count++] = pending_block(c);
}

void relay_request_for(struct pending *const *pendings, unsigned count, enum control_type type,
		       const void *tail, size_t tail_len)
{
	const char *error = NULL;
	struct request *r = send_request(count, type, tail, tail_len, &error);
	memcpy(r->pendings, pendings, count * sizeof(*pendings));
	r->count = count;
	r->edits_users = (command_table[pendings[0]->command].traits & TRAIT_EDITS_USER) != 0;
	if (error)
		end_request(r, true, error, strlen(error));
}

bool relay_has_uncommitted_users(void)
{
	return proxy.gossip && cluster_mode(&proxy.settings).replies_need_majority &&
	       !gossippage_has_committed_users(proxy.gossip, proxy.clock->users_changed_us);
}

/* In strong mode a change of users is confirmed once a majority has it. So is a repeated one that
 * changes nothing. Returns true if the result has to wait for that. */
static bool await_majority(struct request *r, const char *text, size_t len)
{
	const uint64_t changed_us = proxy.clock->users_changed_us;
	if ((changed_us == r->users_changed_us && !r->edits_users) ||
	    !relay_has_uncommitted_users())
		return false;
	r->users_changed_us = changed_us;
	r->awaits_majority = true;
	r->deadline_ms = clock_mono_ms() + MAJORITY_PATIENCE_MS;
	buf_append(&r->result, text, len);
	proxypage_add_peer_waits(proxy.page, 1);
	return true;
}

void relay_step(void)
{
	list_each_safe (it, &requests) {
		struct request *r = list_container(it, struct request, link);
		if (r->awaits_majority &&
		    gossippage_has_committed_users(proxy.gossip, r->users_changed_us))
			end_request(r, false, r->result.len > 0 ? r->result.data : "",
				    r->result.len);
	}
}

void relay_result(const struct control_message *msg)
{
	const struct control_request *head = control_payload(msg, sizeof(*head));
	if (!head)
		return;
	const char *text = (const char *)msg->payload + sizeof(*head);
	size_t len = msg->head.len - sizeof(*head);
	static const char no_reason[] = "ERR the supervisor refused without a reason";
	list_each_safe (it, &requests) {
		struct request *r = list_container(it, struct request, link);
		if (r->id != head->id)
			continue;
		if (head->result != 0 && len == 0)
			end_request(r, true, no_reason, sizeof(no_reason) - 1);
		else if (head->result != 0 || !await_majority(r, text, len))
			end_request(r, head->result != 0, text, len);
		return;
	}
}

/* ---- time ---- */

uint32_t relay_peers(void)
{
	return present;
}

void relay_expect(uint32_t slots)
{
	present |= slots & ((1u << proxy.page_count) - 1) & ~(1u << proxy.slot);
}

void relay_start(void)
{
	(void)relay_tell(UINT32_MAX, RELAY_HELLO, NULL, 0);
}

void relay_cron(void)
{
	static const char late[] =
		"ERR the supervisor did not answer in time: the change may or may not have been "
		"applied";
	uint64_t now = clock_mono_ms();
	/* In an upgrade, the proxy that is awaited returns only after this one has exited. */
	uint64_t early_ms = proxy.is_stopping ? RELAY_PATIENCE_MS - RELAY_STOPPING_MS : 0;
	if (open_question && now + early_ms >= open_question->deadline_ms)
		finish_open();
	list_each_safe (it, &requests) {
		struct request *r = list_container(it, struct request, link);
		const char *error = r->awaits_majority ? ERR_UNCERTAIN : late;
		if (now >= r->deadline_ms)
			end_request(r, true, error, strlen(error));
	}
}
