/* Operations over several shards in their logs; the rules are in the header. */
#include "bulkhead/log/parts.h"

#include <errno.h>
#include <sys/param.h>

#include "bulkhead/base/atomic.h"
#include "bulkhead/base/fault.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/log/section.h"
#include "bulkhead/store/tx.h"

static struct log_part *part_at(struct log_words *log, uint64_t number)
{
	return &log->part[number % LOG_PARTS_MAX];
}

/* ---- while the node runs ---- */

enum { READINGS_MAX = 8 };

bool wal_has_room_for_part(const struct log_words *log)
{
	return log->part_tail - log->part_head < LOG_PARTS_MAX;
}

void wal_announce_last_part(struct log_words *log)
{
	for (uint64_t s = log->part_shards; s != 0; s &= s - 1)
		store_release(&log->wanted[__builtin_ctzll(s)], log->part_key);
	store_release(&log->announced_key, log->part_key);
}

/* A place may stand for several parts: they are final in one step, and later than each of them
 * alone would be. Pipelines make many batches, and those that go into one write lose little by
 * that. */
static bool joins_last_place(struct log_words *log, uint64_t key, bool is_batch)
{
	if (!wal_has_room_for_part(log) || (wal_is_in_batch(log) && key == log->part_key))
		return true;
	return is_batch && log->part_head < log->part_tail &&
	       part_at(log, log->part_tail - 1)->begin >= load_acquire(&log->written);
}

/* A batch whose ring was abandoned ends with the next part. */
void wal_add_part(struct shard *sh, uint64_t begin, uint64_t end)
{
	struct log_words *log = &sh->page->log;
	struct log_part *last = part_at(log, log->part_tail - 1);
	const uint64_t key = log->key_base + sh->journal.key, shards = sh->journal.shards;
	const bool was_in_batch = wal_is_in_batch(log);
	const bool shares_place = joins_last_place(log, key, end == UINT64_MAX);
	wal_announce_part(log, log->last_key);
	tx_touch_quiet(sh, &log->part_tail, 4 * sizeof(uint64_t));
	log->part_key = key;
	log->part_shards = shards;
	if (end != UINT64_MAX)
		log->last_key = key;
	if (shares_place || was_in_batch)
		tx_touch_quiet(sh, last, sizeof(*last));
	if (shares_place) {
		*last = (struct log_part){ last->begin, end, last->key, last->shards | shards,
					   key };
		return;
	}
	if (was_in_batch)
		last->end = begin;
	*part_at(log, log->part_tail++) = (struct log_part){ begin, end, key, shards, key };
}

/* Is it on the disks of all others that take part? Where it stands for several, not all of them
 * need be in the last one. */
static bool is_synced_by_all(const struct log_words *log, const struct log_part *part,
			     const struct wal_peers *peers)
{
	uint64_t others = part->shards & ~(1ull << peers->own);
	if (FAULT_BREAKS("log.told"))
		return true;
	for (; others != 0; others &= others - 1) {
		unsigned shard = (unsigned)__builtin_ctzll(others);
		const uint64_t key = MIN(part->last_key, load_acquire(&log->wanted[shard]));
		if (load_acquire(&peers->of(peers->arg, shard)->synced_key) < key)
			return false;
	}
	return true;
}

/* Is everything before it final for all others that take part? */
static bool is_next_for_all(const struct log_part *part, const struct wal_peers *peers)
{
	uint64_t others = part->shards & ~(1ull << peers->own);
	for (; others != 0; others &= others - 1) {
		unsigned shard = (unsigned)__builtin_ctzll(others);
		if (load_acquire(&peers->of(peers->arg, shard)->open_key) < part->last_key)
			return false;
	}
	return true;
}

/* Of the other shards. Each one's only grows, so the sum is the same only if all are. Odd: one is
 * changing. */
static bool read_turns(const struct wal_peers *peers, uint64_t *ret)
{
	uint64_t odd = 0;
	*ret = 0;
	for (unsigned s = 0; s < peers->shards; s++) {
		if (s == peers->own)
			continue;
		uint64_t turns = load_acquire(&peers->of(peers->arg, s)->turns);
		odd |= turns & 1;
		*ret += turns;
	}
	return odd == 0;
}

/* The smallest blocked_key of all shards at one moment, which lies between two equal readings of
 * the others' turns. 0: they change too fast. */
static uint64_t smallest_blocked(uint64_t own_key, const struct wal_peers *peers)
{
	for (unsigned i = 0; i < READINGS_MAX; i++) {
		uint64_t before, after, smallest = own_key;
		bool is_quiet = read_turns(peers, &before);
		for (unsigned s = 0; s < peers->shards; s++) {
			if (s == peers->own)
				continue;
			uint64_t key = load_acquire(&peers->of(peers->arg, s)->blocked_key);
			if (key < smallest)
				smallest = key;
		}
		if (read_turns(peers, &after) && is_quiet && before == after)
			return smallest;
	}
	return 0;
}

