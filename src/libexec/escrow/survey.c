/* The shards work while they are looked at, one after the other. Still what comes out is true of
 * all of them together (tests/model/escrow.pml):
 *
 *   1. of all shards: up to which key it has its operations on the disk; that is what it keeps
 *   2. of each: what lies in its rings behind that, up to the escrow's key
 *   3. then: that it has run none of this; else all begins again
 *
 * A shard that works is soon beyond the escrow's key, and one that stands still runs nothing.
 */
#include "bulkhead/base/atomic.h"
#include "agent.h"

/* Of a worker that lives also what is only prepared counts: it may be committed any moment. */
static bool has_gone_on(struct agent *a, unsigned shard, const struct escrow *e)
{
	const struct log_words *log = &a->shard[shard].page->log;
	uint64_t kept = e->head.kept[shard];
	atomic_thread_fence(memory_order_acquire); /* after all that was read in the rings */
	if (kept == e->head.key || __atomic_load_n(&log->last_key, __ATOMIC_RELAXED) <= kept)
		return false;
	return !stand_in(a, shard) || load_acquire(&log->committed_key) > kept;
}

/* What a home has read here must not be lost when what it made of that is kept. */
static bool is_synced(struct agent *a, unsigned shard)
{
	const struct log_words *log = &a->shard[shard].page->log;
	uint64_t end = stand_in(a, shard) ? load_acquire(&log->committed) : load_acquire(&log->end);
	return load_acquire(&log->synced) >= end;
}

/* Recovery keeps the cut at the escrow's operations, so that has to be on the disks (log/cut.h). */
static bool lacks_released(struct agent *a, unsigned shard)
{
	const struct log_words *log = &a->shard[shard].page->log;
	if (load_acquire(&log->synced) < a->shard[shard].released)
		(void)stand_in(a, shard);
	return load_acquire(&log->synced) < a->shard[shard].released;
}

/* A round is in no request ring, so the escrow cannot stand in for it (crdt/cut.c). */
static bool owes_round(const struct agent *a, unsigned shard)
{
	const struct shardpage *page = a->shard[shard].page;
	for (unsigned s = 0; s < a->order.shards && shardpage_is_in_round(page); s++) {
		if (a->shard[s].page->log.key_base > page->log.key_base)
			return true;
	}
	return false;
}

bool survey_all(struct agent *a, struct escrow *e, unsigned *ret_shard)
{
	bool is_early = false;
	e->head = (struct escrow_head){ .key = e->head.key };
	buf_clear(&e->parts);
	for (unsigned s = 0; s < a->order.shards; s++) {
		uint64_t key = load_acquire(&a->shard[s].page->log.disk_key);
		e->head.kept[s] = key < e->head.key ? key : e->head.key;
		/* Nothing is copied in vain. */
		if (!has_log(a, s) || lacks_released(a, s) || has_gone_on(a, s, e)) {
			*ret_shard = s;
			is_early = true;
		}
	}
	for (unsigned s = 0; s < a->order.shards && !is_early; s++) {
		bool was_read = e->head.kept[s] < e->head.key && rings_copy(a, s, e);
		*ret_shard = s;
		is_early =
			owes_round(a, s) || has_gone_on(a, s, e) || (was_read && !is_synced(a, s));
	}
	return !is_early;
}
