/* Takes in what the shards send: reads their reply rings, and passes each record to its pending
 * reply or to the feature that it is for. Panics if a worker violates the ring protocol. */
#include "multi/transaction.h"
#include "receive.h"

#include <string.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/command/exec.h"
#include "bulkhead/ipc/procfd.h"
#include "bulkhead/resp/writer.h"
#include "acl/acl.h"
#include "budget.h"
#include "client/client.h"
#include "proxy.h"
#include "pubsub/pubsub.h"
#include "redirect/redirect.h"
#include "reply/reply.h"
#include "routing/routing.h"
#include "routing/blocked.h"
#include "session/session.h"
#include "stats/stats.h"

#define CANNOT_BLOCK "-ERR internal error: the command cannot block\r\n"

/* A single-shard script asks for all shards only if a cold start has lost its text and the worker
 * found it in no other shard. Clients know from Redis' restarts how to recover from NOSCRIPT. */
static const char *why_not_retried(const struct pending *p)
{
	bool is_by_sha = command_table[p->command].traits & TRAIT_SCRIPT_SHA;
	return is_by_sha && p->is_confined && p->wants_all ? ERR_NO_SCRIPT : AGAIN_TOO_LONG;
}

/* Returns true if p, whose parts have all answered, is sent again or waits for data. */
static bool continues(struct pending *p)
{
	if (!p->wants_again && !p->found_nothing)
		return false;
	if (p->parts_total > 1) {
		return !merge_has_error(p) && ((p->wants_again && again_begin(p)) ||
					       (p->found_nothing && blocked_found_nothing(p)));
	}
	if (!p->wants_again)
		return false;
	if (again_begin(p))
		return true;
	if (pending_wants_reply(p))
		resp_write_error(&p->reply, why_not_retried(p));
	return false;
}

static void end_part(struct pending *p, unsigned shard, bool is_error)
{
	if (pending_part_end(p, shard, is_error) && !continues(p))
		pending_complete(p);
}

static void take_part(struct pending *p, unsigned shard, const void *bytes, size_t n, bool is_error)
{
	if (p->again && again_takes_step(p, bytes, n)) {
		end_part(p, shard, false);
		return;
	}
	/* This reply goes straight to the output. A later one is looked at in its turn. */
	if (is_error && n > 1 && p->client && p->client->first == p && p->parts_total == 1 &&
	    p->state == PENDING_OPEN && !p->is_silent && !p->on_done)
		outage_note_error(p->client, &command_table[p->command], (const char *)bytes + 1,
				  n - 1);
	if (pending_pass_through(p, bytes, n))
		return;
	buf_append(pending_part_begin(p, shard), bytes, n);
	end_part(p, shard, is_error);
}

/* Short replies are copied at once; those that are not long too, while many are on loan. */
static bool wants_loan(const struct shard_link *l, uint64_t bytes)
{
	return bytes > LOAN_COPY_MAX || (bytes >= LOAN_BYTES_MIN && l->loan_count < LOANS_WELCOME);
}

static void deliver_blob(struct shard_link *l, struct pending *p, const struct reply_head *head,
			 const struct reply_blob *blob)
{
	bool is_lost = false;
	if (pending_wants_reply(p)) {
		is_lost = !loan_is_possible(l, blob);
		bool is_read_here = (p->on_done && !p->takes_loans) || p->merge == MERGE_COUNTS;
		if (!is_lost && wants_loan(l, blob->len) && !is_read_here)
			pending_part_lend(p, l->index,
					  loan_create(l, blob, l->reply_position + head->bytes));
		else if (!is_lost)
			is_lost = !loan_copy(l, blob, pending_part_begin(p, l->index));
		if (is_lost)
			buf_append_str(pending_part_begin(p, l->index), LOST_REPLY);
	}
	end_part(p, l->index, is_lost || (head->flags & REPLY_IS_ERROR));
}

static bool has_failed(const struct pending *p, const struct reply_head *last)
{
	for (unsigned i = 0; p->parts_total > 1 && i < p->parts_total; i++) {
		if (p->parts[i].is_error)
			return true;
	}
	return last->flags & REPLY_IS_ERROR;
}

/* What an answer tells about its command. One that several shards run takes as long as the slowest
 * of them; its errors are merge.c's business. */
