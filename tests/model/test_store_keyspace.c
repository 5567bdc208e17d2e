/* The keyspace against a naive oracle, a plain array of values per (database, name).
 *
 * Random transactions of mutators are committed, rolled back, or die with their worker; between
 * them time passes, keys expire and are evicted, flushed tables are taken apart, and a scan goes
 * on. After each transaction the keys it used are compared, now and then everything, with
 * keyspace_verify(). All effects of committed transactions are applied to a second shard, whose
 * digest must stay the same.
 *
 * SEED and ROUNDS come from the environment; failures print the seed. */
#include "../unit/test_keyspace.h"
#include "bulkhead/base/num.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/store/effect.h"
#include "bulkhead/store/upkeep.h"

enum {
	NAMES = 400,
	DBS = 3,
	OPS_PER_TX = 8,
	JOURNAL_MAX = 4 * NAMES * DBS * OPS_PER_TX,
	EFFECTS_MAX = 40000,
	CHECK_EVERY = 200,
	VALUE_MAX = 200000,
};

#ifdef BH_UNDO_CHECK
enum { ROUNDS_DEFAULT = 1500 }; /* each transaction compares all of the arena */
#else
enum { ROUNDS_DEFAULT = 10000 };
#endif

static struct store store, replica;
static struct rng rng;
static uint64_t seed;

#define CHECK(expr) ck_assert_msg((expr), "seed %" PRIu64 ": %s", seed, #expr)

/* --- the oracle ----------------------------------------------------------------------------- */

struct slot {
	uint8_t *value; /* NULL: no such key */
	uint64_t len, expire_ms;
};

static struct slot oracle[DBS][NAMES];
static struct {
	struct slot *slot, before;
} journal[JOURNAL_MAX];
static unsigned journal_len;

/* Every change of the oracle goes through here; the slot takes the value over. */
static void oracle_store(struct slot *slot, struct slot value)
{
	BH_ASSERT(journal_len < JOURNAL_MAX);
	journal[journal_len].slot = slot;
	journal[journal_len++].before = *slot;
	*slot = value;
}

static void oracle_put(struct slot *slot, const void *value, uint64_t len, uint64_t expire_ms)
{
	uint8_t *copy = mem_alloc(len);
	memcpy(copy, value, len);
	oracle_store(slot, (struct slot){ copy, len, expire_ms });
}

static void oracle_commit(void)
{
	for (unsigned i = 0; i < journal_len; i++)
		mem_free(journal[i].before.value);
	journal_len = 0;
}

static void oracle_rollback(void)
{
	while (journal_len > 0) {
		struct slot *slot = journal[--journal_len].slot;
		mem_free(slot->value);
		*slot = journal[journal_len].before;
	}
}

static void oracle_remove(struct slot *slot)
{
	if (slot->value != NULL)
		oracle_store(slot, (struct slot){ 0 });
}

static const char *name_of(unsigned n)
{
	static char name[40];
	static const char *const starts[] = { "key:", "{tag}", "a much longer name: ", "" };
	snprintf(name, sizeof(name), "%s%u", starts[n % 4], n);
	return name;
}

static unsigned number_of(const uint8_t *key, uint32_t len)
{
	unsigned n = 0, factor = 1;
	while (len > 0 && key[len - 1] >= '0' && key[len - 1] <= '9') {
		n += factor * (unsigned)(key[--len] - '0');
		factor *= 10;
	}
	return n;
}

/* --- effects: recorded here, applied to the replica ----------------------------------------- */

static struct effect effects[EFFECTS_MAX];
static unsigned effects_len;

static void record(struct effect_sink *sink, const struct effect *e)
{
	(void)sink;
	BH_ASSERT(effects_len < EFFECTS_MAX);
	struct effect *copy = &effects[effects_len++];
	*copy = *e;
	copy->key = e->key != NULL ? mem_memdup(e->key, e->key_len) : NULL;
	copy->value = e->value != NULL ? mem_memdup(e->value, e->value_len) : NULL;
	copy->delta_text = NULL;
}

static struct effect_sink sink = { record };

static int64_t int_of(const struct entry *e)
{
	int64_t number = 0;
	char digits[24];
	uint64_t len;
	if (e == NULL)
		return 0;
	const char *text = (const char *)entry_string(e, digits, &len);
	CHECK(num_parse_i64(text, len, &number));
	return number;
}

