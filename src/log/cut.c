/* Consistent cuts; the definition is in the header. */
#include "bulkhead/log/cut.h"

#include <string.h>
#include <sys/param.h>

#include "bulkhead/base/atomic.h"
#include "bulkhead/base/fault.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/log/mirror.h"

void wal_sections_add(struct wal_sections *s, uint64_t begin, struct log_point point,
		      const void *needs, size_t need_count)
{
	BH_ASSERT(s->count == 0 || s->section[s->count - 1].begin < begin);
	if (s->count == s->cap) {
		s->cap += s->cap / 2 + 64;
		s->section = mem_realloc(s->section, s->cap * sizeof(*s->section));
	}
	if (need_count > s->need_cap - s->need_count) {
		s->need_cap += s->need_cap / 2 + need_count;
		s->need = mem_realloc(s->need, s->need_cap * sizeof(*s->need));
	}
	if (need_count > 0)
		memcpy(s->need + s->need_count, needs, need_count * sizeof(*s->need));
	s->need_count += need_count;
	s->section[s->count++] = (struct wal_section){ begin, point, s->need_count };
}

void wal_sections_fini(struct wal_sections *s)
{
	mem_free(s->section);
	mem_free(s->need);
	*s = (struct wal_sections){ 0 };
}

uint64_t wal_cut_position(const struct wal_sections *s, uint64_t end, struct log_point point)
{
	for (size_t i = s->count; i-- > 0;) {
		if (s->section[i].begin >= end)
			continue;
		if (!wal_point_is_below(point, s->section[i].point))
			break;
		end = s->section[i].begin;
	}
	return end;
}

/* ---- while the node runs ---- */

/* The order of the three passes matters. A write at or below the point arrived before the first
 * pass ended, so what precedes it is within the ends of the second. An operation within those ends
 * has been announced in `wanted`, which the third pass reads. */
void wal_cut_take(const struct wal_peers *peers, const uint64_t *has_key, struct wal_live_cut *ret)
{
	const unsigned n = peers->shards;
	const struct log_words *log[BH_SHARDS_MAX];
	uint64_t has[BH_SHARDS_MAX];
	struct log_point point = { 0 };
	BH_ASSERT(n > 0 && n <= BH_SHARDS_MAX);
	for (unsigned s = 0; s < n; s++) {
		log[s] = peers->of(peers->arg, s);
		const uint64_t key = load_acquire(&log[s]->point_key),
			       count = load_acquire(&log[s]->point_count);
		point = (struct log_point){ MAX(point.key, key), MAX(point.count, count) };
	}
	for (unsigned s = 0; s < n; s++) {
		has[s] = has_key != NULL ? has_key[s] : load_acquire(&log[s]->committed_key);
		ret->end[s] = load_acquire(&log[s]->committed);
	}
	ret->begun_key = point.key;
	ret->lagging = 0;
	for (unsigned from = 0; from < n; from++) {
		for (unsigned s = 0; s < n; s++) {
			if (load_acquire(&log[from]->wanted[s]) <= has[s] ||
			    FAULT_BREAKS("cut.lagging"))
				continue;
			ret->lagging |= 1ull << s;
			point.key = MIN(point.key, has[s]);
		}
	}
	ret->point = point;
}

void wal_cut_take_kept(const struct wal_peers *peers, uint64_t escrow_key, struct wal_live_cut *ret)
{
	uint64_t has_key[BH_SHARDS_MAX];
	for (unsigned s = 0; s < peers->shards; s++) {
		const uint64_t kept = wal_kept_key(peers->of(peers->arg, s));
		has_key[s] = MAX(kept, escrow_key);
	}
	wal_cut_take(peers, has_key, ret);
}

/* ---- from files ---- */

/* A need may reach beyond the point, because it is read later. That surplus may be truncated, by
 * this recovery or by an earlier one that was interrupted. Behind an incomplete operation, a log
 * has only points at or above that operation's. */
static bool is_met(uint64_t lsn, struct log_point point, const struct wal_reach *by)
{
	if (lsn <= by->whole || by->is_lost || FAULT_BREAKS("cut.needs"))
		return true;
	return point.key < by->cut_key &&
	       (lsn <= by->end || !wal_point_is_below(by->complete, point));
}

static bool are_met(const uint64_t *lsn, struct log_point point, const struct wal_reach *reach,
		    unsigned shards)
{
	for (unsigned s = 0; s < shards; s++) {
		if (!is_met(lsn[s], point, &reach[s]))
			return false;
	}
	return true;
}

struct log_point wal_cut_find(const struct wal_sections *s, unsigned own,
			      const struct wal_reach *reach, unsigned shards)
{
	uint64_t lsn[BH_SHARDS_MAX] = { 0 };
	struct log_point best = { 0 };
	BH_ASSERT(own < shards && shards <= BH_SHARDS_MAX);
	for (unsigned i = 0; i < shards; i++)
		BH_ASSERT(reach[i].whole <= reach[i].end);
	for (size_t i = 0, at = 0; i < s->count && s->section[i].begin < reach[own].whole; i++) {
		for (; at < s->section[i].needs_end; at++)
			lsn[(s->need[at] >> WAL_NEED_SHIFT) % BH_SHARDS_MAX] =
				s->need[at] & WAL_NEED_LSN_MAX;
		if (are_met(lsn, s->section[i].point, reach, shards))
			best = wal_point_max(best, s->section[i].point);
	}
	return best;
}
