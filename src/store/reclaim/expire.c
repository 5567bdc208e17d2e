/* Removing expired keys that nobody asks for. Worker only, between requests.
 *
 * Each database has a cursor that goes round its expiry index, a bucket at a time. Keys lie there
 * by hash, so any stretch of the index is a fair sample of it. A call looks at a stretch of each
 * database and goes on as long as more than a small share of it had expired: memory held by dead
 * keys stays below that share of the expiring ones, at a cost that follows the number of keys that
 * really expire. */
#include "keyspace/entry-local.h"
#include "reclaim/expire-local.h"

#include "bulkhead/base/clock.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/store/mutate.h"
#include "bulkhead/store/tx.h"
#include "bulkhead/store/upkeep.h"

enum {
	EFFORT_MAX = 10,
	BUCKETS_PER_LOOK = 16,  /* between two looks at the clock, at most */
	SAMPLE_ENTRIES = 400,   /* of a stretch, at effort 1 */
	STALE_PERCENT_MAX = 10, /* of a stretch, at effort 1: more make the sweep go on */
	STALE_LOOKS = 20,       /* that the moving average of the expired share spans */
	AVG_TTL_KEYS = 10000,   /* that the moving average spans, at most */
	SKIP_STEPS_MAX = 32768, /* entries and buckets that expire_skip() visits */
};

enum expire_sweep { SWEEP_DONE, SWEEP_TIMEOUT_CALM, SWEEP_TIMEOUT_STALE };

static bool remove_keys(struct shard *sh, unsigned db, const struct expire_look *look,
			uint64_t deadline_ns)
{
	(void)deadline_ns; /* a look is few keys, and big values are freed later */
	sh->page->stats.expired_keys += look->due_len; /* first, as in evict_key() */
	tx_begin(sh);
	for (unsigned i = 0; i < look->due_len; i++) {
		struct key k;
		uint32_t len;
		const uint8_t *ptr = entry_key(look->due[i], &len);
		key_init(&k, ptr, len);
		mut_key_remove(sh, db, &k, look->due[i], REMOVE_EXPIRED);
	}
	tx_commit(sh);
	return true;
}

static const struct expiring expiring_keys = { KEYSPACE_EXPIRES, entry_is_expired, remove_keys };

static void look_at(void *item, void *arg)
{
	struct expire_look *look = arg;
	look->seen++;
	if (!look->what->is_due(item, look->now_ms)) {
		if (look->what == &expiring_keys) {
			look->ttl_sum_ms += (double)(entry_expire(item) - look->now_ms);
			look->ttl_count++;
		}
		return;
	}
	if (look->due_len < EXPIRE_LOOK_MAX)
		look->due[look->due_len++] = item;
	else
		look->is_full = true;
}

/* Looks at some buckets from the cursor on and removes what is due. The cursor moves on when all of
 * it is done. True if the end of the index was passed. */
static bool look_and_remove(struct shard *sh, unsigned db, uint64_t *cursor,
			    struct expire_look *look, uint64_t deadline_ns)
{
	uint64_t next = *cursor, before = *cursor;
	for (unsigned i = 0; i < BUCKETS_PER_LOOK && !look->is_full; i++) {
		next = keyspace_sweep(sh, db, look->what->table, *cursor, look_at, look);
		if (!look->is_full)
			*cursor = next;
		if (next == 0)
			break;
	}
	if (look->due_len > 0 && !look->what->remove(sh, db, look, deadline_ns)) {
		*cursor = before;
		return false;
	}
	return next == 0 && !look->is_full;
}

/* Folds the keys of a look into the moving average that INFO reports. */
static void update_avg_ttl(struct shard *sh, unsigned db, const struct expire_look *look)
{
	uint64_t *avg = &sh->page->avg_ttl_ms[db], keys = sh->page->expires[db];
	uint64_t span = keys < AVG_TTL_KEYS ? keys : AVG_TTL_KEYS;
	if (look->ttl_count == 0 || look->now_ms != sh->now_ms) /* import-mode stops the clock */
		return;
	double weight = *avg == 0 || look->ttl_count >= span ? 1 : look->ttl_count / (double)span;
	*avg = (uint64_t)((double)*avg * (1 - weight) +
			  look->ttl_sum_ms / look->ttl_count * weight);
}

static void update_stale_share(struct shard *sh, const struct expire_look *look)
{
	uint64_t *ppm = &sh->page->stats.expired_stale_ppm;
	if (look->what == &expiring_keys && look->seen != 0)
		*ppm = (*ppm * (STALE_LOOKS - 1) + 1000000ULL * look->due_len / look->seen) /
		       STALE_LOOKS;
}

