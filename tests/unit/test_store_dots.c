/* Per-element dots in every encoding. Random histories are in tests/model/test_store_dots.c. */
#include "bulkhead/effect/effect.h"
#include "bulkhead/store/dots.h"
#include "bulkhead/store/image.h"
#include "bulkhead/store/mutate.h"
#include "bulkhead/store/tx.h"
#include "bulkhead/store/upkeep.h"
#include "bulkhead/store/value.h"
#include "bulkhead/store/watch.h"
#include "harness.h"
#include "test_base.h"

#define NOW_MS 1700000000000ull
enum { NODE = 5, ELEMENTS = 100 };

/* `line` writes element number # to the key "k"; `first` is element 0. */
static const struct shape {
	const char *line, *first;
	enum value_encoding encoding;
} shapes[] = {
	{ "hset k f# v", "f0", ENCODING_LISTPACK },
	{ "hsetex k ex 10# fields 1 f# v", "f0", ENCODING_LISTPACK_EX },
	{ "hset k f# v", "f0", ENCODING_HASHTABLE },
	{ "sadd k #", "0", ENCODING_INTSET },
	{ "sadd k m#", "m0", ENCODING_LISTPACK },
	{ "sadd k m#", "m0", ENCODING_HASHTABLE },
	{ "zadd k # m#", "m0", ENCODING_LISTPACK },
	{ "zadd k # m#", "m0", ENCODING_SKIPLIST },
};
enum { SHAPES = sizeof(shapes) / sizeof(shapes[0]) };

static struct harness h;
static struct key key;

static void run(const char *line)
{
	ck_assert_msg(harness_line(&h, line), "%s failed", line);
}

static void join_cluster(void)
{
	tx_begin(&h.sh);
	mut_membership(&h.sh, MEMBERSHIP_BEGUN, NODE);
	tx_commit(&h.sh);
}

static struct entry *entry(void)
{
	return keyspace_find(&h.sh, 0, &key);
}

static void write_element(const struct shape *s, unsigned i)
{
	char line[64];
	harness_fill_in(line, sizeof(line), s->line, "", i);
	run(line);
}

static void open_shard(const struct shape *s, bool is_member)
{
	struct encoding_limits *limits = &h.sh.limits;
	harness_open(&h, 0, 1);
	h.now_ms = h.sh.now_ms = NOW_MS;
	h.sh.actor = NODE;
	key_init(&key, "k", 1);
	if (s->encoding == ENCODING_HASHTABLE || s->encoding == ENCODING_SKIPLIST)
		limits->hash_listpack_entries = limits->set_listpack_entries =
			limits->zset_listpack_entries = 4;
	if (is_member)
		join_cluster();
	for (unsigned i = 0; i < ELEMENTS; i++)
		write_element(s, i);
	ck_assert_int_eq(entry_encoding(entry()), s->encoding);
}

/* Verification also finds blocks that lazy freeing has leaked. */
static void close_shard(void)
{
	harness_verify(&h);
	run("flushall async");
	while (lazyfree_step(&h.sh, 1000))
		;
	harness_verify(&h);
	harness_close(&h);
}

struct tally {
	uint64_t dot, count;
};

static void tally_element(const struct element *el, void *arg)
{
	struct tally *t = arg;
	t->count += el->dot == t->dot;
}

static uint64_t count_dots(const struct entry *e, uint64_t dot)
{
	struct tally t = { .dot = dot };
	elements_each(e, tally_element, &t);
	return t.count;
}

static uint64_t first_dot(const struct shape *s)
{
	return element_dot(entry(), s->first, strlen(s->first));
}

static void restamp(void)
{
	tx_begin(&h.sh);
	(void)mut_value_restamp(&h.sh, 0, &key, entry());
	tx_commit(&h.sh);
}

START_TEST(test_writes_get_dots_without_a_sink)
{
	for (const struct shape *s = shapes; s < shapes + SHAPES; s++) {
		open_shard(s, true);
		uint64_t before = first_dot(s);
		ck_assert_uint_eq(stamp_node(before), NODE);
		write_element(s, 0);
		ck_assert_uint_gt(first_dot(s), before);
		ck_assert_uint_eq(first_dot(s), entry()->stamp);
		ck_assert_uint_eq(count_dots(entry(), entry()->stamp), 1);
		ck_assert_uint_eq(element_dot(entry(), "777", 3), 0);
		run("rename k other");
		run("rename other k");
		ck_assert_uint_eq(count_dots(entry(), entry()->stamp), ELEMENTS);
		close_shard();
	}
}
END_TEST

START_TEST(test_refresh_does_not_abort_watch)
{
	const struct watcher_id id = { .client = 1 };
	for (const struct shape *s = shapes; s < shapes + SHAPES; s++) {
		open_shard(s, true);
		ck_assert(watch_add(&h.sh, &id, 0, &key, h.sh.now_ms));
		write_element(s, 0);
		/* HSET counts as a change even if the value is the same. */
		ck_assert_int_eq(watch_look(&h.sh, &id), entry_type(entry()) == TYPE_HASH ? -1 : 1);
		write_element(s, ELEMENTS);
		ck_assert_int_eq(watch_look(&h.sh, &id), -1);
		watch_remove(&h.sh, &id);
		close_shard();
	}
}
END_TEST

