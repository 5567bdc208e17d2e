/* Sections of a running shard's log; see the header. */
#include "bulkhead/log/section.h"

#include <string.h>
#include <sys/param.h>

#include "bulkhead/base/atomic.h"
#include "bulkhead/base/fault.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/log/frame.h"
#include "bulkhead/store/replicated.h"

/* ---- needs that are not met yet ---- */

static struct wal_wait *last_wait(struct wal_sectioner *s, uint64_t lsn)
{
	const uint64_t count = s->wait_tail - s->wait_head;
	if (count == 0 || (s->is_sealed && count < WAL_WAITS_MAX)) {
		struct wal_wait *fresh = &s->wait[s->wait_tail++ % WAL_WAITS_MAX];
		memset(fresh->of, 0, s->peers->shards * sizeof(fresh->of[0]));
		fresh->begin = lsn;
		s->is_sealed = false;
	}
	struct wal_wait *last = &s->wait[(s->wait_tail - 1) % WAL_WAITS_MAX];
	last->begin = MIN(last->begin, lsn); /* a damaged log may have been shortened */
	return last;
}

/* The key is read after `released`, so it covers that. */
static void await(struct wal_sectioner *s, uint64_t lsn, unsigned shard,
		  const struct log_words *other, uint64_t released)
{
	last_wait(s, lsn)->of[shard] =
		(struct wal_awaited){ released, load_acquire(&other->released_key) };
}

void wal_sectioner_init(struct wal_sectioner *s, const struct log_words *log,
			const struct wal_peers *peers)
{
	*s = (struct wal_sectioner){ .peers = peers->shards > 1 ? peers : NULL };
	for (unsigned i = 0; i < peers->shards; i++) {
		if (i == peers->own)
			continue;
		const struct log_words *other = peers->of(peers->arg, i);
		await(s, load_acquire(&log->stable), i, other, load_acquire(&other->released));
	}
	s->is_sealed = true;
}

/* The other shard's `stable` cannot serve alone: that may in turn wait for this shard, and a busy
 * or dead worker does not advance it. A log that was shortened or has ended will never catch up. */
static bool is_met(struct wal_awaited need, const struct log_words *other, uint64_t escrow_key)
{
	if (need.lsn <= load_acquire(&other->stable) || atomic_load(&other->number) == 0)
		return true;
	if (load_acquire(&other->synced) < MIN(need.lsn, load_acquire(&other->committed)))
		return false;
	return need.key <= escrow_key || (need.key <= load_acquire(&other->synced_key) &&
					  need.key < load_acquire(&other->open_key));
}

uint64_t wal_needs_met(struct wal_sectioner *s, uint64_t escrow_key)
{
	const struct wal_peers *peers = s->peers;
	for (; s->wait_head < s->wait_tail && !FAULT_BREAKS("cut.final"); s->wait_head++) {
		const struct wal_wait *w = &s->wait[s->wait_head % WAL_WAITS_MAX];
		for (unsigned i = 0; i < peers->shards; i++) {
			if (w->of[i].lsn != 0 &&
			    !is_met(w->of[i], peers->of(peers->arg, i), escrow_key))
				return w->begin;
		}
	}
	return UINT64_MAX;
}

/* ---- beginning a section ---- */

static struct log_point next_point(const struct log_words *log, const struct wal_peers *peers)
{
	struct log_point point = { load_acquire(&log->point_key), load_acquire(&log->point_count) };
	for (unsigned i = 0; i < peers->shards; i++) {
		if (i == peers->own)
			continue;
		const struct log_words *other = peers->of(peers->arg, i);
		const uint64_t key = load_acquire(&other->point_key),
			       count = load_acquire(&other->point_count);
		point = (struct log_point){ MAX(point.key, key), MAX(point.count, count) };
	}
	point.count++;
	return point;
}

/* A request that is given a point no larger than this one has not seen these stores. The fence then
 * makes the needs, which are read next, include all that was acknowledged before it arrived. An
 * operation that recovery completes has a key of the past. */
static void publish_point(struct log_words *log, struct log_point point)
{
	if (point.count != 0)
		atomic_store_explicit(&log->point_count, point.count, memory_order_relaxed);
	else if (point.key > load_acquire(&log->point_key))
		atomic_store_explicit(&log->point_key, point.key, memory_order_relaxed);
	atomic_thread_fence(memory_order_seq_cst);
}

/* Returns how many needs differ from those in force, and so have been stored. */
static unsigned read_needs(struct wal_sectioner *s, uint64_t lsn, uint64_t *ret)
{
	const struct wal_peers *peers = s->peers;
	const bool are_unknown = s->inside == 0 || lsn < s->inside;
	unsigned count = 0;
	for (unsigned i = 0; i < peers->shards; i++) {
		if (i == peers->own)
			continue;
		const struct log_words *other = peers->of(peers->arg, i);
		const uint64_t released = load_acquire(&other->released);
		if (released == s->logged[i] && !are_unknown)
			continue;
		BH_ASSERT(released <= WAL_NEED_LSN_MAX);
		s->logged[i] = released;
		ret[count++] = (uint64_t)i << WAL_NEED_SHIFT | released;
		await(s, lsn, i, other, released);
	}
	return count;
}

uint32_t wal_section_begin(struct wal_sectioner *s, struct shard *sh, uint64_t lsn)
{
	struct log_words *log = &sh->page->log;
	struct journal *j = &sh->journal;
	const uint64_t key = log->key_base + j->key;
	uint64_t needs[BH_SHARDS_MAX];
	struct wal_opening opening = { .needs = needs };
	if (s->peers == NULL)
		return 0;
	if (wal_is_in_batch(log) && (j->shards == 0 || key == log->part_key)) {
		/* Other rings' requests within a batch arrived before its publication. */
		s->is_current = false;
		if (!s->is_forced)
			return 0;
		opening.point.key = log->part_key;
		opening.batch_shards = log->part_shards;
	} else if (j->shards != 0) {
		opening.point.key = key;
		opening.batch_shards = s->begins_batch ? j->shards : 0;
	} else {
		opening.point = next_point(log, s->peers);
	}
	publish_point(log, opening.point);
	opening.need_count = read_needs(s, lsn, needs);
	wal_frame_add_opening(&j->frame, &opening);
	if (sh->recording.recorder != NULL)
		sh->recording.recorder->section_begun(sh, opening.point);
	s->is_current = opening.point.count != 0;
	s->inside = lsn + 1;
	return WAL_FRAME_HAS_POINT;
}
