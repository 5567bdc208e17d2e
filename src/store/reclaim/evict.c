/* Making room by the policy. Worker only, between requests; a transaction for each key. What is
 * over which limit: store/memory.h.
 *
 * LRU, LFU and TTL are approximated as in Redis: some keys are sampled, the best candidates ever
 * seen are kept in a small pool, and the best of the pool goes. The pool holds bare pointers. A
 * candidate counts only if its pointer is still in the table under its hash, and if it has not been
 * used since. */
#include "keyspace/keyspace-local.h"

#include "bulkhead/base/clock.h"
#include "bulkhead/store/memory.h"
#include "bulkhead/store/mutate.h"
#include "bulkhead/store/tx.h"
#include "bulkhead/store/upkeep.h"

enum {
	SAMPLES_MAX = 64,     /* of the setting maxmemory-samples */
	SAMPLE_ROUNDS = 16,   /* samples without a usable candidate before giving up */
	SAMPLE_SKIP_MAX = 24, /* about the longest bucket chain */
	RANK_TOLERANCE = 4,   /* idle times or TTLs within 1/n of each other count as equal */
};

static bool is_volatile(const struct shard *sh)
{
	return sh->policy >= EVICT_VOLATILE_LRU;
}

static enum keyspace_table table_of(const struct shard *sh)
{
	return is_volatile(sh) ? KEYSPACE_EXPIRES : KEYSPACE_KEYS;
}

bool evict_is_random(const struct shard *sh)
{
	return sh->policy == EVICT_ALLKEYS_RANDOM || sh->policy == EVICT_VOLATILE_RANDOM;
}

static uint64_t candidates(const struct shard *sh, unsigned db)
{
	return keyspace_count_unfenced(sh, db, table_of(sh));
}

uint64_t evict_candidate_count(const struct shard *sh)
{
	if (sh->policy == EVICT_NONE)
		return 0;
	uint64_t total = 0;
	for (unsigned db = 0, end = shardpage_dbs(sh->page); db < end; db++)
		total += candidates(sh, db);
	return total;
}

static void evict_key(struct shard *sh, unsigned db, struct entry *e)
{
	struct key k;
	uint32_t len;
	const uint8_t *ptr = entry_key(e, &len);
	sh->page->stats.evicted_keys++; /* first: who misses the key finds it counted */
	tx_begin(sh);
	key_init(&k, ptr, len);
	mut_key_remove(sh, db, &k, e, REMOVE_EVICTED);
	tx_commit(sh);
}

static bool evict_random(struct shard *sh)
{
	uint64_t total = evict_candidate_count(sh);
	if (total == 0)
		return false;
	uint64_t n = shard_random(sh) % total;
	unsigned db = 0;
	while (n >= candidates(sh, db))
		n -= candidates(sh, db++);
	unsigned partition;
	struct keyspace *ks =
		keyspace_pick_unfenced(sh, db, table_of(sh), shard_random(sh), &partition);
	evict_key(sh, db, dict_random(keyspace_dict(ks, table_of(sh)), shard_random(sh)));
	return true;
}

/* --- the pool ------------------------------------------------------------------------------- */

static uint64_t rank_of(const struct shard *sh, const struct entry *e)
{
	if (evict_policy_is_lfu(sh->policy))
		return entry_lfu(sh, e);
	if (sh->policy == EVICT_VOLATILE_TTL)
		return entry_expire(e);
	uint64_t second_ms = sh->now_ms - sh->now_ms % 1000, idle_ms = entry_idle_ms(sh, e);
	return second_ms > idle_ms ? second_ms - idle_ms : 0;
}

static uint64_t score_of(const struct shard *sh, const struct entry *e)
{
	return UINT64_MAX - rank_of(sh, e);
}

static void pool_remove(struct shard *sh, unsigned i)
{
	struct evict_candidate *pool = sh->evict_pool;
	sh->evict_pool_len--;
	memmove(&pool[i], &pool[i + 1], (sh->evict_pool_len - i) * sizeof(*pool));
}

/* Keeps the candidate, in the order of the scores, if it is better than the worst of a full
 * pool. */
