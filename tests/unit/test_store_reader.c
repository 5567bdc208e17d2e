/* Direct reads, with the writer at rest or frozen in the middle of something. Readers and writer at
 * the same time: tests/process/reader_stress.c. */

#include "../../src/store/container/dict-local.h"
#include "../../src/store/keyspace/value-local.h"
#include "bulkhead/store/replicated.h"
#include "test_child.h"
#include "test_keyspace.h"
#include "read_collection.h"
#include "read_string.h"

#ifdef __SANITIZE_ADDRESS__
#include <sanitizer/asan_interface.h>
#define TEST_UNPOISON(p, n) __asan_unpoison_memory_region((p), (n))
#else
#define TEST_UNPOISON(p, n) ((void)0)
#endif

static struct store store;
static struct arena_view view;
static struct buf out;

static void setup(void)
{
	keys_open(&store);
	view = (struct arena_view){ store.sh.arena, store.sh.page, store.bytes };
	buf_init(&out);
}

static void teardown(void)
{
	buf_free(&out);
	keys_close(&store);
}

static enum read_result read_key(unsigned db, const char *name, uint64_t now_ms)
{
	struct key k = key_of(name);
	buf_clear(&out);
	buf_append_str(&out, "before:");
	return read_string(&view, db, &k, 0, now_ms, &out);
}

static void assert_found(unsigned db, const char *name, const void *value, size_t len)
{
	ck_assert_int_eq(read_key(db, name, TEST_NOW_MS), READ_FOUND);
	ck_assert_uint_eq(out.len, 7 + len);
	ck_assert(memcmp(out.data + 7, value, len) == 0);
}

static void assert_result(unsigned db, const char *name, enum read_result expected)
{
	ck_assert_int_eq(read_key(db, name, TEST_NOW_MS), expected);
	ck_assert_uint_eq(out.len, 7);
}

static void read_in_stages(struct key k)
{
	struct read_entry entry;
	const struct read_entry *found;
	(void)arena_read_entries(&(struct read_lookup){ k, 0, &view }, 1, 0, TEST_NOW_MS, &entry,
				 &found);
}

START_TEST(test_values)
{
	static const size_t lengths[] = { 0, 1, 7, 8, 9, 44, 45, 192, 193, 1000, 16383, 16384 };
	static char text[20000];
	setup();
	for (size_t i = 0; i < sizeof(text); i++)
		text[i] = (char)('a' + i % 26);
	assert_result(0, "key", READ_ABSENT);
	for (size_t i = 0; i < sizeof(lengths) / sizeof(lengths[0]); i++)
		for (unsigned ttl = 0; ttl < 2; ttl++) {
			tx_begin(&store.sh);
			set_bytes(&store, 0, "key", text, lengths[i],
				  ttl ? TEST_NOW_MS + 1 : TTL_NONE);
			tx_commit(&store.sh);
			assert_found(0, "key", text, lengths[i]);
		}
	put(&store, 0, "key", "-9223372036854775808", TEST_NOW_MS + 1);
	assert_found(0, "key", "-9223372036854775808", 20);
	put(&store, 0, "key", "7", TTL_NONE);
	assert_found(0, "key", "7", 1);
	tx_begin(&store.sh);
	set_bytes(&store, 0, "key", text, 16385, TTL_NONE);
	tx_commit(&store.sh);
	assert_result(0, "key", READ_ASK);
	assert_result(1, "key", READ_ABSENT);
	assert_result(16, "key", READ_ASK);
	teardown();
}
END_TEST

