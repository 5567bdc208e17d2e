/* The mutators: results, counters, expiry index, effects, rollback. */
#include "bulkhead/store/mutate.h"

#include "bulkhead/store/upkeep.h"
#include "test_keyspace.h"

static struct store store;

/* --- strings -------------------------------------------------------------------------------- */

/* SETRANGE in a transaction of its own. */
static struct entry *patch(const char *name, uint64_t offset, const void *bytes, uint64_t len)
{
	struct key k = key_of(name);
	tx_begin(&store.sh);
	struct entry *e = mut_lookup_write(&store.sh, 0, &k);
	e = mut_string_patch(&store.sh, 0, &k, e, offset, bytes, len);
	tx_commit(&store.sh);
	return e;
}

START_TEST(test_set_and_ttl)
{
	keys_open(&store);
	put(&store, 0, "key", "one", TEST_NOW_MS + 1000);
	ck_assert_uint_eq(entry_expire(find(&store, 0, "key")), TEST_NOW_MS + 1000);
	ck_assert_uint_eq(store.sh.page->expires[0], 1);
	put(&store, 0, "key", "two", TTL_KEEP);
	ck_assert_uint_eq(entry_expire(find(&store, 0, "key")), TEST_NOW_MS + 1000);
	put(&store, 0, "key", "three", TTL_NONE);
	ck_assert_uint_eq(entry_expire(find(&store, 0, "key")), 0);
	ck_assert_uint_eq(store.sh.page->expires[0], 0);
	put(&store, 0, "new", "x", TTL_KEEP);
	ck_assert_uint_eq(entry_expire(find(&store, 0, "new")), 0);
	ck_assert_uint_eq(keyspace_count(&store.sh, 0), 2);
	keys_close(&store);
}
END_TEST

START_TEST(test_patch_short)
{
	keys_open(&store);
	assert_entry(patch("k", 0, "hello", 5), "hello", 5, ENCODING_RAW);
	assert_entry(patch("k", 5, " world", 6), "hello world", 11, ENCODING_RAW);
	assert_entry(patch("k", 0, "J", 1), "Jello world", 11, ENCODING_RAW);
	assert_entry(patch("k", 13, "!", 1), "Jello world\0\0!", 14, ENCODING_RAW);
	assert_entry(patch("gap", 3, "x", 1), "\0\0\0x", 4, ENCODING_RAW);
	assert_entry(patch("empty", 0, "", 0), "", 0, ENCODING_RAW);
	put(&store, 0, "number", "12345", TEST_NOW_MS + 1);
	struct entry *e = patch("number", 5, "6", 1);
	assert_entry(e, "123456", 6, ENCODING_RAW);
	ck_assert_uint_eq(entry_expire(e), TEST_NOW_MS + 1);
	keys_close(&store);
}
END_TEST

/* Returns the capacity of a string that has had to move, after `limit` was set as maxmemory. */
static uint64_t capacity_after_move(uint64_t len, uint64_t limit)
{
	struct key k = key_of("k"), neighbour = key_of("n");
	keys_open(&store);
	tx_begin(&store.sh);
	struct entry *e = mut_string_patch(&store.sh, 0, &k, NULL, len - 1, "x", 1);
	mut_string_patch(&store.sh, 0, &neighbour, NULL, len - 1, "x", 1);
	const struct string_block *before = entry_value(e);
	store.sh.maxmemory = limit;
	e = mut_string_patch(&store.sh, 0, &k, e, before->cap, "y", 1);
	const struct string_block *after = entry_value(e);
	ck_assert_ptr_ne(after, before);
	ck_assert(after->bytes[len - 1] == 'x' && after->bytes[after->len - 1] == 'y');
	const uint64_t cap = after->cap;
	tx_commit(&store.sh);
	keys_close(&store);
	return cap;
}

/* Otherwise two strings that grow in turn would be copied for every MiB. */
START_TEST(test_moved_string_gains_a_quarter)
{
	enum { LEN = 6 << 20 };
	ck_assert_uint_ge(capacity_after_move(LEN, 0), LEN + LEN / 4);
	ck_assert_uint_lt(capacity_after_move(LEN, 3 * LEN), LEN + LEN / 4);
}
END_TEST