static void apply_to_key(struct shard *sh, const struct effect *e)
{
	struct key k;
	key_init(&k, e->key, e->key_len);
	CHECK(k.partition == e->partition);
	struct entry *old = keyspace_find(sh, e->db, &k);
	switch (e->kind) {
	case EFFECT_STRING_SET:
		mut_string_set(sh, e->db, &k, old, e->value, e->value_len, e->expire_ms);
		break;
	case EFFECT_STRING_PATCH:
		mut_string_patch(sh, e->db, &k, old, e->offset, e->value, e->value_len);
		break;
	case EFFECT_COUNTER_ADD:
		mut_counter_add(sh, e->db, &k, old, e->delta, int_of(old) + e->delta);
		break;
	case EFFECT_COUNTER_ADD_FLOAT:
		mut_counter_add_float(sh, e->db, &k, old, "", 0, (const char *)e->value,
				      e->value_len);
		break;
	case EFFECT_TTL_SET:
		mut_ttl_set(sh, e->db, &k, old, e->expire_ms);
		break;
	default:
		mut_key_remove(sh, e->db, &k, old, e->reason);
	}
}

static void apply(const struct effect *e)
{
	struct shard *sh = &replica.sh;
	tx_begin(sh);
	if (e->kind == EFFECT_FLUSH)
		mut_flush(sh, e->db);
	else if (e->kind == EFFECT_SWAPDB)
		mut_swapdb(sh, e->db, (unsigned)e->offset);
	else
		apply_to_key(sh, e);
	tx_commit(sh);
}

static void effects_drop(void)
{
	for (unsigned i = 0; i < effects_len; i++) {
		mem_free((void *)effects[i].key);
		mem_free((void *)effects[i].value);
	}
	effects_len = 0;
}

static void effects_apply(void)
{
	for (unsigned i = 0; i < effects_len; i++)
		apply(&effects[i]);
	effects_drop();
}

/* Removals that the shard decided by itself. */
static void effects_to_oracle(void)
{
	for (unsigned i = 0; i < effects_len; i++) {
		const struct effect *e = &effects[i];
		CHECK(e->kind == EFFECT_KEY_REMOVE);
		struct slot *slot = &oracle[e->db][number_of(e->key, e->key_len)];
		CHECK(slot->value != NULL);
		CHECK(e->reason != REMOVE_EXPIRED ||
		      (slot->expire_ms != 0 && slot->expire_ms <= store.sh.now_ms));
		oracle_remove(slot);
	}
	oracle_commit();
	effects_apply();
}

/* --- comparing ------------------------------------------------------------------------------ */

static void compare(unsigned db, unsigned n)
{
	const struct slot *slot = &oracle[db][n];
	const struct entry *e = find(&store, db, name_of(n));
	char digits[24];
	uint64_t len;
	CHECK((e == NULL) == (slot->value == NULL));
	if (e == NULL)
		return;
	const uint8_t *value = entry_string(e, digits, &len);
	CHECK(len == slot->len);
	CHECK(memcmp(value, slot->value, len) == 0);
	CHECK(entry_expire(e) == slot->expire_ms);
}

static void compare_all(void)
{
	uint8_t own[KEYSPACE_DIGEST_BYTES], other[KEYSPACE_DIGEST_BYTES];
	for (unsigned db = 0; db < DBS; db++) {
		uint64_t keys = 0, expires = 0;
		for (unsigned n = 0; n < NAMES; n++) {
			compare(db, n);
			keys += oracle[db][n].value != NULL;
			expires += oracle[db][n].expire_ms != 0;
		}
		CHECK(keyspace_count(&store.sh, db) == keys);
		CHECK(store.sh.page->expires[db] == expires);
	}
	keys_verify(&store);
	keyspace_digest(&store.sh, KEYSPACE_ALL_DBS, own);
	keyspace_digest(&replica.sh, KEYSPACE_ALL_DBS, other);
	CHECK(memcmp(own, other, sizeof(own)) == 0);
}

/* --- operations ----------------------------------------------------------------------------- */

static uint8_t noise[VALUE_MAX];

static uint64_t some_len(void)
{
	static const uint64_t limits[] = { 3, 30, 60, 220, 2000, 10000, VALUE_MAX };
	return rng_below(
		&rng,
		limits[rng_below(&rng, 40) == 0 ? 4 + rng_below(&rng, 3) : rng_below(&rng, 4)]);
}

static uint64_t some_expire(void)
{
	return rng_below(&rng, 3) == 0 ? store.sh.now_ms + 1 + rng_below(&rng, 3000) : TTL_NONE;
}