/* A predecessor may have died between two of these. */
static void tell_blocked(struct log_words *log, uint64_t key)
{
	uint64_t turns = load_acquire(&log->turns);
	if (load_acquire(&log->blocked_key) == key && (turns & 1) == 0)
		return;
	store_release(&log->turns, turns | 1);
	store_release(&log->blocked_key, key);
	store_release(&log->turns, (turns | 1) + 1);
}

/* Number of the first part from the head on that is not on the disks of all that take part. */
static uint64_t find_blocked(struct log_words *log, uint64_t synced, const struct wal_peers *peers)
{
	uint64_t number = log->part_head;
	while (number < log->part_tail && part_at(log, number)->end <= synced &&
	       is_synced_by_all(log, part_at(log, number), peers))
		number++;
	return number;
}

static uint64_t key_at(struct log_words *log, uint64_t number)
{
	return number < log->part_tail ? part_at(log, number)->key : UINT64_MAX;
}

uint64_t wal_settle(struct shardpage *page, const struct wal_peers *peers, uint64_t limit)
{
	struct log_words *log = &page->log;
	uint64_t synced = load_acquire(&log->synced), told = 0;
	uint64_t old_open = load_acquire(&log->open_key),
		 old_synced = load_acquire(&log->synced_key);
	uint64_t old_blocked = load_acquire(&log->blocked_key);
	uint64_t blocked = find_blocked(log, synced, peers), head = log->part_head;
	tell_blocked(log, key_at(log, blocked));
	uint64_t front = head < blocked ? smallest_blocked(key_at(log, blocked), peers) : 0;
	for (; head < blocked; head++) {
		const struct log_part *part = part_at(log, head);
		if (part->last_key >= front && !is_next_for_all(part, peers))
			break;
		told |= part->shards;
	}
	log->part_head = head;
	uint64_t synced_key = log->key_base + load_acquire(&page->done), stable = synced;
	if (synced_key < log->last_key) /* a round's, which `done` does not count */
		synced_key = log->last_key;
	if (head < log->part_tail && part_at(log, head)->begin < synced)
		stable = part_at(log, head)->begin;
	for (uint64_t i = head; i < log->part_tail; i++) {
		const struct log_part *part = part_at(log, i);
		if (part->end > synced) {
			synced_key = part->key - 1;
			break;
		}
		told |= part->shards;
	}
	uint64_t open_key = key_at(log, head);
	bool has_news = open_key != old_open || synced_key != old_synced ||
			key_at(log, blocked) != old_blocked;
	stable = MIN(stable, limit);
	if (log->is_complete && stable > load_acquire(&log->stable))
		store_release(&log->stable, stable);
	if (load_acquire(&log->released) <
	    load_acquire(&log->stable)) /* as under appendfsync always */
		store_release(&log->released, load_acquire(&log->stable));
	store_release(&log->open_key, open_key);
	store_release(&log->synced_key, synced_key);
	return has_news ? told & ~(1ull << peers->own) : 0;
}

bool wal_is_final(const struct log_words *log, uint64_t position)
{
	return load_acquire(&log->stable) >= position || FAULT_BREAKS("checkpoint.final");
}

/* A place that stands for several is kept with the last of them only. */
void wal_keep(struct log_words *log, uint64_t key)
{
	while (log->part_head < log->part_tail && part_at(log, log->part_head)->last_key <= key)
		log->part_head++;
}

/* Shards that wait for each other must not keep an error alive that none of them has any more. */
static uint32_t find_others_error(struct log_words *log, const struct wal_peers *peers,
				  bool is_overdue)
{
	uint64_t refusing = 0;
	uint32_t error = 0;
	for (unsigned s = 0; s < peers->shards && (is_overdue || log->part_head < log->part_tail);
	     s++) {
		const struct log_words *other = s != peers->own ? peers->of(peers->arg, s) : NULL;
		if (!other || log_words_refusal(other) == 0)
			continue;
		refusing |= 1ull << s;
		if (error == 0)
			error = atomic_load_explicit(&other->error, memory_order_acquire);
	}
	if (is_overdue)
		return error != 0 ? error : ETIME;
	for (uint64_t i = log->part_head; error != 0 && i < log->part_tail; i++) {
		if (part_at(log, i)->shards & refusing)
			return error;
	}
	return 0;
}

/* Not the oldest one alone is watched: each may be final soon after the one before it, and the last
 * ever later. */
