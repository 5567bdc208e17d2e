#include "bulkhead/store/memory.h"

#include <sys/param.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/base/num.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/base/spill.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/tx.h"
#include "bulkhead/store/undo_spill.h"

enum {
	REPLY_COPIES = 3,          /* built by the worker, lent in the arena, kept by the proxy */
	CLAIM_BYTES_MIN = 1 << 20, /* other shards are not told of less */
	CLAIM_MARGIN_SHARE = 8,    /* 1/n more is claimed, for the allocators' own overhead */
	/* A transaction is checked once it has taken this much, which is more than all copies of a
	 * write that a full cache grants, and then after each step. */
	ENFORCED_BYTES_MIN = 4 << 20,
	ENFORCED_STEP_BYTES = 64 << 10,
};

uint64_t memory_data_bytes(const struct shard *sh)
{
	return arena_used_bytes(sh) - sh->reply_bytes;
}

bool memory_is_over_maxmemory(const struct shard *sh)
{
	return sh->maxmemory != 0 && memory_data_bytes(sh) > sh->maxmemory;
}

bool memory_is_over_node_limit(const struct shard *sh)
{
	return sh->node_limit != 0 && memory_data_bytes(sh) > sh->node_limit;
}

bool memory_is_over(const struct shard *sh)
{
	return memory_is_over_maxmemory(sh) || memory_is_over_node_limit(sh);
}

/* The commit copies a short WAL frame into the shardpage, and moves a long one. The rest of its
 * buffer is never touched. */
static uint64_t bytes_outside_arena(const struct shard *sh)
{
	const struct buf *frame = &sh->journal.frame;
	uint64_t undo = sh->tx.undo_len;
	if (undo > TX_UNDO_KEEP_BYTES)
		undo -= num_excess(undo_spill_bytes(sh), TX_UNDO_KEEP_BYTES);
	if (frame->cap > SPILL_BYTES_MIN && spill_has(frame->data))
		return num_excess(mem_used(), sh->account.heap_bytes) + undo;
	return num_excess(mem_used() - frame->cap, sh->account.heap_bytes) + frame->len +
	       MIN(frame->len, (size_t)JOURNAL_COPY_BYTES_MAX) + undo;
}

uint64_t memory_taken_bytes(const struct shard *sh)
{
	return arena_used_bytes(sh) + bytes_outside_arena(sh);
}

uint64_t memory_room(const struct shard *sh)
{
	return sh->node_ceiling == 0 ? UINT64_MAX
				     : num_excess(sh->node_ceiling, memory_taken_bytes(sh));
}

/* Returns true if `spare` bytes are enough for a claim's margin and for the other processes. The
 * arena's free pages beyond `arena_bytes` are part of `spare`, but of no use to them. */
static bool claim(struct shard *sh, uint64_t bytes, uint64_t arena_bytes, uint64_t spare)
{
	struct memory_account *a = &sh->account;
	uint64_t before = a->claimed_bytes, margin = bytes / CLAIM_MARGIN_SHARE;
	uint64_t used = arena_used_bytes(sh) + arena_bytes;
	a->claimed_bytes = bytes + margin;
	uint64_t others = a->claim(sh);
	if (others <= spare && margin <= spare - others) {
		spare -= others + margin;
		/* The arena may have returned pages since; counting them is slow. */
		if (num_excess(a->held_bytes, used) <= spare ||
		    num_excess(arena_held_bytes(sh) - arena_slack_bytes(sh), used) <= spare)
			return true;
	}
	a->claimed_bytes = before;
	(void)a->claim(sh);
	return false;
}

/* May a request take `bytes`, of which `arena_bytes` lie in the arena? A claim includes its margin,
 * so it is renewed only each time that the request has grown by that much. */
static bool reserve(struct shard *sh, unsigned percent, uint64_t bytes, uint64_t arena_bytes)
{
	const struct memory_account *a = &sh->account;
	if (sh->node_ceiling == 0)
		return true;
	uint64_t outside = bytes_outside_arena(sh), taken = arena_used_bytes(sh) + outside;
	uint64_t limit = sh->node_ceiling + a->shared_bytes +
			 a->node_bytes / 100 * (percent - NODE_FULL_PERCENT);
	if (taken > limit || bytes > limit - taken)
		return false;
	uint64_t all =
		bytes + outside + num_excess(memory_data_bytes(sh), sh->page->usage.data_bytes);
	const bool is_below_ceiling = taken + bytes <= sh->node_ceiling;
	if (!a->claim || (all < CLAIM_BYTES_MIN && is_below_ceiling))
		return is_below_ceiling;
	return all <= a->claimed_bytes || claim(sh, all, arena_bytes, limit - taken - bytes);
}