static void op_set(unsigned db, const struct key *k, struct entry *e, struct slot *slot)
{
	char number[24];
	uint64_t expire = rng_below(&rng, 4) == 0 ? TTL_KEEP : some_expire();
	const void *value = noise + rng_below(&rng, 1000);
	uint64_t len = some_len();
	len = len > VALUE_MAX - 1000 ? VALUE_MAX - 1000 : len;
	if (rng_below(&rng, 3) == 0) {
		value = number;
		len = num_format_i64(number, (int64_t)rng_u64(&rng) >> rng_below(&rng, 64));
	}
	mut_string_set(&store.sh, db, k, e, value, len, expire);
	oracle_put(slot, value, len, expire == TTL_KEEP ? slot->expire_ms : expire);
}

static void op_patch(unsigned db, const struct key *k, struct entry *e, struct slot *slot)
{
	static uint8_t value[2 * VALUE_MAX];
	uint64_t offset = rng_below(&rng, 2) ? slot->len : rng_below(&rng, slot->len + 50);
	uint64_t len = some_len() / 2;
	if (offset + len > VALUE_MAX)
		offset = VALUE_MAX - len;
	uint64_t new_len = offset + len > slot->len ? offset + len : slot->len;
	memset(value, 0, new_len);
	if (slot->len > 0)
		memcpy(value, slot->value, slot->len);
	memcpy(value + offset, noise, len);
	mut_string_patch(&store.sh, db, k, e, offset, noise, len);
	oracle_put(slot, value, new_len, slot->expire_ms);
}

static void op_counter(unsigned db, const struct key *k, struct entry *e, struct slot *slot)
{
	char text[24];
	int64_t old = 0, delta = (int64_t)rng_below(&rng, 2000) - 1000, sum;
	if (e != NULL && !num_parse_i64((const char *)slot->value, slot->len, &old))
		return;
	if (__builtin_add_overflow(old, delta, &sum))
		return;
	size_t len = num_format_i64(text, sum);
	if (rng_below(&rng, 3) == 0)
		mut_counter_add_float(&store.sh, db, k, e, "", 0, text, len);
	else
		mut_counter_add(&store.sh, db, k, e, delta, sum);
	oracle_put(slot, text, len, slot->expire_ms);
}

static void op_ttl(unsigned db, const struct key *k, struct entry *e, struct slot *slot)
{
	uint64_t expire = some_expire();
	if (e == NULL)
		return;
	mut_ttl_set(&store.sh, db, k, e, expire);
	oracle_put(slot, slot->value, slot->len, expire);
}

static void op_remove(unsigned db, const struct key *k, struct entry *e, struct slot *slot)
{
	if (e == NULL)
		return;
	mut_key_remove(&store.sh, db, k, e, REMOVE_DELETED);
	oracle_remove(slot);
}

static void op_on_key(unsigned db, unsigned n)
{
	static void (*const ops[])(unsigned db, const struct key *k, struct entry *e,
				   struct slot *slot) = {
		op_set, op_set, op_set, op_patch, op_patch, op_counter, op_ttl, op_remove,
	};
	struct slot *slot = &oracle[db][n];
	struct key k = key_of(name_of(n));
	struct entry *e = mut_lookup_write(&store.sh, db, &k);
	if (slot->expire_ms != 0 && slot->expire_ms <= store.sh.now_ms)
		oracle_remove(slot);
	CHECK((e == NULL) == (slot->value == NULL));
	ops[rng_below(&rng, sizeof(ops) / sizeof(ops[0]))](db, &k, e, slot);
	(void)mut_lookup_read(&store.sh, db, &k, true);
}

static void op_flush(void)
{
	unsigned db = rng_below(&rng, 4) == 0 ? EFFECT_ALL_DBS : (unsigned)rng_below(&rng, DBS);
	mut_flush(&store.sh, db);
	for (unsigned i = 0; i < DBS; i++)
		for (unsigned n = 0; n < NAMES; n++)
			if (db == EFFECT_ALL_DBS || db == i)
				oracle_remove(&oracle[i][n]);
}

static void op_swap(void)
{
	unsigned a = (unsigned)rng_below(&rng, DBS), b = (unsigned)rng_below(&rng, DBS);
	mut_swapdb(&store.sh, a, b);
	for (unsigned n = 0; a != b && n < NAMES; n++) {
		struct slot sa = oracle[a][n], sb = oracle[b][n];
		/* Copies, because the journal frees what was there before. */
		if (sa.value != NULL)
			sa.value = mem_memdup(sa.value, sa.len);
		if (sb.value != NULL)
			sb.value = mem_memdup(sb.value, sb.len);
		oracle_store(&oracle[a][n], sb);
		oracle_store(&oracle[b][n], sa);
	}
}

/* --- the scan, over database 0 between transactions ----------------------------------------- */

static uint64_t cursor, scans_done;
static bool must_be_seen[NAMES], was_seen[NAMES];