/* Appending a byte at a time must neither be slow nor waste more than the doubling. */
START_TEST(test_append_grows)
{
	enum { N = 200000 };
	static char expected[N];
	keys_open(&store);
	for (unsigned i = 0; i < N;) {
		struct key k = key_of("k");
		tx_begin(&store.sh);
		struct entry *e = mut_lookup_write(&store.sh, 0, &k);
		for (unsigned end = i + 100; i < end; i++) {
			expected[i] = (char)('a' + i % 23);
			e = mut_string_patch(&store.sh, 0, &k, e, i, &expected[i], 1);
		}
		tx_commit(&store.sh);
	}
	assert_entry(find(&store, 0, "k"), expected, N, ENCODING_RAW);
	ck_assert_uint_lt(arena_used_bytes(&store.sh), 3 * N + 100000);
	keys_close(&store);
}
END_TEST

START_TEST(test_patch_long)
{
	enum { N = 3 << 20 };
	static uint8_t expected[N + 100], piece[N];
	struct rng rng;
	uint64_t len = 0;
	rng_seed(&rng, 3);
	keys_open(&store);
	for (unsigned i = 0; i < N; i++)
		piece[i] = (uint8_t)rng_u64(&rng);
	for (unsigned i = 0; i < 300; i++) {
		uint64_t offset = rng_below(&rng, len + 1000);
		uint64_t n = rng_below(&rng, i % 10 == 0 ? N : 3000);
		n = offset + n > N ? N - offset : n;
		memcpy(expected + offset, piece + i, n);
		len = offset + n > len ? offset + n : len;
		if (i % 3 == 0) {
			/* Rolled back, it must leave no trace. */
			struct key k = key_of("k");
			tx_begin(&store.sh);
			struct entry *e = mut_lookup_write(&store.sh, 0, &k);
			mut_string_patch(&store.sh, 0, &k, e, offset / 2, piece, n);
			tx_rollback(&store.sh);
		}
		struct entry *e = patch("k", offset, piece + i, n);
		assert_entry(e, expected, len, ENCODING_RAW);
		if (i % 50 == 49) {
			len = rng_below(&rng, 2000);
			tx_begin(&store.sh);
			set_bytes(&store, 0, "k", expected, len, TTL_NONE);
			tx_commit(&store.sh);
			memset(expected + len, 0, N - len);
		}
	}
	keys_close(&store);
}
END_TEST

/* Shrinking and growing again inside one transaction uses memory that was alive when it began. */
START_TEST(test_dead_bytes_roll_back)
{
	static const size_t sizes[] = { 10, 40, 180, 400, 900, 5000 };
	static char old[5000], new[8000];
	memset(old, 'o', sizeof(old));
	memset(new, 'n', sizeof(new));
	keys_open(&store);
	for (size_t i = 0; i < sizeof(sizes) / sizeof(sizes[0]); i++) {
		struct key k = key_of("k");
		tx_begin(&store.sh);
		set_bytes(&store, 0, "k", old, sizes[i], TTL_NONE);
		tx_commit(&store.sh);
		tx_begin(&store.sh);
		struct entry *e = set_bytes(&store, 0, "k", new, sizes[i] * 2 / 3, TTL_NONE);
		for (unsigned j = 0; j < 20; j++) {
			uint64_t len;
			char digits[24];
			entry_string(e, digits, &len);
			e = mut_string_patch(&store.sh, 0, &k, e, len, new, sizes[i] / 12 + 1);
		}
		tx_rollback(&store.sh);
		assert_entry(find(&store, 0, "k"), old, sizes[i],
			     sizes[i] <= 44 ? ENCODING_EMBSTR : ENCODING_RAW);
		keys_verify(&store);
	}
	keys_close(&store);
}
END_TEST

