/* Slots and partitions, lookups, scanning, the check and the digest. */
#include "bulkhead/store/keyspace.h"

#include "bulkhead/base/hash.h"
#include "test_keyspace.h"
#include "types/set/store/mutate_set.h"

static struct store store;

START_TEST(test_slots)
{
	/* CLUSTER KEYSLOT's answers; the second half are the examples of the cluster
	 * specification. */
	static const struct {
		const char *key;
		unsigned slot;
	} known[] = {
		{ "123456789", 12739 },
		{ "foo", 12182 },
		{ "", 0 },
		{ "bar", 5061 },
	};
	static const char *const same[][2] = {
		{ "{user1000}.following", "{user1000}.followers" },
		{ "{user1000}.following", "user1000" },
		{ "foo{{bar}}zap", "{bar" },
		{ "foo{bar}{zap}", "bar" },
	};
	for (size_t i = 0; i < sizeof(known) / sizeof(known[0]); i++)
		ck_assert_uint_eq(key_slot(known[i].key, strlen(known[i].key)), known[i].slot);
	for (size_t i = 0; i < sizeof(same) / sizeof(same[0]); i++)
		ck_assert_uint_eq(key_slot(same[i][0], strlen(same[i][0])),
				  key_slot(same[i][1], strlen(same[i][1])));
	/* An empty tag is none: the whole key counts. */
	ck_assert_uint_eq(key_slot("foo{}{bar}", 10), crc16_xmodem("foo{}{bar}", 10) & 16383);
	ck_assert_uint_ne(key_slot("a{", 2), key_slot("b{", 2));
	struct key k = key_of("foo");
	ck_assert_uint_eq(k.partition, 12182 >> 6);
}
END_TEST

START_TEST(test_partitions)
{
	for (unsigned shards = 1; shards <= BH_SHARDS_MAX; shards++) {
		ck_assert_uint_eq(partition_first(0, shards), 0);
		ck_assert_uint_eq(partition_first(shards, shards), BH_PARTITIONS);
		for (unsigned s = 0; s < shards; s++)
			for (unsigned p = partition_first(s, shards);
			     p < partition_first(s + 1, shards); p++)
				ck_assert_uint_eq(partition_shard(p, shards), s);
	}
}
END_TEST

static void fill(unsigned n)
{
	char name[32];
	for (unsigned i = 0; i < n; i++) {
		snprintf(name, sizeof(name), "key:%u", i);
		put(&store, 0, name, name, i % 3 == 0 ? TEST_NOW_MS + 1000 : TTL_NONE);
	}
}

START_TEST(test_find_and_count)
{
	char name[32];
	keys_open(&store);
	assert_value(&store, 0, "key:1", NULL);
	fill(3000);
	ck_assert_uint_eq(keyspace_count(&store.sh, 0), 3000);
	ck_assert_uint_eq(keyspace_count(&store.sh, 1), 0);
	ck_assert_uint_eq(store.sh.page->expires[0], 1000);
	for (unsigned i = 0; i < 3000; i++) {
		snprintf(name, sizeof(name), "key:%u", i);
		assert_value(&store, 0, name, name);
		assert_value(&store, 1, name, NULL);
	}
	assert_value(&store, 0, "key:3000", NULL);
	for (unsigned i = 0; i < 3000; i += 2) {
		snprintf(name, sizeof(name), "key:%u", i);
		drop(&store, 0, name);
		assert_value(&store, 0, name, NULL);
	}
	ck_assert_uint_eq(keyspace_count(&store.sh, 0), 1500);
	ck_assert_uint_eq(store.sh.page->expires[0], 500);
	keys_close(&store);
}
END_TEST

static void count_entry(struct entry *e, void *arg)
{
	uint32_t len;
	ck_assert_ptr_nonnull(entry_key(e, &len));
	++*(unsigned *)arg;
}

START_TEST(test_scan_by_ranges)
{
	keys_open(&store);
	fill(3000);
	for (unsigned shards = 1; shards <= 5; shards++) {
		unsigned seen = 0;
		for (unsigned s = 0; s < shards; s++) {
			uint64_t cursor = (uint64_t)partition_first(s, shards) << 48;
			unsigned last = partition_first(s + 1, shards) - 1;
			do {
				uint64_t next = keyspace_scan(&store.sh, 0, cursor, last,
							      count_entry, &seen);
				ck_assert_uint_gt(next, cursor);
				cursor = next;
			} while (cursor != (last + 1ull) << 48);
		}
		ck_assert_uint_eq(seen, 3000);
	}
	unsigned none = 0;
	ck_assert_uint_eq(keyspace_scan(&store.sh, 1, 0, 255, count_entry, &none), 256ull << 48);
	ck_assert_uint_eq(keyspace_scan(&store.sh, 0, UINT64_MAX, 9, count_entry, &none),
			  10ull << 48);
	ck_assert_uint_eq(none, 0);
	keys_close(&store);
}
END_TEST