START_TEST(test_many_keys)
{
	char name[64];
	setup();
	tx_begin(&store.sh);
	for (unsigned i = 0; i < 20000; i++) {
		snprintf(name, sizeof(name), i % 2 ? "{tag}%u" : "%u", i);
		set_bytes(&store, i % 3, name, name, strlen(name), TTL_NONE);
	}
	tx_commit(&store.sh);
	for (unsigned i = 0; i < 20000; i++) {
		snprintf(name, sizeof(name), i % 2 ? "{tag}%u" : "%u", i);
		assert_found(i % 3, name, name, strlen(name));
		assert_result((i + 1) % 3, name, READ_ABSENT);
	}
	tx_begin(&store.sh);
	mut_swapdb(&store.sh, 0, 1);
	mut_flush(&store.sh, 2);
	tx_commit(&store.sh);
	assert_found(1, "0", "0", 1);
	assert_result(0, "0", READ_ABSENT);
	assert_result(2, "2", READ_ABSENT);
	teardown();
}
END_TEST

START_TEST(test_expired_is_the_owners_business)
{
	setup();
	put(&store, 0, "key", "value", TEST_NOW_MS + 10);
	ck_assert_int_eq(read_key(0, "key", TEST_NOW_MS + 9), READ_FOUND);
	ck_assert_int_eq(read_key(0, "key", TEST_NOW_MS + 10), READ_ASK);
	teardown();
}
END_TEST

START_TEST(test_horizon)
{
	struct key k = key_of("key");
	setup();
	put(&store, 0, "key", "value", TTL_NONE);
	tx_begin(&store.sh);
	tx_touch(&store.sh, &store.sh.page->done, sizeof(store.sh.page->done));
	atomic_store(&store.sh.page->done, 100);
	ck_assert_int_eq(read_string(&view, 0, &k, 100, TEST_NOW_MS, &out), READ_ASK);
	tx_commit(&store.sh);
	ck_assert_int_eq(read_string(&view, 0, &k, 100, TEST_NOW_MS, &out), READ_FOUND);
	ck_assert_int_eq(read_string(&view, 0, &k, 101, TEST_NOW_MS, &out), READ_ASK);
	ck_assert(!arena_read_is_empty(&view, 0, 100));
	ck_assert(arena_read_is_empty(&view, 1, 100));
	ck_assert(!arena_read_is_empty(&view, 1, 101));
	teardown();
}
END_TEST

/* A worker that died, or is slow, in a transaction. */
START_TEST(test_busy)
{
	setup();
	put(&store, 0, "key", "value", TTL_NONE);
	tx_begin(&store.sh);
	set_bytes(&store, 0, "key", "other", 5, TTL_NONE);
	assert_result(0, "key", READ_ASK);
	tx_rollback(&store.sh);
	assert_found(0, "key", "value", 5);
	tx_readers_stop(&store.sh);
	assert_result(0, "key", READ_ASK);
	tx_readers_resume(&store.sh);
	teardown();
}
END_TEST

START_TEST(test_only_written_partitions_are_locked)
{
	const unsigned written = key_of("key").partition, other = key_of("other").partition;
	uint64_t written_seq, other_seq;
	setup();
	put(&store, 0, "key", "value", TTL_NONE);
	put(&store, 0, "other", "value", TTL_NONE);
	ck_assert(arena_read_begin(&view, written, &written_seq));
	ck_assert(arena_read_begin(&view, other, &other_seq));
	tx_begin(&store.sh);
	const struct tx_savepoint point = tx_save(&store.sh);
	set_bytes(&store, 0, "key", "new", 3, TTL_NONE);
	assert_found(0, "other", "value", 5);
	tx_rollback_to(&store.sh, &point);
	assert_result(0, "key", READ_ASK);
	tx_commit(&store.sh);
	ck_assert(!arena_read_is_valid(&view, written, written_seq));
	ck_assert(arena_read_is_valid(&view, other, other_seq));

	tx_begin(&store.sh);
	mut_flush(&store.sh, 0);
	assert_result(0, "other", READ_ASK);
	tx_rollback(&store.sh);
	tx_begin(&store.sh);
	mut_swapdb(&store.sh, 0, 1);
	assert_result(1, "other", READ_ASK);
	store_crash(&store);
	ck_assert_int_eq(store_attach(&store), TX_RECOVERY_ROLLED_BACK);
	assert_found(0, "other", "value", 5);
	teardown();
}
END_TEST