START_TEST(test_counters)
{
	struct key k = key_of("n");
	int64_t number;
	keys_open(&store);
	tx_begin(&store.sh);
	struct entry *e = mut_counter_add(&store.sh, 0, &k, NULL, 5, 5);
	e = mut_counter_add(&store.sh, 0, &k, e, -7, -2);
	ck_assert(entry_int(e, &number));
	ck_assert_int_eq(number, -2);
	e = mut_ttl_set(&store.sh, 0, &k, e, TEST_NOW_MS + 9);
	e = mut_counter_add(&store.sh, 0, &k, e, 1, -1);
	ck_assert_uint_eq(entry_expire(e), TEST_NOW_MS + 9);
	assert_entry(e, "-1", 2, ENCODING_INT);
	e = mut_counter_add_float(&store.sh, 0, &k, e, "1.5", 3, "0.5", 3);
	assert_entry(e, "0.5", 3, ENCODING_EMBSTR);
	ck_assert_uint_eq(entry_expire(e), TEST_NOW_MS + 9);
	/* A result that looks like an integer keeps Redis' name for it. */
	e = mut_counter_add_float(&store.sh, 0, &k, e, "0.5", 3, "1", 1);
	assert_entry(e, "1", 1, ENCODING_EMBSTR);
	e = mut_counter_add(&store.sh, 0, &k, e, 1, 2);
	assert_entry(e, "2", 1, ENCODING_INT);
	tx_commit(&store.sh);
	keys_close(&store);
}
END_TEST

/* --- expiry, removal, databases ------------------------------------------------------------- */

START_TEST(test_ttl_set)
{
	static const char *const values[] = { "1", "short", "0123456789abcdef0123456789abcdef" };
	static char text[500];
	memset(text, 't', sizeof(text) - 1);
	keys_open(&store);
	for (unsigned i = 0; i < 4; i++) {
		struct key k = key_of("k");
		const char *value = i < 3 ? values[i] : text;
		put(&store, 0, "k", value, TTL_NONE);
		for (unsigned j = 0; j < 4; j++) {
			uint64_t at = j % 2 ? TTL_NONE : TEST_NOW_MS + j + 1;
			tx_begin(&store.sh);
			struct entry *e = mut_ttl_set(&store.sh, 0, &k, find(&store, 0, "k"), at);
			tx_commit(&store.sh);
			ck_assert_ptr_eq(e, find(&store, 0, "k"));
			ck_assert_uint_eq(entry_expire(e), at);
			ck_assert_uint_eq(store.sh.page->expires[0], at != 0);
			assert_value(&store, 0, "k", value);
			keys_verify(&store);
		}
	}
	keys_close(&store);
}
END_TEST

START_TEST(test_lookup_removes_expired)
{
	struct key k = key_of("k");
	keys_open(&store);
	put(&store, 0, "k", "v", TEST_NOW_MS + 5);
	store.sh.now_ms += 5;
	ck_assert_ptr_nonnull(keyspace_find(&store.sh, 0, &k));
	tx_begin(&store.sh);
	ck_assert_ptr_null(mut_lookup_write(&store.sh, 0, &k));
	tx_commit(&store.sh);
	ck_assert_ptr_null(keyspace_find(&store.sh, 0, &k));
	ck_assert_uint_eq(store.sh.page->stats.expired_keys, 1);
	ck_assert_uint_eq(store.sh.page->stats.keyspace_misses, 0);
	ck_assert_uint_eq(keyspace_count(&store.sh, 0), 0);
	put(&store, 0, "k", "v", TEST_NOW_MS + 10);
	store.sh.now_ms += 5;
	tx_begin(&store.sh);
	ck_assert_ptr_null(mut_lookup_read(&store.sh, 0, &k, true));
	tx_commit(&store.sh);
	ck_assert_ptr_null(keyspace_find(&store.sh, 0, &k));
	ck_assert_uint_eq(store.sh.page->stats.expired_keys, 2);
	ck_assert_uint_eq(store.sh.page->stats.keyspace_misses, 1);
	put(&store, 0, "k", "v", TTL_NONE);
	tx_begin(&store.sh);
	ck_assert_ptr_nonnull(mut_lookup_read(&store.sh, 0, &k, true));
	ck_assert_uint_eq(store.sh.page->stats.keyspace_hits, 1);
	tx_commit(&store.sh);
	keys_close(&store);
}
END_TEST

