/* Reduces a transaction of many commands to its net change (ADR 148). Worker only.
 *
 * Whoever runs several commands in one transaction opens a scope, and calls tx_scope_step() between
 * them. Once the scope has grown enough, that frees the blocks that it has both allocated and given
 * up, and drops the undo records and log records that no longer matter.
 *
 * Scopes nest, and need not be ended. A step invalidates the savepoints that were taken since the
 * scope began, and pointers to the blocks that were freed since. None of these functions fails.
 */
#ifndef BULKHEAD_STORE_COMPACT_H
#define BULKHEAD_STORE_COMPACT_H

#include "bulkhead/store/arena.h"
#include "bulkhead/store/tx.h"

struct keyspace;
struct value_head;

/* A log of the open transaction's changes: the WAL frame, the deltas, the feed or a checkpoint. */
struct tx_log {
	/* Drops obsolete records (store/prune.h) among those written since the savepoint. Returns
	 * how many bytes of them remain. */
	uint64_t (*prune)(struct tx_log *log, const struct tx_savepoint *since);
	struct tx_log *next;
};
void tx_log_attach(struct shard *sh, struct tx_log *log);
void tx_log_detach(struct shard *sh, struct tx_log *log);

struct tx_scope {
	struct tx_savepoint begin;
	/* At the begin: the latest stamp, tx_scope_bytes(), and the heads of the graveyards. */
	uint64_t stamp, bytes;
	const struct value_head *dead_values;
	const struct keyspace *dead_keyspaces;
	/* tx_scope_bytes() from which to compact: in any case, and after discarding a new value. */
	uint64_t due_bytes, discard_due_bytes;
};

void tx_scope_begin(struct shard *sh, struct tx_scope *scope);
/* Prunes the logs. Call it after the last command. The scope may still go on. */
void tx_scope_end(struct shard *sh, struct tx_scope *scope);
/* Compacts now, however little there is. */
void tx_scope_compact(struct shard *sh, struct tx_scope *scope);

/* Returns true if the open transaction has begun a scope, so that its logs may be pruned. */
static inline bool tx_has_scope(const struct shard *sh)
{
	return sh->tx.scope_tx == sh->tx.begun_id;
}

/* A value that was last written under this stamp is being removed or replaced. */
static inline void tx_note_discard(struct shard *sh, uint64_t stamp)
{
	if (stamp > sh->tx.discarded_stamp)
		sh->tx.discarded_stamp = stamp;
}

static inline bool tx_scope_has_discarded(const struct shard *sh, const struct tx_scope *scope)
{
	return sh->tx.discarded_stamp > scope->stamp;
}

/* A figure that grows with all that a transaction holds. */
static inline uint64_t tx_scope_bytes(const struct shard *sh)
{
	return arena_used_bytes(sh) + sh->tx.undo_len + sh->journal.frame.len +
	       sh->recording.ops.len;
}

static inline void tx_scope_step(struct shard *sh, struct tx_scope *scope)
{
	const uint64_t bytes = tx_scope_bytes(sh);
	if (__builtin_expect(bytes >= scope->discard_due_bytes, 0) &&
	    (bytes >= scope->due_bytes || tx_scope_has_discarded(sh, scope)))
		tx_scope_compact(sh, scope);
}

#endif
