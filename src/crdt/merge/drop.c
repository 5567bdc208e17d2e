/* Invariant: outside strong mode, a copy replaces a partition only if each write that it lacks is
 * one that gossip has seen saved. Later writes of this node belong to a new epoch.
 */
#include "merge/merge.h"

#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/store/tracking.h"

struct drop_permit {
	struct vector saved, history;
};

void drop_grant(struct replica *r, unsigned partition, const struct vector *saved,
		const struct vector *history)
{
	BH_ASSERT(replica_owns(r, partition));
	if (r->permits[partition] == NULL)
		r->permits[partition] = mem_alloc(sizeof(struct drop_permit));
	vector_copy(&r->permits[partition]->saved, saved);
	vector_copy(&r->permits[partition]->history, history);
}

void drop_revoke(struct replica *r, unsigned partition)
{
	mem_free(r->permits[partition]);
	r->permits[partition] = NULL;
}

bool drop_is_permitted(const struct replica *r, unsigned partition, const struct vector *theirs)
{
	const struct drop_permit *permit = r->permits[partition];
	return permit != NULL && vector_includes(theirs, &permit->history) &&
	       vector_includes(&permit->saved, replicated_vector(r->sh, partition));
}

/* A peer may still have the dropped writes, so this node's next span must not cover them. Epochs
 * are merged once the stable watermark has passed the start of the later one, and that watermark
 * waits for such a peer. So the next epoch begins now, after every watermark so far. */
static void begin_epoch(struct replica *r, unsigned partition)
{
	record_end_epoch(r, partition);
	if (!r->config.is_strong && r->sh->now_ms > replicated_epoch_start_ms(r->sh, partition))
		mut_partition_epoch(r->sh, partition, r->sh->now_ms);
}

void drop_partition(struct replica *r, unsigned partition, const struct vector *theirs)
{
	const struct vector *ours = replicated_vector(r->sh, partition);
	const bool had_writes = ours->count > 0;
	BH_ASSERT(r->sh->tx.is_open);
	audit_cancel(r, partition);
	r->sh->tx.fixed_stamp = tx_stamp(r->sh);
	if (!vector_includes(theirs, ours))
		begin_epoch(r, partition);
	mut_partition_drop(r->sh, partition);
	if (had_writes)
		tracking_flushed(r->sh);
	r->is_reported[partition] = false;
}

void drop_require_verification(const struct replica *r)
{
	_Atomic uint64_t *recoveries = &r->sh->page->gate.recoveries;
	if (r->config.has_gate)
		atomic_store_explicit(recoveries, *recoveries + 1, memory_order_release);
}