static void fill(unsigned db, unsigned n)
{
	char name[32];
	for (unsigned i = 0; i < n; i++) {
		snprintf(name, sizeof(name), "key:%u", i);
		put(&store, db, name, name, i % 4 == 0 ? TEST_NOW_MS + 1000 : TTL_NONE);
	}
}

START_TEST(test_flush)
{
	keys_open(&store);
	uint64_t empty = arena_used_bytes(&store.sh);
	fill(0, 2000);
	fill(1, 500);
	tx_begin(&store.sh);
	mut_flush(&store.sh, 0);
	tx_rollback(&store.sh);
	ck_assert_uint_eq(keyspace_count(&store.sh, 0), 2000);
	keys_verify(&store);
	tx_begin(&store.sh);
	mut_flush(&store.sh, 0);
	tx_commit(&store.sh);
	ck_assert_uint_eq(keyspace_count(&store.sh, 0), 0);
	ck_assert_uint_eq(store.sh.page->expires[0], 0);
	ck_assert_uint_eq(keyspace_count(&store.sh, 1), 500);
	ck_assert_uint_eq(store.sh.page->stats.lazyfree_pending, 2000);
	assert_value(&store, 0, "key:1", NULL);
	assert_value(&store, 1, "key:1", "key:1");
	put(&store, 0, "key:1", "new", TTL_NONE);
	unsigned steps = 1;
	while (lazyfree_step(&store.sh, 0)) {
		steps++;
		if (steps % 16 == 0)
			keys_verify(&store);
	}
	ck_assert_uint_gt(steps, 10);
	ck_assert_uint_eq(store.sh.page->stats.lazyfreed_objects, 2000);
	ck_assert_uint_eq(store.sh.page->stats.lazyfree_pending, 0);
	assert_value(&store, 0, "key:1", "new");
	tx_begin(&store.sh);
	mut_flush(&store.sh, EFFECT_ALL_DBS);
	tx_commit(&store.sh);
	while (lazyfree_step(&store.sh, 1000))
		;
	ck_assert_uint_eq(keyspace_count(&store.sh, 1), 0);
	ck_assert_uint_eq(arena_used_bytes(&store.sh), empty);
	keys_close(&store);
}
END_TEST

START_TEST(test_swapdb)
{
	keys_open(&store);
	fill(0, 100);
	put(&store, 1, "other", "1", TTL_NONE);
	tx_begin(&store.sh);
	mut_swapdb(&store.sh, 0, 1);
	tx_commit(&store.sh);
	ck_assert_uint_eq(keyspace_count(&store.sh, 0), 1);
	ck_assert_uint_eq(keyspace_count(&store.sh, 1), 100);
	ck_assert_uint_eq(store.sh.page->expires[1], 25);
	assert_value(&store, 0, "other", "1");
	assert_value(&store, 1, "key:7", "key:7");
	put(&store, 0, "third", "3", TTL_NONE);
	keys_verify(&store);
	tx_begin(&store.sh);
	mut_swapdb(&store.sh, 0, 0);
	mut_swapdb(&store.sh, 1, 0);
	mut_swapdb(&store.sh, 1, 15);
	tx_commit(&store.sh);
	assert_value(&store, 15, "third", "3");
	assert_value(&store, 0, "key:7", "key:7");
	keys_close(&store);
}
END_TEST

START_TEST(test_stamps_grow)
{
	uint64_t last = 0;
	keys_open(&store);
	for (unsigned i = 0; i < 100; i++) {
		struct entry *e = put(&store, 0, i % 2 ? "a" : "b", "v", TTL_NONE);
		ck_assert_uint_gt(e->stamp, last);
		last = e->stamp;
	}
	keys_close(&store);
}
END_TEST

/* --- access --------------------------------------------------------------------------------- */