START_TEST(test_random)
{
	keys_open(&store);
	ck_assert_ptr_null(keyspace_random(&store.sh, 0));
	put(&store, 3, "only", "one", TTL_NONE);
	ck_assert_ptr_eq(keyspace_random(&store.sh, 3), find(&store, 3, "only"));
	/* Half of the keys lie in one partition: they must be half of the draws. */
	unsigned tagged = 0;
	for (unsigned i = 0; i < 1000; i++) {
		char name[32];
		snprintf(name, sizeof(name), i % 2 ? "{tag}%u" : "%u", i);
		put(&store, 0, name, "v", TTL_NONE);
	}
	for (unsigned i = 0; i < 10000; i++) {
		uint32_t len;
		tagged += *entry_key(keyspace_random(&store.sh, 0), &len) == '{';
	}
	ck_assert_uint_gt(tagged, 4500);
	ck_assert_uint_lt(tagged, 5500);
	keys_close(&store);
}
END_TEST

static void assert_damaged(const char *expected)
{
	const char *why = NULL;
	ck_assert(!keyspace_verify(&store.sh, NULL, NULL, NULL, &why));
	ck_assert_msg(strstr(why, expected) != NULL, "found '%s' instead of '%s'", why, expected);
}

static void *extra;

static void name_extra(const struct shard *sh, void (*visit)(const void *block, void *arg),
		       void *arg)
{
	(void)sh;
	visit(extra, arg);
}

START_TEST(test_verify_blocks)
{
	const char *why = NULL;
	keys_open(&store);
	fill(500);
	keys_verify(&store);
	tx_begin(&store.sh);
	extra = arena_alloc(&store.sh, 100);
	tx_commit(&store.sh);
	assert_damaged("nobody owns");
	ck_assert(keyspace_verify(&store.sh, name_extra, NULL, NULL, &why));
	extra = find(&store, 0, "key:1");
	ck_assert(!keyspace_verify(&store.sh, name_extra, NULL, NULL, &why));
	ck_assert_str_eq(why, "a block with two owners");
	tx_begin(&store.sh);
	tx_lock_partition(&store.sh, key_of("key:2").partition);
	arena_free(&store.sh, find(&store, 0, "key:2"));
	tx_commit(&store.sh);
	assert_damaged("no block");
	store_close(&store);
}
END_TEST

/* Everything that the check looks at, damaged once each. */
START_TEST(test_verify_fields)
{
	keys_open(&store);
	fill(500);
	struct keyspace_root *root = store.sh.arena->root;
	struct key k = key_of("key:3");
	struct keyspace *ks = keyspace_at(&store.sh, 0, k.partition);
	struct entry *e = find(&store, 0, "key:3");
	struct entry *plain = find(&store, 0, "key:4");
#define DAMAGE(lvalue, value, expected) \
	do { \
		__typeof__(lvalue) good_ = lvalue; \
		lvalue = (__typeof__(good_))(value); \
		assert_damaged(expected); \
		lvalue = good_; \
		keys_verify(&store); \
	} while (0)
	DAMAGE(store.sh.page->keys[0], 499, "counters");
	DAMAGE(store.sh.page->expires[0], 0, "counters");
	DAMAGE(root->first.row_of[1], 0, "share a row");
	DAMAGE(root->first.row_of[1], 200, "share a row");
	DAMAGE(root->graveyard_len, 1, "graveyard");
	DAMAGE(root->graveyard, ks, "two owners");
	DAMAGE(root->first.space[0][k.partition], 0x123450, "no block");
	DAMAGE(store.sh.arena->root, 8, "no block");
	DAMAGE(ks->keys.table, 48, "no block");
	DAMAGE(ks->keys.level, 60, "level");
	DAMAGE(e->flags, ENTRY_TTL | 64, "flags");
	DAMAGE(e->flags, ENTRY_TTL | ENTRY_BIG_KEY, "length");
	DAMAGE(e->key_len, 1000, "longer than its block");
	DAMAGE(e->type_enc, 0x70, "type");
	DAMAGE(e->type_enc, 0x0f, "encoding");
	DAMAGE(plain->flags, ENTRY_POINTER, "");
	DAMAGE(plain->type_enc, ENCODING_INT, "integer");
	DAMAGE(plain->rest[0], 'x', "");
	tx_check_reset(&store.sh);
	keys_close(&store);
}
END_TEST

START_TEST(test_verify_index)
{
	keys_open(&store);
	struct entry *e = put(&store, 0, "key", "v", TEST_NOW_MS + 1);
	struct key k = key_of("key");
	struct keyspace *ks = keyspace_at(&store.sh, 0, k.partition);
	tx_begin(&store.sh);
	tx_lock_partition(&store.sh, k.partition);
	dict_remove(&store.sh, &ks->expires, k.hash, e);
	tx_commit(&store.sh);
	assert_damaged("not in the index");
	tx_begin(&store.sh);
	tx_lock_partition(&store.sh, k.partition);
	dict_insert(&store.sh, &ks->expires, &entry_dict_type, k.hash, e);
	tx_commit(&store.sh);
	keys_verify(&store);
	put(&store, 0, "{key}other", "v", TTL_NONE);
	struct entry *other = find(&store, 0, "{key}other");
	struct key k_other = key_of("{key}other");
	tx_begin(&store.sh);
	tx_lock_partition(&store.sh, k.partition);
	dict_insert(&store.sh, &ks->expires, &entry_dict_type, k_other.hash, other);
	tx_commit(&store.sh);
	assert_damaged("does not expire");
	store_close(&store);
}
END_TEST