static void pool_offer(struct shard *sh, const struct evict_candidate *c)
{
	struct evict_candidate *pool = sh->evict_pool;
	unsigned at = 0;
	for (unsigned i = 0; i < sh->evict_pool_len; i++)
		if (pool[i].entry == c->entry) {
			pool_remove(sh, i);
			break;
		}
	if (sh->evict_pool_len == SHARD_EVICT_POOL) {
		if (c->score <= pool[0].score)
			return;
		pool_remove(sh, 0);
	}
	while (at < sh->evict_pool_len && pool[at].score < c->score)
		at++;
	memmove(&pool[at + 1], &pool[at], (sh->evict_pool_len - at) * sizeof(*pool));
	pool[at] = *c;
	sh->evict_pool_len++;
}

static void pool_fill(struct shard *sh, unsigned db)
{
	void *items[SAMPLE_SKIP_MAX + SAMPLES_MAX];
	unsigned samples = sh->maxmemory_samples;
	struct evict_candidate c = { .db = (uint16_t)db };
	unsigned partition;
	struct keyspace *ks =
		keyspace_pick_unfenced(sh, db, table_of(sh), shard_random(sh), &partition);
	if (ks == NULL)
		return;
	if (samples == 0 || samples > SAMPLES_MAX)
		samples = samples == 0 ? 1 : SAMPLES_MAX;
	c.partition = (uint8_t)partition;
	/* dict_sample() starts at a bucket's first slot; the last slots need a chance too. */
	size_t skip = shard_random(sh) % SAMPLE_SKIP_MAX;
	size_t n = dict_sample(keyspace_dict(ks, table_of(sh)), shard_random(sh), items,
			       skip + samples);
	for (size_t i = n > samples ? n - samples : 0; i < n; i++) {
		c.entry = items[i];
		c.hash = entry_dict_type.hash(c.entry);
		c.score = score_of(sh, c.entry);
		pool_offer(sh, &c);
	}
}

/* The best candidate that still is one, left last in the pool; NULL: the pool is empty now. */
static const struct evict_candidate *pool_best(struct shard *sh)
{
	for (; sh->evict_pool_len > 0; sh->evict_pool_len--) {
		const struct evict_candidate *c = &sh->evict_pool[sh->evict_pool_len - 1];
		struct keyspace *ks = keyspace_at(sh, c->db, c->partition);
		if (ks != NULL && !shard_is_fenced(sh, c->partition) &&
		    dict_holds(keyspace_dict(ks, table_of(sh)), c->hash, c->entry) &&
		    score_of(sh, c->entry) >= c->score)
			return c;
	}
	return NULL;
}

static const struct evict_candidate *sample_best(struct shard *sh)
{
	const struct evict_candidate *best = NULL;
	if (sh->evict_pool_policy != sh->policy)
		sh->evict_pool_len = 0;
	sh->evict_pool_policy = sh->policy;
	for (unsigned i = 0; i < SAMPLE_ROUNDS && best == NULL; i++) {
		for (unsigned db = 0, end = shardpage_dbs(sh->page); db < end; db++)
			if (candidates(sh, db) != 0)
				pool_fill(sh, db);
		best = pool_best(sh);
	}
	return best;
}

uint64_t evict_rank(struct shard *sh)
{
	if (evict_is_random(sh) || evict_candidate_count(sh) == 0)
		return 0;
	const struct evict_candidate *best = sample_best(sh);
	return best != NULL ? rank_of(sh, best->entry) : 0;
}

bool evict_rank_is_close(const struct shard *sh, uint64_t rank, uint64_t best)
{
	if (rank <= best)
		return true;
	uint64_t distance_ms = best > sh->now_ms ? best - sh->now_ms : sh->now_ms - best;
	return !evict_policy_is_lfu(sh->policy) && rank - best <= distance_ms / RANK_TOLERANCE;
}

bool evict_one(struct shard *sh)
{
	if (sh->policy == EVICT_NONE)
		return false;
	if (evict_is_random(sh))
		return evict_random(sh);
	const struct evict_candidate *best = pool_best(sh);
	if (best == NULL)
		return false;
	sh->evict_pool_len--;
	evict_key(sh, best->db, (struct entry *)best->entry);
	return true;
}

enum evict_result evict_to_limit(struct shard *sh, uint64_t budget_us)
{
	uint64_t deadline = 0;
	while (memory_is_over(sh)) {
		uint64_t now = clock_mono_ns();
		if (deadline == 0)
			deadline = now + budget_us * 1000;
		else if (now >= deadline)
			break;
		/* What was flushed goes first: nobody misses it. */
		if (lazyfree_step(sh, (deadline - now) / 1000) || !memory_is_over(sh))
			continue;
		(void)evict_rank(sh);
		if (!evict_one(sh))
			return EVICT_FAILED;
	}
	return EVICT_OK;
}
