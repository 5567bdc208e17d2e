/* Operations that need an answer before they change anything (PROTOCOLS 4, ipc/fence.h): what the
 * home and the others that take part have in common.
 *
 * While it waits for other workers a worker reads no ring and no message of the supervisor: it only
 * shows that it lives. All waits but those for a decision have an end.
 */
#include <string.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/fault.h"
#include "bulkhead/base/log.h"
#include "bulkhead/ipc/region.h"
#include "worker-local.h"
#include "crossshard/fence-local.h"
#include "crossshard/crossshard.h"

enum {
	OUTBOX_KEEP_BYTES = 1 << 20,
	STAMPS = 8, /* in a group: for the Pub/Sub messages of a command that is shipped */
};

void fence_note_reading(struct worker *w, uint64_t key)
{
	atomic_store_explicit(&w->page->fence.reading, (uint32_t)key, memory_order_relaxed);
	FAULT_POINT("fence.reading");
}

void fence_leave(struct worker *w, uint64_t key)
{
	struct fence_words *own = &w->page->fence;
	if (fence_state_in(own, key) != FENCE_LEFT)
		fence_set(own, key, FENCE_LEFT);
	/* Before the next request's REQUEST_WITHDRAWN is read (proxy/routing/busy.c). */
	atomic_thread_fence(memory_order_seq_cst);
}

uint8_t *fence_outbox(const struct shardpage *page)
{
	return (uint8_t *)(uintptr_t)page + SHARDPAGE_OUTBOX_OFFSET;
}

void fence_trim_outbox(struct worker *w, uint64_t bytes)
{
	if (bytes > OUTBOX_KEEP_BYTES)
		(void)region_punch(w->page, SHARDPAGE_OUTBOX_OFFSET + OUTBOX_KEEP_BYTES,
				   bytes - OUTBOX_KEEP_BYTES);
}

/* By shard: the last operation that it had not come to when the others gave up waiting. As long as
 * it still has not, something long keeps it busy, and whoever waited for it in the next operation
 * would only stand still, too. */
static uint64_t missed[BH_SHARDS_MAX];

static bool is_missing(const struct fence_op *op, unsigned shard, uint64_t key)
{
	return key != 0 && fence_state_in(fence_of(op->w, shard), key) == FENCE_NONE;
}

/* Only a full wait shows that a shard is busy. Otherwise a shard that is merely behind would be
 * noted again by every retry, and no transaction with it would ever start. */
void fence_note_missing(const struct fence_op *op)
{
	if (!op->waits_in_full)
		return;
	for (uint64_t left = op->shards; left != 0; left &= left - 1) {
		unsigned shard = (unsigned)__builtin_ctzll(left);
		if (is_missing(op, shard, op->key))
			missed[shard] = op->key;
	}
}

static bool is_worth_waiting(const struct fence_op *op)
{
	for (uint64_t left = op->shards; left != 0; left &= left - 1) {
		unsigned shard = (unsigned)__builtin_ctzll(left);
		if (is_missing(op, shard, missed[shard]))
			return false;
	}
	return true;
}

bool fence_op_init(struct fence_op *op, struct worker *w, const struct request_head *head)
{
	*op = (struct fence_op){
		.w = w,
		.key = head->order,
		.home = head->home,
		.shards = head->shards,
		.doublings = head->slow_attempts < FENCE_DOUBLINGS_MAX ? head->slow_attempts
								       : FENCE_DOUBLINGS_MAX,
	};
	uint64_t all = w->shards == BH_SHARDS_MAX ? UINT64_MAX : (1ull << w->shards) - 1;
	if ((op->shards & ~all) != 0 || op->home >= w->shards)
		return false;
	op->waits_in_full = op->doublings > 1 || is_worth_waiting(op);
	op->deadline_ns =
		fence_deadline(clock_mono_ns(),
			       op->waits_in_full ? (unsigned)FENCE_WAIT_MS << op->doublings : 0);
	return true;
}