START_TEST(test_lru)
{
	struct key k = key_of("k");
	keys_open(&store);
	store.sh.policy = EVICT_ALLKEYS_LRU;
	struct entry *e = put(&store, 0, "k", "v", TTL_NONE);
	ck_assert_uint_eq(entry_idle_ms(&store.sh, e), 0);
	store.sh.now_ms += 5000;
	ck_assert_uint_eq(entry_idle_ms(&store.sh, e), 5000);
	uint64_t seq = atomic_load(&store.sh.page->seq);
	tx_begin(&store.sh);
	mut_lookup_read(&store.sh, 0, &k, false);
	ck_assert_uint_eq(entry_idle_ms(&store.sh, e), 5000);
	mut_lookup_read(&store.sh, 0, &k, true);
	ck_assert_uint_eq(entry_idle_ms(&store.sh, e), 0);
	mut_set_idle(&store.sh, e, 100);
	ck_assert_uint_eq(entry_idle_ms(&store.sh, e), 100000);
	mut_set_idle(&store.sh, e, UINT64_MAX);
	tx_commit(&store.sh);
	ck_assert_uint_eq(entry_idle_ms(&store.sh, e), 0xffffffull * 1000);
	/* Reads leave direct readers alone. */
	ck_assert_uint_eq(atomic_load(&store.sh.page->seq), seq);
	put(&store, 0, "k", "v", TTL_NONE);
	ck_assert_uint_eq(entry_idle_ms(&store.sh, find(&store, 0, "k")), 0);
	keys_close(&store);
}
END_TEST

START_TEST(test_lfu)
{
	struct key k = key_of("k");
	keys_open(&store);
	store.sh.policy = EVICT_VOLATILE_LFU;
	struct entry *e = put(&store, 0, "k", "v", TTL_NONE);
	ck_assert_uint_eq(entry_lfu(&store.sh, e), 5);
	tx_begin(&store.sh);
	for (unsigned i = 0; i < 1000; i++)
		mut_touch_access(&store.sh, e);
	tx_commit(&store.sh);
	/* Redis documents 18 for a thousand hits with the default factor. */
	ck_assert_uint_ge(entry_lfu(&store.sh, e), 12);
	ck_assert_uint_le(entry_lfu(&store.sh, e), 26);
	tx_begin(&store.sh);
	mut_set_lfu(&store.sh, e, 200);
	ck_assert_uint_eq(entry_lfu(&store.sh, e), 200);
	/* An overwrite keeps the counter. */
	e = mut_string_set(&store.sh, 0, &k, e, "long enough to move the entry somewhere", 39,
			   TTL_NONE);
	tx_commit(&store.sh);
	ck_assert_uint_ge(entry_lfu(&store.sh, e), 200);
	store.sh.now_ms += 10 * 60000;
	ck_assert_uint_le(entry_lfu(&store.sh, e), 191);
	ck_assert_uint_ge(entry_lfu(&store.sh, e), 190);
	store.sh.lfu_decay_minutes = 0;
	ck_assert_uint_ge(entry_lfu(&store.sh, e), 200);
	store.sh.lfu_decay_minutes = 1;
	store.sh.now_ms += 1000 * 60000;
	ck_assert_uint_eq(entry_lfu(&store.sh, e), 0);
	keys_close(&store);
}
END_TEST

/* --- effects -------------------------------------------------------------------------------- */

struct recorder {
	struct effect_sink sink;
	unsigned count;
	struct effect last;
};

static void record(struct effect_sink *sink, const struct effect *e)
{
	struct recorder *r = (struct recorder *)sink;
	r->count++;
	r->last = *e;
}

static void assert_effect(const struct recorder *r, unsigned count, enum effect_kind kind,
			  const char *value)
{
	ck_assert_uint_eq(r->count, count);
	ck_assert_int_eq(r->last.kind, kind);
	ck_assert_uint_eq(r->last.db, 2);
	ck_assert_uint_eq(r->last.key_len, 1);
	ck_assert_mem_eq(r->last.key, "k", 1);
	ck_assert_uint_eq(r->last.partition, key_slot("k", 1) >> 6);
	ck_assert_uint_ne(r->last.stamp, 0);
	ck_assert_uint_eq(r->last.value_len, strlen(value));
	if (r->last.value_len > 0)
		ck_assert_mem_eq(r->last.value, value, r->last.value_len);
}