static bool has_room(struct shard *sh, uint64_t bytes, uint64_t arena_bytes)
{
	return reserve(sh, NODE_FULL_PERCENT, bytes, arena_bytes);
}

bool memory_reserve(struct shard *sh, enum pool pool, uint64_t bytes)
{
	BH_ASSERT(pool_rule(pool)->percent >= NODE_FULL_PERCENT);
	return reserve(sh, pool_rule(pool)->percent, bytes, 0);
}

static bool allows(struct shard *sh, uint64_t bytes, uint64_t arena_bytes)
{
	if (has_room(sh, bytes, arena_bytes))
		return true;
	uint64_t taken = memory_taken_bytes(sh), granted = sh->account.granted_bytes;
	return taken <= granted && bytes <= granted - taken;
}

/* Every write asks this. Many small ones in one transaction are left to memory_enforce(). */
bool memory_allows(struct shard *sh, uint64_t bytes)
{
	if (bytes < ENFORCED_STEP_BYTES && arena_used_bytes(sh) + bytes <= sh->node_ceiling)
		return true;
	return allows(sh, bytes, bytes);
}

bool memory_has_spare(struct shard *sh, uint64_t bytes)
{
	const uint64_t data = memory_data_bytes(sh) + bytes;
	return (sh->maxmemory == 0 || data <= sh->maxmemory) &&
	       (sh->node_limit == 0 || data <= sh->node_limit) && has_room(sh, bytes, bytes);
}

static bool is_within(uint64_t bytes, uint64_t limit)
{
	return limit == 0 || bytes <= limit;
}

/* A cache can evict all other data. Otherwise the value may pass maxmemory, like any write. */
bool memory_may_promise(const struct shard *sh, uint64_t bytes)
{
	const uint64_t unwritten = arena_unwritten_bytes(sh) + sh->others_unwritten;
	if (sh->takes_stored_data)
		return true;
	if (sh->policy != EVICT_NONE)
		return is_within(unwritten + bytes, sh->node_maxmemory) &&
		       is_within(unwritten + bytes,
				 sh->account.node_bytes / 100 * NODE_TIGHT_PERCENT);
	const uint64_t filled = memory_data_bytes(sh) + unwritten;
	return is_within(filled, sh->maxmemory) && is_within(filled + bytes, sh->node_limit);
}

bool memory_allows_heap(struct shard *sh, uint64_t bytes)
{
	return allows(sh, bytes, 0);
}

bool memory_allows_keeping(struct shard *sh, uint64_t bytes)
{
	return has_room(sh, bytes, 0);
}

bool memory_allows_long_reply(struct shard *sh, const struct buf *reply, uint64_t more)
{
	if (more > BUF_SIZE_MAX)
		return sh->node_ceiling == 0;
	/* The buffer is counted already. One that an earlier reply left larger is no credit. */
	uint64_t bytes = reply->len + more,
		 counted = reply->cap < 2 * bytes ? reply->cap : 2 * bytes;
	return allows(sh, REPLY_COPIES * bytes - counted, bytes);
}

void memory_enforce(struct shard *sh, uint64_t arena_bytes, uint64_t other_bytes)
{
	struct memory_account *a = &sh->account;
	if (a->grown_tx != sh->tx.begun_id) {
		a->grown_tx = sh->tx.begun_id;
		a->grown_bytes = a->checked_bytes = 0;
	}
	a->grown_bytes += arena_bytes + other_bytes;
	if (a->grown_bytes < ENFORCED_BYTES_MIN ||
	    a->grown_bytes < a->checked_bytes + ENFORCED_STEP_BYTES)
		return;
	a->checked_bytes = a->grown_bytes;
	if (sh->tx.refuge && a->may_abort && a->may_abort(sh) &&
	    !allows(sh, arena_bytes + other_bytes, arena_bytes))
		tx_out_of_room(sh, TX_SHORT_OF_MEMORY, "tx: node-memory exhausted");
}

void memory_spend(struct shard *sh, uint64_t bytes)
{
	if (sh->node_ceiling != 0)
		sh->node_ceiling = sh->node_ceiling > bytes ? sh->node_ceiling - bytes : 1;
}
