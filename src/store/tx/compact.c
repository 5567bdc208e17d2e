/* Decides when a scope is compacted, and runs the steps in order.
 *
 * Ordinary commands keep no books for this: a pass learns everything from the records that the
 * transaction has written anyway. It takes time in proportion to what the scope holds, and the next
 * one waits until that has grown by a fixed share, so the total is linear.
 *
 * Invariant: a block is reused only if it was free when the scope began and no undo record points
 * into it. So a rollback to the begin, or to any earlier point, does not need its contents.
 */
#include "bulkhead/base/num.h"
#include "bulkhead/store/compact.h"

#include "arena/arena-local.h"
#include "keyspace/keyspace-local.h"
#include "reclaim/lazyfree.h"
#include "tx/undo_index.h"

#include "bulkhead/store/memory.h"
#include "bulkhead/store/undo_spill.h"

enum {
	STEP_BYTES_MIN = 2 << 20,
	STEP_SHARE_MIN = 8,  /* with little room, a pass follows growth by 1/n */
	STEP_ROOM_SHARE = 4, /* some of the growth takes twice its size, and a pass needs memory */
	WORK_BYTES = 256 << 10, /* more than one step of freeing takes */
};

void tx_log_attach(struct shard *sh, struct tx_log *log)
{
	log->next = sh->logs;
	sh->logs = log;
}

void tx_log_detach(struct shard *sh, struct tx_log *log)
{
	struct tx_log **at = &sh->logs;
	while (*at != log)
		at = &(*at)->next;
	*at = log->next;
}

void tx_scope_begin(struct shard *sh, struct tx_scope *scope)
{
	const struct keyspace_root *root = keyspace_root_of(sh);
	sh->tx.scope_tx = sh->tx.begun_id;
	scope->begin = tx_save(sh);
	scope->stamp = sh->page->hlc;
	scope->bytes = tx_scope_bytes(sh);
	scope->dead_values = root->dead_values;
	scope->dead_keyspaces = root->graveyard;
	scope->due_bytes = scope->discard_due_bytes = scope->bytes + STEP_BYTES_MIN;
}

/* Returns the size of the longest log. */
static uint64_t prune_logs(struct shard *sh, const struct tx_scope *scope)
{
	struct tx_refuge *refuge = sh->tx.refuge;
	uint64_t longest = 0;
	sh->tx.refuge = NULL;
	for (struct tx_log *log = sh->logs; log != NULL; log = log->next)
		longest = num_max(longest, log->prune(log, &scope->begin));
	sh->tx.refuge = refuge;
	sh->tx.discarded_stamp = scope->stamp; /* an outer scope may have written the value */
	return longest;
}

/* Without a refuge nothing is refused, so the work has to stop by itself. */
static bool has_undo_room(const struct shard *sh)
{
	return SHARDPAGE_UNDO_BYTES - sh->tx.undo_len >= WORK_BYTES;
}

void tx_scope_end(struct shard *sh, struct tx_scope *scope)
{
	if (tx_scope_has_discarded(sh, scope) && has_undo_room(sh))
		(void)prune_logs(sh, scope);
}

static bool may_dismantle(const struct undo_index *index, const void *block)
{
	return undo_index_is_new(index, block) && has_undo_room(index->sh) &&
	       memory_allows_heap(index->sh, WORK_BYTES);
}

/* Large values and flushed keyspaces wait in the graveyards. Older ones stay there. */
static void dismantle_new(const struct undo_index *index, const struct tx_scope *scope)
{
	struct keyspace_root *root = keyspace_root_of(index->sh);
	for (struct keyspace **at = &root->graveyard; *at != scope->dead_keyspaces;) {
		if (may_dismantle(index, *at))
			(void)lazyfree_keyspace(index->sh, at);
		else
			at = &(*at)->next;
	}
	for (struct value_head **at = &root->dead_values; *at != scope->dead_values;) {
		if (may_dismantle(index, *at))
			(void)lazyfree_value(index->sh, at);
		else
			at = &(*at)->next;
	}
	if (root->graveyard == NULL && root->dead_values == NULL) /* no step will update it */
		index->sh->page->stats.lazyfree_pending = 0;
}

/* Moves the new blocks to the end of tx.freed, and returns where they begin. */
static size_t sort_freed(const struct undo_index *index, size_t first)
{
	struct tx *tx = &index->sh->tx;
	for (size_t i = first; i < tx->freed_count; i++) {
		void *block = tx->freed[i];
		if (undo_index_is_new(index, block))
			continue;
		tx->freed[i] = tx->freed[first];
		tx->freed[first++] = block;
	}
	return first;
}

static void reclaim(struct shard *sh, const struct tx_scope *scope)
{
	struct tx *tx = &sh->tx;
	struct tx_refuge *refuge = tx->refuge;
	struct undo_index index;
	if (undo_spill_bytes(sh) > 0 || !undo_index_init(&index, sh, scope->begin.undo_len))
		return;
	tx->refuge = NULL;
	dismantle_new(&index, scope);
	const size_t old_count = sort_freed(&index, scope->begin.freed_count);
	undo_index_compact(&index);
	while (tx->freed_count > old_count && has_undo_room(sh))
		arena_release(sh, tx->freed[--tx->freed_count]);
	tx->refuge = refuge;
}

void tx_scope_compact(struct shard *sh, struct tx_scope *scope)
{
	const bool has_discarded = tx_scope_has_discarded(sh, scope);
	const uint64_t log_bytes = has_discarded && has_undo_room(sh) ? prune_logs(sh, scope) : 0;
	reclaim(sh, scope);
	const uint64_t bytes = tx_scope_bytes(sh),
		       held = num_max(bytes - num_min(bytes, scope->bytes), log_bytes);
	const uint64_t room = num_min(memory_room(sh), tx_undo_room(sh)) / STEP_ROOM_SHARE;
	scope->due_bytes = bytes + num_max(num_min(held, room),
					   num_max(held / STEP_SHARE_MIN, STEP_BYTES_MIN));
	/* Otherwise a large value that has caused this pass is freed as soon as it is discarded. */
	if (has_discarded || scope->discard_due_bytes > scope->due_bytes)
		scope->discard_due_bytes = scope->due_bytes;
}