void fence_answer_lost(struct worker *w, struct exec *x)
{
	log_error("the interrupted cross-shard transaction fails with WORKERLOST");
	w->page->stats.worker_lost_replies++;
	exec_error(x, WORKERLOST);
}

/* Passes some of the running member's stamps on to a command that it ships. */
static struct group_place take_place(struct group *g, uint32_t stamps)
{
	const uint64_t left = g->stamps.end - g->stamps.next;
	const struct group_place place = {
		.stamp = g->stamps.next - (left == 0), /* always within the member's range */
		.stamps = left < stamps ? (uint32_t)left : stamps,
		.member = g->member,
	};
	g->stamps.next += place.stamps;
	return place;
}

void fence_write_message(struct worker *w, struct buf *out, const struct exec *x,
			 const struct command *cmd, uint32_t argc, const struct arg *argv,
			 bool is_home)
{
	struct fence_message msg = {
		.now_ms = x->sh->now_ms,
		.fingerprint = crash_blame(w, x, cmd),
		.argc = argc,
		.command = cmd->id,
		.db = (uint16_t)x->db,
		.resp = (uint8_t)x->resp,
		.no_touch = x->no_touch,
		.keeps_expired = x->sh->keeps_expired,
		.is_home = is_home,
		.in_script = x->in_script,
		.is_reply_direct = x->is_reply_direct,
	};
	const struct group_place place = take_place(&w->group, is_home ? 4 * STAMPS : STAMPS);
	buf_append(out, &msg, sizeof(msg));
	buf_append(out, &place, sizeof(place));
	for (uint32_t i = 0; i < argc; i++) {
		uint64_t len = argv[i].len;
		buf_append(out, &len, sizeof(len));
	}
	for (uint32_t i = 0; i < argc; i++)
		buf_append(out, argv[i].ptr, argv[i].len);
}

uint64_t fence_message_bytes(uint32_t argc, const struct arg *argv)
{
	return sizeof(struct fence_head) + argc * sizeof(uint64_t) + args_bytes(argc, argv);
}

bool fence_read_message(struct fence_args *args, const uint8_t *at, uint64_t bytes,
			struct fence_message *msg)
{
	if (bytes < sizeof(struct fence_head) || bytes > SHARDPAGE_OUTBOX_BYTES)
		return false;
	memcpy(msg, at, sizeof(*msg));
	memcpy(&args->place, at + sizeof(*msg), sizeof(args->place));
	bytes -= sizeof(struct fence_head);
	if (msg->argc == 0)
		return true;
	if (msg->command >= COMMAND__COUNT || !command_handler(msg->command) ||
	    msg->argc > bytes / sizeof(uint64_t) || msg->db >= BH_DBS)
		return false;
	const uint8_t *lengths = at + sizeof(struct fence_head);
	const uint8_t *next = lengths + msg->argc * sizeof(uint64_t);
	bytes -= msg->argc * sizeof(uint64_t);
	args->argv = scratch_take(&args->memory, msg->argc * sizeof(*args->argv));
	for (uint32_t i = 0; i < msg->argc; i++) {
		uint64_t len;
		memcpy(&len, lengths + i * sizeof(len), sizeof(len));
		if (len > bytes || len > UINT32_MAX)
			return false;
		args->argv[i] = (struct arg){ .ptr = next, .len = (uint32_t)len };
		next += len;
		bytes -= len;
	}
	return command_arity_ok(&command_table[msg->command], msg->argc);
}

struct exec fence_exec(struct worker *w, const struct fence_args *args,
		       const struct fence_message *msg, struct buf *reply)
{
	return (struct exec){ .sh = &w->shard,
			      .cmd = &command_table[msg->command],
			      .argv = args->argv,
			      .argc = msg->argc,
			      .fingerprint = msg->fingerprint,
			      .db = msg->db,
			      .resp = msg->resp,
			      .shards = w->shards,
			      .no_touch = msg->no_touch != 0,
			      .in_script = msg->in_script != 0,
			      .link = BH_LINKS_MAX,
			      .may = { true, true }, /* its home has looked */
			      .reply = reply };
}