static void scan_begin(void)
{
	cursor = 0;
	for (unsigned n = 0; n < NAMES; n++) {
		must_be_seen[n] = oracle[0][n].value != NULL;
		was_seen[n] = false;
	}
}

static void scan_visit(struct entry *e, void *arg)
{
	uint32_t len;
	const uint8_t *key = entry_key(e, &len);
	unsigned n = number_of(key, len);
	(void)arg;
	CHECK(oracle[0][n].value != NULL);
	was_seen[n] = true;
}

static void scan_step(void)
{
	for (unsigned n = 0; n < NAMES; n++)
		must_be_seen[n] &= oracle[0][n].value != NULL;
	cursor = keyspace_scan(&store.sh, 0, cursor, BH_PARTITIONS - 1, scan_visit, NULL);
	if (cursor >> 48 < BH_PARTITIONS)
		return;
	for (unsigned n = 0; n < NAMES; n++)
		CHECK(!must_be_seen[n] || was_seen[n]);
	scans_done++;
	scan_begin();
}

/* --- rounds --------------------------------------------------------------------------------- */

static void successor(void)
{
	uint64_t now = store.sh.now_ms;
	store_crash(&store);
	(void)store_attach(&store);
	store.sh.now_ms = now;
	store.sh.sink = &sink;
	store.sh.rng_state[0] = 1;
	store.sh.maxmemory_samples = 5;
}

static void transaction(void)
{
	unsigned used[OPS_PER_TX][2];
	unsigned ops = 1 + (unsigned)rng_below(&rng, OPS_PER_TX);
	uint64_t ending = rng_below(&rng, 20);
	uint64_t scale = rng_below(&rng, 300);
	tx_begin(&store.sh);
	for (unsigned i = 0; i < ops; i++) {
		used[i][0] = (unsigned)rng_below(&rng, DBS);
		used[i][1] = (unsigned)rng_below(&rng, NAMES);
		op_on_key(used[i][0], used[i][1]);
	}
	if (scale == 0)
		op_flush();
	else if (scale <= 2)
		op_swap();
	if (ending > 3) {
		tx_commit(&store.sh);
		oracle_commit();
		effects_apply();
	} else {
		if (ending == 0)
			successor();
		else
			tx_rollback(&store.sh);
		oracle_rollback();
		effects_drop();
	}
	for (unsigned i = 0; i < ops; i++)
		compare(used[i][0], used[i][1]);
}

static void background(void)
{
	switch (rng_below(&rng, 12)) {
	case 0:
		store.sh.now_ms += rng_below(&rng, 200);
		replica.sh.now_ms = store.sh.now_ms;
		break;
	case 1:
		(void)expire_cycle(&store.sh, 1 + (unsigned)rng_below(&rng, 10),
				   rng_below(&rng, 200));
		break;
	case 2:
		(void)lazyfree_step(&store.sh, 0);
		(void)lazyfree_step(&replica.sh, 0);
		break;
	case 3:
		if (rng_below(&rng, 10) != 0)
			break;
		store.sh.policy = (enum evict_policy)rng_below(&rng, EVICT_VOLATILE_TTL + 1);
		store.sh.maxmemory = arena_used_bytes(&store.sh) * 98 / 100;
		(void)evict_to_limit(&store.sh, 1000);
		store.sh.maxmemory = 0;
		break;
	default:
		return;
	}
	effects_to_oracle();
}

START_TEST(test_random_operations)
{
	uint64_t usual = test_is_long() ? ROUNDS_DEFAULT : ROUNDS_DEFAULT / 3;
	uint64_t rounds = getenv("ROUNDS") ? strtoull(getenv("ROUNDS"), NULL, 10) : usual;
	seed = getenv("SEED") ? strtoull(getenv("SEED"), NULL, 10) : 1;
	rng_seed(&rng, seed);
	for (unsigned i = 0; i < VALUE_MAX; i++)
		noise[i] = (uint8_t)rng_u64(&rng);
	keys_open_at(&store, 0);
	keys_open_at(&replica, 1);
	store.sh.sink = &sink;
	scan_begin();
	for (uint64_t round = 0; round < rounds; round++) {
		transaction();
		background();
		if (rng_below(&rng, 2) == 0)
			scan_step();
		if (round % CHECK_EVERY == 0)
			compare_all();
	}
	compare_all();
	ck_assert_uint_gt(scans_done, 1);
	for (unsigned i = 0; i < DBS * NAMES; i++)
		mem_free(oracle[i / NAMES][i % NAMES].value);
	keys_close(&store);
	keys_close(&replica);
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST_SLOW(test_random_operations),
	};

	return RUN_TESTS("store/keyspace model", tests);
}