void wal_note_others_error(struct log_words *log, const struct wal_peers *peers,
			   struct wal_patience *p, bool others_sync, uint64_t now_ms)
{
	if (key_at(log, log->part_head) > p->key) {
		p->key = load_acquire(&log->disk_key);
		p->since_ms = now_ms;
	}
	if (load_acquire(&log->stable) >= p->lsn || !others_sync) {
		p->lsn = load_acquire(&log->synced);
		p->lsn_since_ms = now_ms;
	}
	bool is_overdue = now_ms - MIN(p->since_ms, p->lsn_since_ms) >= WAL_OVERDUE_MS;
	uint32_t error = find_others_error(log, peers, is_overdue);
	if (error != atomic_load_explicit(&log->others_error, memory_order_relaxed))
		atomic_store_explicit(&log->others_error, error, memory_order_release);
}

/* ---- a start from files ---- */

/* A flag in log_words.found_end. */
#define FOUND_LOSS (1ull << 63)

void wal_tell_end(struct log_words *log, uint64_t end)
{
	store_release(&log->found_end, (end + 1) | (load_acquire(&log->found_end) & FOUND_LOSS));
}

void wal_tell_loss(struct log_words *log)
{
	store_release(&log->found_end, load_acquire(&log->found_end) | FOUND_LOSS);
}

enum wal_judgement wal_judge_others(const struct wal_peers *peers, bool *ret_have_frames)
{
	bool have_frames = false;
	for (unsigned s = 0; s < peers->shards; s++) {
		uint64_t end =
			s != peers->own ? load_acquire(&peers->of(peers->arg, s)->found_end) : 1;
		if (end == 0)
			return WAL_JUDGE_LATER;
		have_frames |= (end & ~FOUND_LOSS) > 1;
	}
	*ret_have_frames = have_frames;
	return WAL_JUDGED;
}

void wal_found_fini(struct wal_found *found)
{
	mem_free(found->part);
	wal_sections_fini(&found->sections);
}

void wal_tell_found(struct log_words *log, const struct wal_found *found)
{
	if (load_acquire(&log->found_key) != 0)
		return;
	uint64_t top = MAX(found->last_key, MAX(found->floor.key, found->complete.key));
	for (size_t i = 0; i < found->sections.count; i++)
		top = MAX(top, found->sections.section[i].point.key);
	log->found_top = top + 1;
	store_release(&log->cut_key, UINT64_MAX);
	store_release(&log->found_key, found->last_key + 1);
}

/* Does another shard that takes part not have it, or, as far as is known, cut it off? */
static bool is_missing(const struct log_part *part, const struct wal_peers *peers)
{
	uint64_t others = part->shards & ~(1ull << peers->own);
	for (; others != 0; others &= others - 1) {
		unsigned shard = (unsigned)__builtin_ctzll(others);
		if (shard >= peers->shards)
			return true;
		const struct log_words *p = peers->of(peers->arg, shard);
		bool lacks = load_acquire(&p->found_key) <= part->key &&
			     !(load_acquire(&p->found_end) & FOUND_LOSS);
		if (lacks || load_acquire(&p->cut_key) < part->key)
			return true;
	}
	return false;
}

/* The key of the first one that is, or of a batch that does not end in this log. */
static uint64_t find_cut(const struct wal_found *found, const struct wal_peers *peers)
{
	for (size_t i = 0; i < found->count && !FAULT_BREAKS("log.kept"); i++) {
		if (found->part[i].key > found->last_key || is_missing(&found->part[i], peers))
			return found->part[i].key;
	}
	return UINT64_MAX;
}

static bool have_looked(const struct wal_peers *peers, uint64_t times)
{
	for (unsigned s = 0; s < peers->shards; s++) {
		if (s != peers->own && load_acquire(&peers->of(peers->arg, s)->looks) < times)
			return false;
	}
	return true;
}

/* Returns a key above all that the logs have; 0: somebody has not looked yet. */
static uint64_t largest_found(const struct log_words *own, const struct wal_peers *peers)
{
	uint64_t largest = own->found_top;
	for (unsigned s = 0; s < peers->shards; s++) {
		if (s == peers->own)
			continue;
		const struct log_words *other = peers->of(peers->arg, s);
		if (load_acquire(&other->found_key) == 0)
			return 0;
		largest = MAX(largest, other->found_top);
	}
	return largest;
}

static const struct log_words *words_of(const struct log_words *own, const struct wal_peers *peers,
					unsigned shard)
{
	return shard == peers->own ? own : peers->of(peers->arg, shard);
}

static bool have_told(const struct log_words *log, const struct wal_peers *peers, uint64_t step)
{
	for (unsigned s = 0; s < peers->shards; s++) {
		if (load_acquire(&words_of(log, peers, s)->verdict.step) < step)
			return false;
	}
	return true;
}

static void tell_reach(struct log_words *log, const struct wal_found *found)
{
	struct log_verdict *v = &log->verdict;
	v->end = v->whole = found->end;
	for (size_t i = found->count;
	     i > 0 && found->part[i - 1].key >= load_acquire(&log->cut_key); i--)
		v->whole = found->part[i - 1].begin;
	v->complete = found->complete;
	store_release(&v->step, 1);
}