static void note_answer(struct pending *p, const struct reply_head *head, const uint8_t *payload)
{
	const struct command *cmd = &command_table[p->command];
	bool is_inline = head->kind == REPLY_INLINE && head->len > 0;
	if (head->usec > p->usec)
		p->usec = head->usec;
	if (p->parts_left > 1 || p->wants_again || p->state == PENDING_DONE)
		return;
	if (p->client)
		p->client->request_usec = p->usec;
	if (!transaction_keeps_note(p, head, NULL))
		latency_command(cmd, p->usec);
	spans_note(p->client, cmd, p->usec, has_failed(p, head));
	if (p->parts_total > 1) {
		stats_count_latency(cmd, p->usec);
		again_keep_for_slowlog(p);
		slowlog_several(p);
	} else if (head->flags & REPLY_IS_ERROR) {
		stats_count_error((const char *)payload + is_inline, is_inline ? head->len - 1 : 0);
	}
}

static void note_size(const struct pending *p, uint64_t bytes)
{
	if (bytes >= LONG_REPLY_BYTES)
		budget_charge(POOL_LONG_REPLIES, bytes);
	if (p->client)
		client_note_reply(p->client, bytes);
}

/* The request goes on waiting: what its shard says about that, or, if it is not there any more, an
 * error. */
static void deliver_waiting(struct shard_link *l, struct pending *p, const struct reply_head *head,
			    const uint8_t *payload)
{
	struct reply_blob blob;
	struct buf copy = { 0 };
	bool is_part = p->parts_total > 1, is_there = true;
	if (head->kind == REPLY_BLOB) {
		memcpy(&blob, payload, sizeof(blob));
		is_there = loan_is_possible(l, &blob) && loan_copy(l, &blob, &copy);
	} else {
		buf_append(&copy, payload, head->len);
	}
	if (!is_there) {
		take_part(p, l->index, LOST_REPLY, sizeof(LOST_REPLY) - 1, true);
	} else if (!blocked_waiting(p, (const uint8_t *)copy.data, copy.len)) {
		log_error("shard %u blocked a non-blocking request", l->index);
		take_part(p, l->index, CANNOT_BLOCK, sizeof(CANNOT_BLOCK) - 1, true);
	} else if (is_part) {
		end_part(p, l->index, false);
	}
	buf_free(&copy);
}

static void count_widening(const struct pending *p, const struct arg *key)
{
	const struct command *cmd = &command_table[p->command];
	if (key_sampler) {
		uint32_t argc;
		struct arg *argv = again_args(p, &argc);
		cross_shard_clear_keys();
		cross_shard_add_keys(cmd, argc, argv, NULL);
		mem_free(argv);
	}
	cross_shard_count_retry(cmd, again_head(p)->shards, key);
}

/* The payload is the key that a script came to, if any. */
static void deliver_needs_all(struct shard_link *l, struct pending *p,
			      const struct reply_head *head, const uint8_t *payload)
{
	const struct arg key = { payload, head->kind == REPLY_INLINE ? head->len : 0 };
	p->wants_all = true;
	if (p->again) {
		count_widening(p, &key);
		again_widen(p, &key, head->usec);
	}
	end_part(p, l->index, false);
	shards_note_reply(l);
}

/* Returns true if an error has taken the place of a reply that the disk has not confirmed. */
__attribute__((noinline)) static bool is_unsaved(const struct shard_link *l, struct pending *p,
						 const struct reply_head *head,
						 const uint8_t *payload)
{
	const char *error = unsaved_reply_error(&command_table[p->command], head, payload);
	struct buf reply = { 0 };
	if (error == NULL)
		return false;
	resp_write_error(&reply, error);
	take_part(p, l->index, reply.data, reply.len, true);
	buf_free(&reply);
	return true;
}

/* The node has begun to leave since the write was admitted, and may have handed over without it. */
static bool is_stranded(const struct pending *p, const struct reply_head *head)
{
	uint64_t since_ms = p->is_multi_write ? proxy.clock->leaving_since_ms : 0;
	return since_ms != 0 && clock_mono_ms() > since_ms + LEAVING_GRACE_MS && p->client &&
	       p->state == PENDING_OPEN && !p->wants_again && !(head->flags & REPLY_IS_ERROR);
}