/* One database, at most once round. */
static enum expire_sweep sweep_db(struct shard *sh, const struct expiring *what, unsigned db,
				  uint64_t *cursor, unsigned effort, uint64_t deadline_ns)
{
	const uint64_t sample = (uint64_t)SAMPLE_ENTRIES * effort;
	const uint64_t stale_percent = STALE_PERCENT_MAX - (effort - 1);
	const uint64_t start = *cursor;
	uint64_t seen = 0, due = 0;
	unsigned ends = 0;
	for (;;) {
		struct expire_look look = { .what = what, .now_ms = shard_reclaim_ms(sh) };
		ends += look_and_remove(sh, db, cursor, &look, deadline_ns);
		update_avg_ttl(sh, db, &look);
		update_stale_share(sh, &look);
		seen += look.seen;
		due += look.due_len;
		bool is_stale = due * 100 > seen * stale_percent;
		if (ends > 1 || (ends == 1 && *cursor >= start))
			return SWEEP_DONE;
		if (clock_mono_ns() >= deadline_ns)
			return is_stale ? SWEEP_TIMEOUT_STALE : SWEEP_TIMEOUT_CALM;
		if (seen < sample)
			continue;
		if (!is_stale)
			return SWEEP_DONE;
		seen = due = 0;
	}
}

/* All databases that have something in the index, from *first on. */
static bool sweep_dbs(struct shard *sh, const struct expiring *what, unsigned *first,
		      uint64_t cursors[BH_DBS], unsigned effort, uint64_t budget_us)
{
	const uint64_t *counts =
		what->table == KEYSPACE_EXPIRES ? sh->page->expires : sh->page->subexpires;
	bool is_behind = false;
	uint64_t begin = 0;
	const unsigned dbs = shardpage_dbs(sh->page);
	for (unsigned i = 0; i < dbs; i++) {
		unsigned db = (*first + i) % dbs;
		if (counts[db] == 0)
			continue;
		if (begin == 0)
			begin = clock_mono_ns();
		enum expire_sweep s =
			sweep_db(sh, what, db, &cursors[db], effort, begin + budget_us * 1000);
		if (s == SWEEP_DONE)
			continue;
		/* Out of time: the next call begins with the database after this one. */
		is_behind = s == SWEEP_TIMEOUT_STALE;
		*first = (db + 1) % dbs;
		sh->page->stats.expired_time_cap_reached++;
		break;
	}
	if (begin != 0)
		sh->page->stats.expire_cycle_cpu_us += (clock_mono_ns() - begin) / 1000;
	return is_behind;
}

bool expire_cycle(struct shard *sh, unsigned effort, uint64_t budget_us)
{
	BH_ASSERT(effort >= 1 && effort <= EFFORT_MAX);
	if (sh->expire_is_off)
		return false;
	uint64_t expiring = 0;
	for (unsigned db = 0; db < shardpage_dbs(sh->page); db++) {
		expiring += sh->page->expires[db];
		if (sh->page->expires[db] == 0)
			sh->page->avg_ttl_ms[db] = 0;
	}
	if (expiring == 0)
		sh->page->stats.expired_stale_ppm = 0;
	/* Fields get half of the time, so that neither starves. */
	bool is_behind = sweep_dbs(sh, &expiring_fields, &sh->subexpire_db, sh->subexpire_cursor,
				   effort, budget_us / 2);
	return sweep_dbs(sh, &expiring_keys, &sh->expire_db, sh->expire_cursor, effort,
			 is_behind ? budget_us / 2 : budget_us) ||
	       is_behind;
}

struct skip {
	uint64_t entries, until_ms; /* of each index */
	uint64_t steps;
};

static bool skip_db(const struct shard *sh, const struct expiring *what, unsigned db,
		    uint64_t *cursor, struct skip *skip)
{
	struct expire_look look = { .what = what, .now_ms = skip->until_ms };
	uint64_t next = *cursor;
	unsigned ends = 0;
	while (look.seen < skip->entries && (ends == 0 || (ends == 1 && next < *cursor))) {
		next = keyspace_sweep(sh, db, what->table, next, look_at, &look);
		ends += next == 0;
		if (look.due_len > 0 || ++skip->steps + look.seen > SKIP_STEPS_MAX)
			return false;
	}
	skip->steps += look.seen;
	*cursor = next;
	return true;
}

bool expire_skip(struct shard *sh, unsigned effort, unsigned cycles, uint64_t until_ms)
{
	struct skip skip = { .entries = (uint64_t)SAMPLE_ENTRIES * effort * cycles,
			     .until_ms = until_ms };
	for (unsigned db = 0; db < shardpage_dbs(sh->page) && !sh->expire_is_off; db++) {
		if (sh->page->expires[db] != 0 &&
		    !skip_db(sh, &expiring_keys, db, &sh->expire_cursor[db], &skip))
			return false;
		if (sh->page->subexpires[db] != 0 &&
		    !skip_db(sh, &expiring_fields, db, &sh->subexpire_cursor[db], &skip))
			return false;
	}
	return true;
}