static void assert_digest(unsigned db, const uint8_t expected[20], bool equal)
{
	uint8_t digest[KEYSPACE_DIGEST_BYTES];
	keyspace_digest(&store.sh, db, digest);
	ck_assert((memcmp(digest, expected, sizeof(digest)) == 0) == equal);
}

START_TEST(test_digest)
{
	uint8_t zero[20] = { 0 }, a[20], all[20], value[20], value2[20];
	keys_open(&store);
	assert_digest(KEYSPACE_ALL_DBS, zero, true);
	put(&store, 0, "x", "1", TTL_NONE);
	put(&store, 0, "y", "text", TEST_NOW_MS + 1);
	keyspace_digest(&store.sh, 0, a);
	keyspace_digest_entry(find(&store, 0, "x"), value);
	drop(&store, 0, "x");
	assert_digest(0, a, false);
	/* The same value in another encoding, written later, in another order. */
	put(&store, 0, "x", "", TTL_NONE);
	tx_begin(&store.sh);
	struct key k = key_of("x");
	mut_string_patch(&store.sh, 0, &k, find(&store, 0, "x"), 0, "1", 1);
	tx_commit(&store.sh);
	ck_assert_int_eq(entry_encoding(find(&store, 0, "x")), ENCODING_RAW);
	assert_digest(0, a, true);
	keyspace_digest_entry(find(&store, 0, "x"), value2);
	ck_assert_mem_eq(value, value2, sizeof(value));
	put(&store, 0, "y", "text", TEST_NOW_MS + 2);
	assert_digest(0, a, false);
	put(&store, 0, "y", "text", TEST_NOW_MS + 1);
	assert_digest(KEYSPACE_ALL_DBS, a, true);
	put(&store, 1, "x", "1", TTL_NONE);
	assert_digest(KEYSPACE_ALL_DBS, a, false);
	assert_digest(1, a, false);
	keyspace_digest(&store.sh, KEYSPACE_ALL_DBS, all);
	drop(&store, 1, "x");
	assert_digest(KEYSPACE_ALL_DBS, all, false);
	keys_close(&store);
}
END_TEST

/* What is fetched ahead are the key's entry and, of a big set, the place of its element. */
START_TEST(test_prefetch)
{
	char name[16];
	keys_open(&store);
	put(&store, 0, "text", "x", TTL_NONE);
	struct key set = key_of("set"), text = key_of("text"), absent = key_of("absent");
	struct set_edit ed;
	tx_begin(&store.sh);
	mut_set_open(&ed, &store.sh, 0, &set, NULL);
	for (unsigned i = 0; i < 1000; i++) {
		struct set_member m = set_member_of(name, (uint64_t)sprintf(name, "m%u", i));
		mut_set_add(&ed, &m);
	}
	struct entry *e = mut_set_close(&ed);
	tx_commit(&store.sh);
	ck_assert_int_eq(entry_encoding(e), ENCODING_HASHTABLE);
	for (unsigned i = 0; i < 1000; i++) { /* some lie further down a chain */
		uint64_t hash = hash_bytes(name, (size_t)sprintf(name, "m%u", i));
		const struct prefetch wanted[] = {
			{ &set, 0, 0 },     { &set, 0, hash },    { &set, 1, hash },
			{ &text, 0, hash }, { &absent, 0, hash },
		};
		ck_assert_uint_eq(keyspace_prefetch(&store.sh, wanted, 5),
				  3); /* set, member, text */
	}
	keys_close(&store);
}
END_TEST

/* A successor finds everything where it was. */
START_TEST(test_successor)
{
	keys_open(&store);
	fill(1000);
	uint8_t digest[20];
	keyspace_digest(&store.sh, KEYSPACE_ALL_DBS, digest);
	tx_begin(&store.sh);
	set_bytes(&store, 0, "key:1", "changed", 7, TTL_NONE);
	set_bytes(&store, 0, "new", "value", 5, TTL_NONE);
	mut_flush(&store.sh, EFFECT_ALL_DBS);
	store_crash(&store);
	ck_assert_int_eq(store_attach(&store), TX_RECOVERY_ROLLED_BACK);
	assert_digest(KEYSPACE_ALL_DBS, digest, true);
	keys_close(&store);
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST(test_slots),          TEST(test_partitions),   TEST(test_find_and_count),
		TEST(test_scan_by_ranges), TEST(test_random),       TEST(test_verify_blocks),
		TEST(test_verify_fields),  TEST(test_verify_index), TEST(test_digest),
		TEST(test_prefetch),       TEST(test_successor),
	};

	return RUN_TESTS("store/keyspace", tests);
}