/* Returns true if an error has taken the reply's place. A command that waits on its shard has to be
 * cancelled there first. */
__attribute__((noinline)) static bool is_unconfirmed(struct shard_link *l, struct pending *p,
						     const struct reply_head *head)
{
	const char *error = strong_reply_error(p, head->flags);
	if (error == NULL)
		return false;
	if (head->flags & REPLY_IS_UNCOMMITTED)
		strong_note_uncommitted(l);
	if ((head->flags & REPLY_IS_WAITING) && p->parts_total == 1) {
		blocked_deny(p, error);
		return false;
	}
	const bool was_owed = !p->is_waiting;
	if (p->parts_total == 1)
		stats_count_error(error, strlen(error));
	/* Not straight into the output, since the connection may end instead (reply/outage.c). */
	const bool is_whole = p->parts_total == 1 && pending_wants_reply(p);
	resp_write_error(is_whole ? &p->reply : pending_part_begin(p, l->index), error);
	end_part(p, l->index, true);
	if (was_owed)
		shards_note_reply(l);
	return true;
}

/* Returns false unless the record is one for a log, which precedes the reply. */
static bool take_note(struct pending *p, const struct reply_head *head, const uint8_t *payload)
{
	if (head->kind == REPLY_DENIED)
		acl_log_from_shard(p, head, payload);
	else if (head->kind == REPLY_AUDITED)
		audit_from_shard(p, payload, head->len);
	else if (head->kind == REPLY_SLOW)
		slowlog_from_shard(p, head, payload);
	else
		return false;
	return true;
}

/* False: it needs a loan and there are too many. Or it is a message that must wait for
 * another shard. The record is offered again later. */
static bool deliver(struct shard_link *l, const struct reply_head *head, const uint8_t *payload)
{
	struct reply_blob blob = { 0 };
	if (head->kind == REPLY_CALLED) {
		monitor_take_called(payload, head->len);
		return true;
	}
	if (head->kind == REPLY_FAILED || head->kind == REPLY_SLOW || head->kind == REPLY_PLACE) {
		const struct pending *of = pending_find(head->token);
		if ((of && transaction_keeps_note(of, head, payload)) || head->kind == REPLY_PLACE)
			return true;
	}
	if (head->kind == REPLY_FAILED) {
		stats_count_errors((const char *)payload, head->len, head->usec);
		return true;
	}
	if (head->kind >= REPLY_MESSAGE && head->kind != REPLY_DENIED &&
	    head->kind != REPLY_AUDITED) {
		if (head->token != 0 && !message_order_admit(l, head->token))
			return false;
		messages_take(l, head, payload);
		return true;
	}
	struct pending *p = pending_find(head->token);
	if (!p) {
		log_error("shard %u sent a reply to an unknown request", l->index);
		return true;
	}
	if (take_note(p, head, payload))
		return true;
	if ((head->flags & (REPLY_IS_STALE | REPLY_IS_UNCOMMITTED)) && is_unconfirmed(l, p, head))
		return true;
	if (head->flags & REPLY_IS_RETRY)
		p->wants_again = true;
	if (head->flags & REPLY_NEEDS_ALL) {
		deliver_needs_all(l, p, head, payload);
		return true;
	}
	if (head->flags & REPLY_REACH)
		scripts_note_reach(p, (head->flags & REPLY_REACH) / REPLY_REACH_UNIT);
	bool was_owed = !p->is_waiting;
	if (head->flags & REPLY_IS_WAITING) {
		deliver_waiting(l, p, head, payload);
		shards_note_reply(l);
		return true;
	}
	if (head->kind == REPLY_BLOB)
		memcpy(&blob, payload, sizeof(blob));
	if (blob.len > LOAN_COPY_MAX && l->loan_count == LINK_LOANS)
		return false;
	note_size(p, head->kind == REPLY_BLOB ? blob.len : head->len);
	if (is_stranded(p, head))
		pending_fail(p, ERR_LEFT_MEANWHILE);
	if (p->parts_total > 1)
		unsaved_note_part(p, head);
	if ((head->flags & REPLY_IS_UNSAVED) && is_unsaved(l, p, head, payload)) {
		if (was_owed)
			shards_note_reply(l);
		return true;
	}
	note_answer(p, head, payload);
	if (head->kind == REPLY_BLOB)
		deliver_blob(l, p, head, &blob);
	else
		take_part(p, l->index, payload, head->len, (head->flags & REPLY_IS_ERROR) != 0);
	if (was_owed)
		shards_note_reply(l);
	return true;
}