START_TEST(test_restamp_changes_only_dots)
{
	for (const struct shape *s = shapes; s < shapes + SHAPES; s++) {
		uint8_t before[KEYSPACE_DIGEST_BYTES], after[KEYSPACE_DIGEST_BYTES];
		open_shard(s, false);
		run("expire k 1000");
		join_cluster();
		keyspace_digest_entry(entry(), before);
		uint64_t stamp = entry()->stamp;
		ck_assert_uint_eq(count_dots(entry(), 0), ELEMENTS);
		h.sh.now_ms += 9000;
		restamp();
		ck_assert_uint_gt(entry()->stamp, stamp);
		ck_assert_uint_eq(count_dots(entry(), entry()->stamp), ELEMENTS);
		ck_assert_uint_eq(entry_idle_ms(&h.sh, entry()), 9000);
		ck_assert_int_eq(entry_encoding(entry()), s->encoding);
		keyspace_digest_entry(entry(), after);
		ck_assert_mem_eq(before, after, sizeof(before));
		close_shard();
	}
}
END_TEST

START_TEST(test_dump_is_unchanged_and_dots_are_small)
{
	uint64_t extra = 0, elements = 0;
	for (const struct shape *s = shapes; s < shapes + SHAPES; s++) {
		struct buf dump = { 0 };
		open_shard(s, false);
		uint64_t plain = value_bytes(&h.sh, entry(), 0);
		run("dump k");
		buf_append(&dump, h.reply.data, h.reply.len);
		close_shard();
		open_shard(s, true);
		run("dump k");
		ck_assert_uint_eq(h.reply.len, dump.len);
		ck_assert_mem_eq(h.reply.data, dump.data, dump.len);
		extra += value_bytes(&h.sh, entry(), 0) - plain;
		elements += ELEMENTS;
		close_shard();
		buf_free(&dump);
	}
	ck_assert_uint_ge(extra, elements);
	ck_assert_uint_le(extra, 5 * elements);
}
END_TEST

START_TEST(test_copy_from_another_arena)
{
	for (const struct shape *s = shapes; s < shapes + SHAPES; s++) {
		struct harness other;
		open_shard(s, true);
		harness_open(&other, 1, 2);
		other.sh.now_ms = NOW_MS;
		uint64_t dot = first_dot(s);
		tx_begin(&other.sh);
		mut_membership(&other.sh, MEMBERSHIP_BEGUN, NODE);
		const struct entry *e = mut_value_copy(&other.sh, entry(), 0, &key, NULL);
		ck_assert_uint_eq(count_dots(e, e->stamp), ELEMENTS);
		e = mut_value_copy(&other.sh, entry(), hidden_db(0, HIDDEN_META), &key, NULL);
		ck_assert_uint_eq(count_dots(e, 0), ELEMENTS);
		tx_commit(&other.sh);
		ck_assert_uint_eq(first_dot(s), dot);
		close_shard();
		harness_verify(&other);
		harness_close(&other);
	}
}
END_TEST

START_TEST(test_negative_zero_keeps_its_sign)
{
	const struct shape tree = { "zadd k -# m#", "m0", ENCODING_SKIPLIST };
	open_shard(&tree, false);
	run("zadd k -0 old");
	ck_assert_str_eq(harness_reply(&h, "zscore k old"), "$2\r\n-0\r\n");
	join_cluster();
	restamp();
	run("zadd k 1 m1");
	run("zadd k -0 m1 -0 new");
	ck_assert_str_eq(harness_reply(&h, "zmscore k old m1 new"),
			 "*3\r\n$2\r\n-0\r\n$2\r\n-0\r\n$2\r\n-0\r\n");
	close_shard();
}
END_TEST

static bool apply(enum effect_kind kind, const char *member, double score)
{
	const struct effect e = {
		.kind = kind,
		.partition = key.partition,
		.stamp = 42,
		.key = key.ptr,
		.key_len = key.len,
		.member = (const uint8_t *)member,
		.member_len = strlen(member),
		.score = score,
	};
	tx_begin(&h.sh);
	bool fits = effect_apply(&h.sh, &e);
	tx_commit(&h.sh);
	return fits;
}

START_TEST(test_effects_that_do_not_fit_change_no_dot)
{
	for (const struct shape *s = shapes; s < shapes + SHAPES; s++) {
		open_shard(s, true);
		ck_assert(!apply(EFFECT_SET_ADD, s->first, 0));
		ck_assert(!apply(EFFECT_SET_REFRESH, "777", 0));
		ck_assert(!apply(EFFECT_ZSET_REFRESH, "777", 0));
		ck_assert(!apply(EFFECT_ZSET_REFRESH, s->first, 1));
		ck_assert_uint_eq(count_dots(entry(), 42), 0);
		close_shard();
	}
}
END_TEST

START_TEST(test_image_with_wrong_dot_count_is_rejected)
{
	struct image image;
	struct buf scratch = { 0 };
	open_shard(&shapes[0], true);
	ck_assert(image_of(entry(), &scratch, &image));
	tx_begin(&h.sh);
	image.dot_count--;
	ck_assert_ptr_null(image_set(&h.sh, 1, &key, &image, 0));
	image.dot_count++;
	image.type_enc = TYPE_LIST << 4 | ENCODING_LISTPACK;
	ck_assert_ptr_null(image_set(&h.sh, 1, &key, &image, 0));
	image.type_enc = TYPE_STRING << 4 | ENCODING_RAW;
	ck_assert_ptr_null(image_set(&h.sh, 1, &key, &image, 0));
	tx_commit(&h.sh);
	buf_free(&scratch);
	close_shard();
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST_SLOW(test_writes_get_dots_without_a_sink),
		TEST_SLOW(test_refresh_does_not_abort_watch),
		TEST_SLOW(test_restamp_changes_only_dots),
		TEST_SLOW(test_dump_is_unchanged_and_dots_are_small),
		TEST_SLOW(test_copy_from_another_arena),
		TEST(test_negative_zero_keeps_its_sign),
		TEST_SLOW(test_effects_that_do_not_fit_change_no_dot),
		TEST(test_image_with_wrong_dot_count_is_rejected),
	};
	return RUN_TESTS("store/dots", tests);
}