/* With BH_UNDO_CHECK, this also proves that each lock comes before the first change. */
START_TEST(test_rare_changes_lock_their_partitions)
{
	const struct key k = key_of("key"), to = key_of("other");
	struct shard *sh = &store.sh;
	setup();
	tx_begin(sh);
	mut_membership(sh, MEMBERSHIP_ALL, 1);
	struct entry *e = write_collection(sh, &k, 0);
	tx_commit(sh);
	for (unsigned change = 0; change < 4; change++) {
		uint64_t seq;
		ck_assert(arena_read_begin(&view, k.partition, &seq));
		tx_begin(sh);
		if (change == 0)
			mut_value_move(sh, 0, &k, e, 0, &to, NULL); /* rewrites the dots first */
		else if (change == 1)
			mut_swapdb_partitions(sh, 0, 1, k.partition, k.partition);
		else if (change == 2)
			mut_partition_adopt(sh, k.partition);
		else
			set_bytes(&store, DB_GROUP, "other", "v", 1, TTL_NONE); /* adds a group */
		ck_assert(!arena_read_is_valid(&view, k.partition, seq));
		tx_rollback(sh);
	}
	teardown();
}
END_TEST

#ifdef BH_UNDO_CHECK
enum { IN_ENTRY, IN_VALUE, IN_BUCKET, IN_EMPTY_SLOT, IN_ROW_NUMBER, BY_FREEING, UNLOCKED_CHANGES };
static unsigned unlocked_change;

static void change_under_another_lock(void)
{
	const struct key k = key_of("key");
	setup();
	tx_begin(&store.sh);
	struct entry *e = write_collection(&store.sh, &k, 4);
	tx_commit(&store.sh);
	const struct db_group *group = keyspace_group(store.sh.arena->root, 0);
	const void *targets[] = { e, entry_value(e), group->space[0][k.partition]->keys.table,
				  &group->space[1][k.partition], group->row_of };
	tx_begin(&store.sh);
	tx_lock_partition(&store.sh, k.partition ^ 1u);
	if (unlocked_change == BY_FREEING)
		arena_free(&store.sh, entry_value(e));
	else
		tx_touch(&store.sh, targets[unlocked_change], 1);
}

START_TEST(test_a_missing_lock_is_found)
{
	for (unlocked_change = 0; unlocked_change < UNLOCKED_CHANGES; unlocked_change++) {
		struct child c;
		child_run(&c, change_under_another_lock);
		assert_killed_by(&c, SIGABRT);
		ck_assert_ptr_nonnull(strstr(c.text, "lock check"));
	}
}
END_TEST
#endif

START_TEST(test_not_a_string)
{
	setup();
	struct entry *e = put(&store, 0, "key", "value", TTL_NONE);
	e->type_enc = TYPE_HASH << 4;
	assert_result(0, "key", READ_ASK);
	e->type_enc = ENCODING_EMBSTR;
	assert_found(0, "key", "value", 5);
	teardown();
}
END_TEST

START_TEST(test_long_keys)
{
	static char name[70000];
	setup();
	memset(name, 'k', 65534);
	put(&store, 0, name, "value", TTL_NONE);
	assert_found(0, name, "value", 5);
	memset(name, 'k', 65536);
	put(&store, 0, name, "value", TTL_NONE);
	assert_result(0, name, READ_ASK);
	teardown();
}
END_TEST

/* Chains that go in circles, made by hand. */
START_TEST(test_endless_chain)
{
	setup();
	put(&store, 0, "key", "value", TTL_NONE);
	struct key k = key_of("key");
	struct keyspace *ks = keyspace_at(&store.sh, 0, k.partition);
	struct entry *e = find(&store, 0, "key");
	struct dict_bucket *bucket = ks->keys.table, good = *bucket;
	*bucket = (struct dict_bucket){ .is_chained = 1 };
	dict_set_item(bucket, DICT_CHAIN_SLOT, bucket);
	assert_result(0, "key", READ_ASK);
	/* The same tag in all slots, all of them another key's. */
	for (unsigned i = 0; i < DICT_CHAIN_SLOT; i++) {
		bucket->tag[i] = (uint8_t)dict_tag(k.hash);
		dict_set_item(bucket, i, e);
	}
	e->key_len = 2;
	assert_result(0, "key", READ_ASK);
	e->key_len = 3;
	*bucket = good;
	assert_found(0, "key", "value", 5);
	teardown();
}
END_TEST