START_TEST(test_effects_of_keys)
{
	struct recorder r = { .sink = { record } };
	struct key k = key_of("k");
	struct shard *sh = &store.sh;
	keys_open(&store);
	sh->sink = &r.sink;
	tx_begin(sh);
	struct entry *e = mut_string_set(sh, 2, &k, NULL, "17", 2, TEST_NOW_MS + 5);
	assert_effect(&r, 1, EFFECT_STRING_SET, "17");
	ck_assert_uint_eq(r.last.stamp, e->stamp);
	ck_assert_uint_eq(r.last.expire_ms, TEST_NOW_MS + 5);
	e = mut_string_set(sh, 2, &k, e, "18", 2, TTL_KEEP);
	assert_effect(&r, 2, EFFECT_STRING_SET, "18");
	ck_assert_uint_eq(r.last.expire_ms, TEST_NOW_MS + 5);
	e = mut_counter_add(sh, 2, &k, e, -3, 15);
	assert_effect(&r, 3, EFFECT_COUNTER_ADD, "");
	ck_assert_int_eq(r.last.delta, -3);
	e = mut_counter_add_float(sh, 2, &k, e, "0.25", 4, "15.25", 5);
	assert_effect(&r, 4, EFFECT_COUNTER_ADD_FLOAT, "15.25");
	ck_assert_mem_eq(r.last.delta_text, "0.25", 4);
	ck_assert_uint_eq(r.last.delta_text_len, 4);
	e = mut_string_patch(sh, 2, &k, e, 2, "xy", 2);
	assert_effect(&r, 5, EFFECT_STRING_PATCH, "xy");
	ck_assert_uint_eq(r.last.offset, 2);
	e = mut_ttl_set(sh, 2, &k, e, TTL_NONE);
	assert_effect(&r, 6, EFFECT_TTL_SET, "");
	ck_assert_uint_eq(r.last.expire_ms, 0);
	mut_key_remove(sh, 2, &k, e, REMOVE_DELETED);
	assert_effect(&r, 7, EFFECT_KEY_REMOVE, "");
	ck_assert_uint_eq(r.last.reason, REMOVE_DELETED);
	ck_assert_uint_gt(r.last.stamp, e->stamp);
	mut_string_set(sh, 2, &k, NULL, "x", 1, TEST_NOW_MS + 5);
	sh->now_ms += 10;
	ck_assert_ptr_null(mut_lookup_write(sh, 2, &k));
	assert_effect(&r, 9, EFFECT_KEY_REMOVE, "");
	ck_assert_uint_eq(r.last.reason, REMOVE_EXPIRED);
	tx_commit(sh);
	keys_close(&store);
}
END_TEST

START_TEST(test_effects_of_databases)
{
	struct recorder r = { .sink = { record } };
	keys_open(&store);
	store.sh.sink = &r.sink;
	tx_begin(&store.sh);
	mut_flush(&store.sh, 3);
	ck_assert_int_eq(r.last.kind, EFFECT_FLUSH);
	ck_assert_uint_eq(r.last.db, 3);
	ck_assert_uint_eq(r.last.partition, EFFECT_ALL_PARTITIONS);
	mut_flush(&store.sh, EFFECT_ALL_DBS);
	ck_assert_uint_eq(r.last.db, EFFECT_ALL_DBS);
	mut_swapdb(&store.sh, 4, 9);
	ck_assert_int_eq(r.last.kind, EFFECT_SWAPDB);
	ck_assert_uint_eq(r.last.db, 4);
	ck_assert_uint_eq(r.last.offset, 9);
	ck_assert_uint_eq(r.count, 3);
	tx_commit(&store.sh);
	keys_close(&store);
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST(test_set_and_ttl),
		TEST(test_patch_short),
		TEST(test_append_grows),
		TEST(test_moved_string_gains_a_quarter),
		TEST(test_patch_long),
		TEST(test_dead_bytes_roll_back),
		TEST(test_counters),
		TEST(test_ttl_set),
		TEST(test_lookup_removes_expired),
		TEST(test_flush),
		TEST(test_swapdb),
		TEST(test_stamps_grow),
		TEST(test_lru),
		TEST(test_lfu),
		TEST(test_effects_of_keys),
		TEST(test_effects_of_databases),
	};

	return RUN_TESTS("store/mutate", tests);
}