static void tell_best(struct log_words *log, const struct wal_found *found,
		      const struct wal_peers *peers)
{
	struct wal_reach reach[BH_SHARDS_MAX];
	for (unsigned s = 0; s < peers->shards; s++) {
		const struct log_words *of = words_of(log, peers, s);
		reach[s] =
			(struct wal_reach){ .end = of->verdict.end,
					    .whole = of->verdict.whole,
					    .cut_key = load_acquire(&of->cut_key),
					    .complete = of->verdict.complete,
					    .is_lost = load_acquire(&of->found_end) & FOUND_LOSS };
	}
	log->verdict.best = wal_point_max(found->floor, wal_cut_find(&found->sections, peers->own,
								     reach, peers->shards));
	store_release(&log->verdict.step, 2);
}

/* Returns true once log->verdict.cut is known. Each step is taken once in a node's life, because a
 * worker's successor may find the log truncated already. */
static bool agree_on_cut(struct log_words *log, const struct wal_found *found,
			 const struct wal_peers *peers)
{
	struct log_verdict *v = &log->verdict;
	if (load_acquire(&v->step) == 0)
		tell_reach(log, found);
	if (load_acquire(&v->step) == 1 && have_told(log, peers, 1))
		tell_best(log, found, peers);
	if (load_acquire(&v->step) == 2 && have_told(log, peers, 2)) {
		for (unsigned s = 0; s < peers->shards; s++)
			v->cut = wal_point_max(v->cut, words_of(log, peers, s)->verdict.best);
		store_release(&v->step, 3);
	}
	return load_acquire(&v->step) == 3;
}

/* Of all cuts the one with the smallest key follows from what the logs have, and is found by the
 * first look; each other one from that and from cuts with smaller keys. So when all have looked as
 * often as there are shards, all are found. */
enum wal_judgement wal_judge(struct log_words *log, const struct wal_found *found,
			     const struct wal_peers *peers, uint64_t *ret_limit)
{
	uint64_t base = largest_found(log, peers), looks;
	if (base == 0)
		return WAL_JUDGE_LATER;
	if (log->key_base == 0) {
		store_release(&log->point_key, base); /* all new points are above the old ones */
		log->key_base = base;
	}
	while ((looks = load_acquire(&log->looks)) < peers->shards) {
		if (!have_looked(peers, looks))
			return WAL_JUDGE_LATER;
		store_release(&log->cut_key, find_cut(found, peers));
		store_release(&log->looks, looks + 1);
	}
	if (!agree_on_cut(log, found, peers))
		return WAL_JUDGE_LATER;
	const uint64_t limit =
		wal_cut_position(&found->sections, log->verdict.whole, log->verdict.cut);
	*ret_limit = limit < found->end ? limit : UINT64_MAX;
	return WAL_JUDGED;
}

bool wal_has_void_needs(const struct wal_found *found, uint64_t limit,
			const struct wal_peers *peers)
{
	const struct wal_sections *s = &found->sections;
	for (size_t i = 0, at = 0; i < s->count && s->section[i].begin < limit; i++) {
		for (; at < s->section[i].needs_end; at++) {
			const unsigned shard = (unsigned)(s->need[at] >> WAL_NEED_SHIFT);
			if (shard < peers->shards && shard != peers->own &&
			    (s->need[at] & WAL_NEED_LSN_MAX) >
				    load_acquire(&peers->of(peers->arg, shard)->released))
				return true;
		}
	}
	return false;
}

/* The words that workers would tell each other, in this process' own memory. */
static const struct log_words *own_words(void *arg, unsigned shard)
{
	const struct log_words *words = arg;
	return &words[shard];
}

void wal_judge_all(const struct wal_found *found, unsigned n, uint64_t *ret_limit)
{
	struct log_words *words = mem_calloc(n, sizeof(*words));
	bool is_done = false;
	for (unsigned i = 0; i < n; i++)
		wal_tell_found(&words[i], &found[i]);
	while (!is_done) {
		is_done = true;
		for (unsigned i = 0; i < n; i++) {
			const struct wal_peers peers = { i, n, own_words, words };
			is_done &= wal_judge(&words[i], &found[i], &peers, &ret_limit[i]) ==
				   WAL_JUDGED;
		}
	}
	mem_free(words);
}

bool wal_reach_stage(struct log_words *log, enum wal_stage stage, const struct wal_peers *peers)
{
	if (load_acquire(&log->stage) < stage)
		store_release(&log->stage, stage);
	for (unsigned s = 0; s < peers->shards; s++) {
		if (s != peers->own && load_acquire(&peers->of(peers->arg, s)->stage) < stage)
			return false;
	}
	return true;
}