/* Whatever the arena holds, a read ends and does not fault: random bytes are written over
 * everything that readers look at. */
START_TEST(test_garbage)
{
	enum { ROUNDS = 3000 };
	struct rng rng;
	char name[32], big[600];
	const struct keyspace_root *root;
	uint64_t seed = getenv("SEED") ? strtoull(getenv("SEED"), NULL, 10) : 1;
	rng_seed(&rng, seed);
	setup();
	memset(big, 'b', sizeof(big) - 1);
	big[sizeof(big) - 1] = '\0';
	for (unsigned i = 0; i < 3000; i++) {
		snprintf(name, sizeof(name), "{tag}%u", i);
		put(&store, 0, name, i % 3 ? name : big, i % 5 ? TTL_NONE : TEST_NOW_MS + 1);
	}
	/* A reader is another process, which knows nothing of this one's poisoning of free
	 * memory. */
	TEST_UNPOISON(store.sh.arena, atomic_load(&store.sh.arena->brk));
	root = store.sh.arena->root;
	struct key k = key_of("{tag}");
	struct keyspace *ks = root->first.space[0][k.partition];
	for (unsigned i = 0; i < ROUNDS; i++) {
		snprintf(name, sizeof(name), "{tag}%u", (unsigned)rng_below(&rng, 3000));
		struct key victim = key_of(name);
		struct entry *e = keyspace_find(&store.sh, 0, &victim);
		uint64_t **directory = ks->keys.table;
		uint64_t *targets[] = { (uint64_t *)e, (uint64_t *)ks, (uint64_t *)directory,
					directory[rng_below(&rng, 4)], (uint64_t *)root };
		uint64_t *target = targets[rng_below(&rng, 5)] + rng_below(&rng, 5);
		uint64_t good = *target;
		/* Nonsense, a flipped bit, or a plausible pointer. */
		uint64_t kinds[] = { rng_u64(&rng), good ^ 1ull << rng_below(&rng, 64),
				     (uintptr_t)store.sh.arena + rng_below(&rng, store.bytes) };
		*target = kinds[rng_below(&rng, 3)];
		for (unsigned j = 0; j < 4; j++) {
			read_in_stages(key_of(name));
			(void)read_key(0, name, TEST_NOW_MS);
			snprintf(name, sizeof(name), "{tag}%u", (unsigned)rng_below(&rng, 3000));
		}
		*target = good;
	}
	tx_check_reset(&store.sh);
	teardown();
}
END_TEST

static struct {
	uint64_t *at[512];
	unsigned count;
} blocks;

/* Leaves out small members, so that the nodes are chosen more often. */
static bool note_block(struct value_check *c, const void *block, uint64_t bytes)
{
	(void)c;
	if (blocks.count < 16 || bytes > 64)
		blocks.at[blocks.count++] = (uint64_t *)block;
	return true;
}

static void note_blocks(struct entry *e)
{
	struct value_check check = { .sh = &store.sh, .claim = note_block };
	const char *why = "";
	blocks.count = 0;
	(void)note_block(&check, e, sizeof(*e));
	ck_assert(value_ops_of(e->type_enc)->check(&check, entry_value(e), &why));
}

/* Returns true if the value could be copied. The digest walks all of the copy. */
static bool digest_copy(const struct key *k, uint8_t sum[VALUE_DIGEST_BYTES])
{
	static struct read_copies copies;
	struct read_entry e;
	copies.used = 0;
	memset(sum, 0, VALUE_DIGEST_BYTES);
	if (arena_read_entry(&view, 0, k, 0, &e) != READ_FOUND)
		return false;
	const struct entry *copy = arena_read_copy(&e, &copies);
	if (copy != NULL && entry_type(copy) != TYPE_STRING)
		value_ops_of(copy->type_enc)->digest(entry_value(copy), sum);
	return copy != NULL;
}