static void violation(struct shard_link *l)
{
	struct control_proxy_dead msg = { .slot = l->index, .generation = l->generation };
	(void)control_send(PROCFD_CONTROL, proxy.generation, CONTROL_LINK_VIOLATION, &msg,
			   sizeof(msg), NULL, 0, -1);
	panic("shard %u broke its reply ring", l->index);
}

/* `worked`: proxy.turn_bytes before the first shard's. */
static bool drain(struct shard_link *l, uint64_t worked)
{
	uint64_t tail = l->reply_limit;
	if (tail == l->reply_position)
		return false;
	uint64_t held_before = l->held_stamp;
	unsigned n = 0;
	while (n < PROXY_REPLIES_PER_TURN && proxy.turn_bytes - worked < PROXY_TURN_BYTES) {
		struct reply_head head;
		const uint8_t *payload;
		enum ring_result r =
			reply_ring_next(&l->reader, tail, &l->reply_position, &head, &payload);
		if (r == RING_VIOLATION)
			violation(l);
		if (r == RING_EMPTY)
			break;
		if (!deliver(l, &head, payload))
			break;
		l->reply_position += head.bytes;
		n++;
	}
	reply_reader_release(proxy.requests, l->index, l->reply_position);
	if (l->is_emptied)
		messages_drained(l);
	if (n > 0 && atomic_load_explicit(&l->reader.ring->backlog, memory_order_acquire) != 0)
		proxy.bells_due |= 1ull << l->index;
	return n > 0 || l->held_stamp != held_before; /* which may release another ring */
}

static bool drain_set(uint64_t shards, uint64_t worked)
{
	bool any = false;
	for (; shards != 0; shards &= shards - 1) {
		struct shard_link *l = &proxy.shards[__builtin_ctzll(shards)];
		bool was_attached = l->writer.attached;
		if (shards_has_reader(l) && drain(l, worked))
			any = true;
		else if (was_attached || !shards_is_attached(l))
			continue;
		client_resume_parked(l->index);
	}
	return any;
}

static bool drain_each(uint64_t worked)
{
	static unsigned first; /* in turn, because long replies may leave nothing for the last */
	first = (first + 1) % proxy.shard_count;
	uint64_t shards = shards_to_read(), before = shards & ((1ull << first) - 1);
	withheld_look(shards);
	bool any = drain_set(shards & ~before, worked);
	return drain_set(before, worked) || any;
}

bool receive_replies(void)
{
	enum { MERGE_PASSES_MAX = 256 };
	uint64_t worked = proxy.turn_bytes;
	if (!drain_each(worked))
		return false;
	for (unsigned pass = 1; pass < MERGE_PASSES_MAX && message_order_is_holding(); pass++) {
		if (!drain_each(worked))
			break;
	}
	return true;
}

void receive_shard_state(const struct control_shard_state *state)
{
	if (state->shard >= proxy.shard_count || state->state > SHARD_HELD) {
		log_warn("unknown state %u of shard %u", state->state, state->shard);
		return;
	}
	struct shard_link *l = &proxy.shards[state->shard];
	l->heartbeat = (enum heartbeat_state)state->heartbeat;
	l->down_since_ms = state->down_since_ms;
	if (l->state == state->state && l->generation == state->generation)
		return;
	l->state = (enum shard_state)state->state;
	l->generation = state->generation;
	if (l->state == SHARD_UP) {
		l->has_timed_out = false;
		messages_shard_is_up(l);
	}
	if (!l->writer.ring)
		return; /* shards_start() is still to come, and nobody waits for a shard */
	if (l->state == SHARD_UP) {
		scripts_restore();
		blocked_shard_up(l->index);
	}
	if (l->state == SHARD_HELD) {
		blocked_shard_held(l->index, SHARD_IS_HELD_IN_FLIGHT);
		absent_fail_requests(l, SHARD_IS_HELD, SHARD_IS_HELD_IN_FLIGHT);
	}
	client_resume_parked(l->index);
}