static void check_copy(const struct key *k, const struct entry *e)
{
	const struct value_ops *ops = value_ops_of(e->type_enc);
	uint8_t expected[VALUE_DIGEST_BYTES] = { 0 }, sum[VALUE_DIGEST_BYTES];
	ck_assert_int_eq(digest_copy(k, sum), ops->read_bytes != NULL);
	if (ops->read_bytes != NULL)
		ops->digest(entry_value(e), expected);
	ck_assert_mem_eq(sum, expected, sizeof(sum));
}

/* Every type, size and kind of name. Then the same with words of the entry and of the value's
 * blocks overwritten: the read must end without a fault. */
START_TEST(test_collections)
{
	struct rng rng;
	struct key k = key_of("collection");
	unsigned encodings[TYPE__COUNT] = { 0 };
	rng_seed(&rng, getenv("SEED") ? strtoull(getenv("SEED"), NULL, 10) : 1);
	setup();
	for (uint64_t version = 0; version < 8 * 5 * 7; version += 2) {
		uint64_t seen = 0;
		tx_begin(&store.sh);
		struct entry *e = write_collection(&store.sh, &k, version);
		tx_commit(&store.sh);
		encodings[entry_type(e)] |= 1u << entry_encoding(e);
		for (unsigned i = 0; i < collection_count(version); i++)
			ck_assert_int_eq(check_collection(&view, &k, i, &seen), COLLECTION_RIGHT);
		ck_assert_uint_eq(seen, version);
		check_copy(&k, e);
		TEST_UNPOISON(store.sh.arena, atomic_load(&store.sh.arena->brk));
		note_blocks(e);
		for (unsigned i = 0; i < 1000; i++) {
			uint64_t *block = blocks.at[rng_below(&rng, i % 2 ? blocks.count : 2)];
			const uint64_t words = arena_usable(&store.sh, block) / sizeof(*block);
			uint64_t *target = block + rng_below(&rng, i % 3 ? 12 : words) % words;
			uint64_t good = *target;
			uint64_t kinds[] = { rng_u64(&rng), good ^ 1ull << rng_below(&rng, 64),
					     (uintptr_t)e + 16 * rng_below(&rng, 1 << 14),
					     (uintptr_t)block };
			*target = kinds[rng_below(&rng, 4)];
			read_in_stages(k);
			(void)check_collection(&view, &k, i, &seen);
			(void)digest_copy(&k, (uint8_t[VALUE_DIGEST_BYTES]){ 0 });
			*target = good;
		}
		tx_check_reset(&store.sh);
	}
	const unsigned pack = 1u << ENCODING_LISTPACK, table = 1u << ENCODING_HASHTABLE;
	ck_assert_uint_eq(encodings[TYPE_HASH], pack | table);
	ck_assert_uint_eq(encodings[TYPE_SET], pack | table | 1u << ENCODING_INTSET);
	ck_assert_uint_eq(encodings[TYPE_ZSET], pack | 1u << ENCODING_SKIPLIST);
	ck_assert_uint_eq(encodings[TYPE_LIST], pack | 1u << ENCODING_QUICKLIST);
	teardown();
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST(test_values),
		TEST(test_many_keys),
		TEST(test_horizon),
		TEST(test_expired_is_the_owners_business),
		TEST(test_busy),
		TEST(test_not_a_string),
		TEST(test_long_keys),
		TEST(test_endless_chain),
		TEST(test_garbage),
		TEST(test_collections),
		TEST(test_rare_changes_lock_their_partitions),
		TEST(test_only_written_partitions_are_locked),
#ifdef BH_UNDO_CHECK
		TEST(test_a_missing_lock_is_found),
#endif
	};

	return RUN_TESTS("store/reader", tests);
}
