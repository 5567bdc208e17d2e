/* Effects: encoding and decoding, what a decoder must refuse, and what applying them does. */
#include "bulkhead/base/edits.h"
#include "bulkhead/effect/effect.h"
#include "bulkhead/store/image.h"
#include "bulkhead/store/replicated.h"

#include "bulkhead/base/buf.h"
#include "bulkhead/base/rand.h"
#include "bulkhead/store/keyspace.h"
#include "bulkhead/store/mutate.h"
#include "bulkhead/store/scripts.h"
#include "bulkhead/store/tx.h"
#include "harness.h"
#include "test_base.h"

#define STAMP 0x123456789abcdef0ull

static const uint8_t *bytes_of(const char *text)
{
	return (const uint8_t *)text;
}

/* A library "lib" with the code "code" and the function "f". */
static struct effect sample_of_library(enum effect_kind kind)
{
	static const struct {
		char name_and_code[7];
		uint8_t function[sizeof(struct library_function)];
		char name;
	} data = { "libcode", { [4] = 1 }, 'f' };
	struct effect e = { .kind = kind, .stamp = STAMP, .partition = EFFECT_ALL_PARTITIONS };
	_Static_assert(offsetof(struct library_function, name_len) == 4, "name_len is 1");
	if (kind != EFFECT_LIBRARY_PUT) {
		e.member = bytes_of("lib");
		e.member_len = 3;
		return e;
	}
	e.offset = 3;
	e.count = 4;
	e.delta = 1;
	e.value = (const uint8_t *)&data;
	e.value_len = sizeof(data);
	return e;
}

/* A valid effect on the key "key", if the kind is about one. */
static struct effect sample(enum effect_kind kind)
{
	if (kind == EFFECT_LIBRARY_PUT || kind == EFFECT_LIBRARY_REMOVE ||
	    kind == EFFECT_LIBRARY_VERSION)
		return sample_of_library(kind);
	struct effect e = { .kind = kind, .scope = effect_scope(kind), .stamp = STAMP, .db = 3 };
	unsigned fields = effect_fields(kind);
	if (kind == EFFECT_FLUSH || kind == EFFECT_SWAPDB) {
		e.partition = EFFECT_ALL_PARTITIONS;
		e.offset = kind == EFFECT_SWAPDB ? 7 : 0;
		return e;
	}
	if (kind == EFFECT_MEMBERSHIP) {
		e.partition = EFFECT_ALL_PARTITIONS;
		e.offset = MEMBERSHIP_ALL;
		e.count = NODE_ID_MAX;
		return e;
	}
	if (kind == EFFECT_CUT) {
		e.partition = EFFECT_ALL_PARTITIONS;
		e.id = (struct stream_id){ 7, 1000 };
		e.count = 1;
		return e;
	}
	if (kind == EFFECT_PARTITION_DROP || kind == EFFECT_PARTITION_ADOPT) {
		e.db = 0;
		return e;
	}
	if (kind == EFFECT_VECTOR_ADD) {
		e.db = 0;
		e.id = (struct stream_id){ tx_stamp_ms(STAMP), STAMP | 1 };
		e.count = 300;
		return e;
	}
	e.key = bytes_of("key");
	e.key_len = 3;
	e.partition = key_slot("key", 3) >> 6;
	e.expire_ms = fields & FIELD_EXPIRE ? 1700000000123ull : 0;
	e.offset = fields & FIELD_OFFSET ? 5 : 0;
	e.count = fields & FIELD_COUNT ? (kind == EFFECT_IMAGE_SET ? 17 : 300) : 0;
	e.delta = fields & FIELD_DELTA ? -42 : 0;
	e.reason = fields & FIELD_REASON ? REMOVE_EVICTED : 0;
	e.score = fields & FIELD_SCORE ? -0.25 : 0;
	e.id = fields & FIELD_ID ? (struct stream_id){ 7, UINT64_MAX } : (struct stream_id){ 0 };
	e.id2 = fields & FIELD_ID2 ? (struct stream_id){ UINT64_MAX, 9 } : (struct stream_id){ 0 };
	e.type = fields & FIELD_OPERATION ? TYPE__COUNT - 1 : 0;
	e.operation = fields & FIELD_OPERATION ? 200 : 0;
	if (fields & FIELD_TEXT) {
		e.delta_text = bytes_of("0.5");
		e.delta_text_len = 3;
	}
	if (fields & FIELD_MEMBER) {
		e.member = bytes_of(kind == EFFECT_KEY_MOVE ? "{key}:0" : "mem\0ber");
		e.member_len = 7;
	}
	if (fields & FIELD_VALUE) {
		e.value = bytes_of("10.5");
		e.value_len = 4;
	}
	return e;
}

static void assert_same_bytes(const void *a, uint64_t a_len, const void *b, uint64_t b_len)
{
	ck_assert_uint_eq(a_len, b_len);
	if (a_len > 0)
		ck_assert_mem_eq(a, b, a_len);
}

static void assert_same(const struct effect *a, const struct effect *b)
{
	ck_assert_int_eq(a->kind, b->kind);
	ck_assert_int_eq(a->scope, b->scope);
	ck_assert_uint_eq(a->partition, b->partition);
	ck_assert_uint_eq(a->db, b->db);
	ck_assert_uint_eq(a->reason, b->reason);
	ck_assert_uint_eq(a->type, b->type);
	ck_assert_uint_eq(a->operation, b->operation);
	ck_assert_uint_eq(a->stamp, b->stamp);
	ck_assert_uint_eq(a->expire_ms, b->expire_ms);
	ck_assert_uint_eq(a->offset, b->offset);
	ck_assert_int_eq(a->delta, b->delta);
	ck_assert_uint_eq(a->count, b->count);
	ck_assert_mem_eq(&a->score, &b->score, sizeof(a->score));
	ck_assert_mem_eq(&a->id, &b->id, sizeof(a->id));
	ck_assert_mem_eq(&a->id2, &b->id2, sizeof(a->id2));
	assert_same_bytes(a->member, a->member_len, b->member, b->member_len);
	assert_same_bytes(a->key, a->key_len, b->key, b->key_len);
	assert_same_bytes(a->value, a->value_len, b->value, b->value_len);
	assert_same_bytes(a->delta_text, a->delta_text_len, b->delta_text, b->delta_text_len);
}

static void assert_round_trip(const struct effect *e)
{
	struct buf b;
	struct effect back;
	buf_init(&b);
	buf_append_str(&b, "before");
	effect_encode(e, &b);
	size_t n = b.len - strlen("before");
	buf_append_str(&b, "behind");
	ck_assert_uint_eq(effect_decode(b.data + strlen("before"), n + strlen("behind"), &back), n);
	assert_same(e, &back);
	buf_free(&b);
}

START_TEST(test_effect_round_trip_of_every_kind)
{
	for (int kind = EFFECT_STRING_SET; kind < EFFECT__COUNT; kind++) {
		struct effect e = sample((enum effect_kind)kind);
		assert_round_trip(&e);
		e.scope = EFFECT_LOCAL;
		e.stamp = UINT64_MAX;
		assert_round_trip(&e);
	}
}
END_TEST

START_TEST(test_effect_round_trip_of_extremes)
{
	static const int64_t deltas[] = { 0,   1,   -1,        63,        64,
					  -64, -65, INT32_MIN, INT64_MAX, INT64_MIN };
	struct effect e = sample(EFFECT_COUNTER_ADD);
	for (size_t i = 0; i < sizeof(deltas) / sizeof(deltas[0]); i++) {
		e.delta = deltas[i];
		assert_round_trip(&e);
	}
	e = sample(EFFECT_STRING_PATCH);
	e.offset = EFFECT_BYTES_MAX - e.value_len;
	assert_round_trip(&e);
	e = sample(EFFECT_TTL_SET);
	e.expire_ms = INT64_MAX;
	assert_round_trip(&e);
	e = sample(EFFECT_FLUSH);
	e.db = EFFECT_ALL_DBS;
	assert_round_trip(&e);
	e = sample(EFFECT_STRING_SET);
	e.key_len = 0;
	e.partition = key_slot("", 0) >> 6;
	e.value_len = 0;
	assert_round_trip(&e);
}
END_TEST

START_TEST(test_effect_is_small)
{
	struct buf b;
	struct effect e = sample(EFFECT_COUNTER_ADD);
	buf_init(&b);
	effect_encode(&e, &b);
	/* kind, database, partition, stamp, length and key, delta */
	ck_assert_uint_eq(b.len, 1 + 1 + 1 + 8 + 1 + 3 + 1);
	buf_free(&b);
}
END_TEST

START_TEST(test_effect_refuses_truncation)
{
	for (int kind = EFFECT_STRING_SET; kind < EFFECT__COUNT; kind++) {
		struct effect e = sample((enum effect_kind)kind), untouched = { .stamp = 77 };
		struct buf b;
		buf_init(&b);
		effect_encode(&e, &b);
		for (size_t n = 0; n < b.len; n++)
			ck_assert_uint_eq(effect_decode(b.data, n, &untouched), 0);
		ck_assert_uint_eq(untouched.stamp, 77);
		buf_free(&b);
	}
}
END_TEST

/* Released files have one byte: 16 visible databases, 224 hidden ones, and 255 for all. */
START_TEST(test_effect_database_bytes)
{
	static const struct {
		unsigned db, first, more;
	} cases[] = { { 15, 15, 0 },  { BH_DBS, 16, 0 }, { ALL_DBS - 1, 239, 0 },
		      { 16, 253, 2 }, { 255, 253, 2 },   { BH_DBS - 1, 253, 2 } };
	struct effect e = sample(EFFECT_STRING_SET), back;
	struct buf out = { 0 };
	e.db = 0;
	effect_encode(&e, &out);
	const size_t len = out.len;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		buf_clear(&out);
		e.db = (uint16_t)cases[i].db;
		effect_encode(&e, &out);
		ck_assert_uint_eq((uint8_t)out.data[1], cases[i].first);
		ck_assert_uint_eq(effect_decode(out.data, out.len, &back), len + cases[i].more);
		ck_assert_uint_eq(back.db, cases[i].db);
	}
	out.data[2] = 15; /* a second spelling of a low database */
	out.data[3] = 0;
	ck_assert_uint_eq(effect_decode(out.data, out.len, &back), 0);
	buf_free(&out);
}
END_TEST

static unsigned database_byte(unsigned table)
{
	struct effect e = sample(EFFECT_STRING_SET);
	struct buf out = { 0 };
	e.db = (uint16_t)hidden_db(1, table);
	effect_encode(&e, &out);
	const unsigned byte = (uint8_t)out.data[1];
	buf_free(&out);
	return byte;
}

/* Released files and peers depend on these, however many types there are. */
START_TEST(test_effect_numbers_of_types_are_frozen)
{
	static const char *const names[] = { "string", "list", "set", "zset", "hash", "stream" };
	for (unsigned type = 0; type < CORE_TYPES; type++) {
		ck_assert_str_eq(value_type_name(type), names[type]);
		ck_assert_uint_eq(database_byte(HIDDEN_SHADOW + type), 30 + type);
		ck_assert_uint_eq(database_byte(HIDDEN_META + type), 36 + type);
	}
	ck_assert_uint_eq(database_byte(HIDDEN_DERIVED), 42);
	ck_assert_uint_eq(database_byte(HIDDEN_PATCHES), 43);
	struct effect e = sample(EFFECT_TYPE_OP);
	for (e.db = 0; e.db < STAGED_DBS_END; e.db = (uint16_t)next_member_db(e.db))
		assert_round_trip(&e);
	e.db = 0;
	e.type = TYPE__COUNT;
	ck_assert(!effect_is_valid(&e));
}
END_TEST

START_TEST(test_effect_refuses_what_no_mutator_emits)
{
	struct effect e = sample(EFFECT_STRING_SET);
	e.kind = 0;
	ck_assert(!effect_is_valid(&e));
	e = sample(EFFECT_STRING_SET);
	e.partition ^= 1;
	ck_assert(!effect_is_valid(&e));
	e = sample(EFFECT_KEY_MOVE);
	e.member_len = 1; /* a source in another partition */
	ck_assert(!effect_is_valid(&e));
	e = sample(EFFECT_KEY_MOVE);
	e.offset = BH_DBS;
	ck_assert(!effect_is_valid(&e));
	e = sample(EFFECT_STRING_SET);
	e.db = ALL_DBS;
	ck_assert(!effect_is_valid(&e));
	e = sample(EFFECT_IMAGE_SET);
	e.count |= 1 << IMAGE_DOTS_SHIFT; /* more dots than bytes */
	ck_assert(!effect_is_valid(&e));
	e = sample(EFFECT_STRING_SET);
	e.expire_ms = 1ull << 63;
	ck_assert(!effect_is_valid(&e));
	e = sample(EFFECT_STRING_PATCH);
	e.offset = EFFECT_BYTES_MAX - e.value_len + 1;
	ck_assert(!effect_is_valid(&e));
	e = sample(EFFECT_KEY_REMOVE);
	e.reason = REMOVE_OVERWRITTEN + 1;
	ck_assert(!effect_is_valid(&e));
	e = sample(EFFECT_SWAPDB);
	e.offset = BH_DBS;
	ck_assert(!effect_is_valid(&e));
	e = sample(EFFECT_SWAPDB);
	e.db = EFFECT_ALL_DBS;
	ck_assert(!effect_is_valid(&e));
	e = sample(EFFECT_SWAPDB);
	e.partition = 5;
	ck_assert(!effect_is_valid(&e));
}
END_TEST

START_TEST(test_effect_refuses_long_varints)
{
	struct effect e = sample(EFFECT_TTL_SET), back;
	struct buf b;
	e.expire_ms = 0;
	buf_init(&b);
	effect_encode(&e, &b);
	b.data[b.len - 1] = (char)0x80; /* zero in two groups */
	buf_append(&b, "\0", 1);
	ck_assert_uint_eq(effect_decode(b.data, b.len, &back), 0);
	buf_clear(&b);
	effect_encode(&e, &b);
	b.len--;
	buf_append(&b, "\xff\xff\xff\xff\xff\xff\xff\xff\xff\x03", 10); /* 65 bits */
	ck_assert_uint_eq(effect_decode(b.data, b.len, &back), 0);
	buf_free(&b);
}
END_TEST

/* Whatever is accepted has exactly one encoding. Copies have no byte to spare, for
 * AddressSanitizer. */
START_TEST(test_effect_decode_of_damaged_bytes)
{
	struct rng rng;
	struct buf b, again;
	size_t accepted = 0;
	rng_seed(&rng, 20240607);
	buf_init(&b);
	buf_init(&again);
	for (int round = 0; round < 200000; round++) {
		struct effect e =
			sample((enum effect_kind)(1 + rng_below(&rng, EFFECT__COUNT - 1)));
		buf_clear(&b);
		effect_encode(&e, &b);
		for (uint64_t n = rng_below(&rng, 4); n > 0; n--)
			b.data[rng_below(&rng, b.len)] = (char)rng_u64(&rng);
		size_t len = rng_below(&rng, 4) ? b.len : rng_below(&rng, b.len);
		uint8_t *exact = malloc(len ? len : 1);
		memcpy(exact, b.data, len);
		size_t used = effect_decode(exact, len, &e);
		ck_assert_uint_le(used, len);
		if (used > 0) {
			accepted++;
			buf_clear(&again);
			effect_encode(&e, &again);
			assert_same_bytes(again.data, again.len, exact, used);
		}
		free(exact);
	}
	ck_assert_uint_gt(accepted, 1000);
	buf_free(&b);
	buf_free(&again);
}
END_TEST

/* ---- applying ---- */

static struct harness h;

static bool apply(const struct effect *e)
{
	tx_begin(&h.sh);
	bool ok = effect_apply(&h.sh, e);
	if (ok)
		tx_commit(&h.sh);
	else
		tx_rollback(&h.sh);
	return ok;
}

static void assert_reply(const char *line, const char *expected)
{
	h.db = 3;
	ck_assert_str_eq(harness_reply(&h, line), expected);
}

START_TEST(test_effect_apply_every_kind)
{
	harness_open(&h, 0, 1);
	h.now_ms = 1600000000000ull;
	struct effect e = sample(EFFECT_STRING_SET);
	ck_assert(apply(&e));
	assert_reply("GET key", "$4\r\n10.5\r\n");
	assert_reply("PEXPIRETIME key", ":1700000000123\r\n");
	e = sample(EFFECT_COUNTER_ADD_FLOAT);
	e.value = bytes_of("11");
	e.value_len = 2;
	ck_assert(apply(&e));
	assert_reply("GET key", "$2\r\n11\r\n");
	e = sample(EFFECT_COUNTER_ADD);
	ck_assert(apply(&e));
	assert_reply("GET key", "$3\r\n-31\r\n");
	e = sample(EFFECT_TTL_SET);
	e.expire_ms = 0;
	ck_assert(apply(&e));
	assert_reply("TTL key", ":-1\r\n");
	e = sample(EFFECT_STRING_PATCH);
	ck_assert(apply(&e));
	assert_reply("STRLEN key", ":9\r\n");
	e = sample(EFFECT_SWAPDB);
	ck_assert(apply(&e));
	assert_reply("EXISTS key", ":0\r\n");
	ck_assert(apply(&e));
	e = sample(EFFECT_KEY_REMOVE);
	ck_assert(apply(&e));
	assert_reply("EXISTS key", ":0\r\n");
	e = sample(EFFECT_STRING_SET);
	ck_assert(apply(&e));
	e = sample(EFFECT_FLUSH);
	e.partition = (key_slot("key", 3) >> 6) ^ 1;
	ck_assert(apply(&e));
	assert_reply("EXISTS key", ":1\r\n");
	e = sample(EFFECT_FLUSH);
	ck_assert(apply(&e));
	assert_reply("EXISTS key", ":0\r\n");
	harness_verify(&h);
	harness_close(&h);
}
END_TEST

START_TEST(test_effect_apply_to_libraries)
{
	harness_open(&h, 0, 1);
	struct effect put = sample(EFFECT_LIBRARY_PUT), gone = sample(EFFECT_LIBRARY_REMOVE);
	ck_assert(!apply(&gone));
	ck_assert(apply(&put));
	ck_assert(apply(&put)); /* in place of the first */
	ck_assert_uint_eq(scripts_of(&h.sh)->library_count, 1);
	ck_assert_ptr_nonnull(libraries_find(&h.sh, "lib", 3));
	ck_assert(apply(&gone));
	ck_assert_uint_eq(scripts_of(&h.sh)->library_count, 0);
	put.delta = 2; /* more functions than it has */
	ck_assert(!effect_is_valid(&put));
	harness_verify(&h);
	harness_close(&h);
}
END_TEST

START_TEST(test_effect_apply_refuses_what_does_not_fit)
{
	uint8_t before[KEYSPACE_DIGEST_BYTES], after[KEYSPACE_DIGEST_BYTES];
	harness_open(&h, 0, 1);
	struct effect e = sample(EFFECT_KEY_REMOVE);
	ck_assert(!apply(&e));
	e = sample(EFFECT_TTL_SET);
	ck_assert(!apply(&e));
	assert_reply("SET key text", "+OK\r\n");
	keyspace_digest(&h.sh, KEYSPACE_ALL_DBS, before);
	e = sample(EFFECT_COUNTER_ADD);
	ck_assert(!apply(&e));
	assert_reply("SET n 9223372036854775807", "+OK\r\n");
	assert_reply("DEL n", ":1\r\n");
	keyspace_digest(&h.sh, KEYSPACE_ALL_DBS, after);
	ck_assert_mem_eq(before, after, sizeof(before));
	assert_reply("SET key 9223372036854775807", "+OK\r\n");
	e.delta = 1;
	ck_assert(!apply(&e));
	assert_reply("GET key", "$19\r\n9223372036854775807\r\n");
	harness_close(&h);
}
END_TEST

/* A key that comes from a log was used when it was written, not at the start. */
START_TEST(test_effect_apply_knows_when)
{
	const uint64_t idle_ms = 5000000;
	harness_open(&h, 0, 1);
	h.now_ms = TX_STAMP_EPOCH_MS + 2 * idle_ms;
	assert_reply("EXISTS key", ":0\r\n"); /* takes the time over */
	struct effect e = sample(EFFECT_STRING_SET);
	e.stamp = idle_ms << TX_STAMP_MS_SHIFT;
	e.expire_ms = 0;
	ck_assert(apply(&e));
	assert_reply("OBJECT IDLETIME key", ":5000\r\n");
	harness_close(&h);
}
END_TEST

START_TEST(test_effect_apply_keeps_stamps)
{
	struct key k;
	harness_open(&h, 0, 1);
	key_init(&k, "key", 3);
	struct effect e = sample(EFFECT_STRING_SET);
	e.stamp = 5; /* older than anything this shard gives out */
	ck_assert(apply(&e));
	ck_assert_uint_eq(keyspace_find(&h.sh, 3, &k)->stamp, 5);
	e.stamp = 1ull << 62; /* from a clock far ahead */
	ck_assert(apply(&e));
	ck_assert_uint_eq(keyspace_find(&h.sh, 3, &k)->stamp, e.stamp);
	assert_reply("SET key later", "+OK\r\n");
	ck_assert_uint_gt(keyspace_find(&h.sh, 3, &k)->stamp, e.stamp);
	harness_close(&h);
}
END_TEST

struct recorder {
	struct effect_sink sink;
	struct effect last;
	unsigned count;
};

static void record(struct effect_sink *sink, const struct effect *e)
{
	struct recorder *r = (struct recorder *)(void *)sink;
	r->last = *e;
	r->count++;
}

START_TEST(test_effect_apply_passes_the_effect_on)
{
	struct recorder r = { .sink = { .emit = record } };
	harness_open(&h, 0, 1);
	h.sh.sink = &r.sink;
	struct effect e = sample(EFFECT_STRING_SET);
	ck_assert(apply(&e));
	ck_assert_uint_eq(r.count, 1);
	assert_same(&r.last, &e);
	e = sample(EFFECT_COUNTER_ADD);
	ck_assert(!apply(&e)); /* "10.5" is no integer */
	ck_assert_uint_eq(r.count, 1);
	ck_assert_ptr_eq(h.sh.sink, &r.sink);
	harness_close(&h);
}
END_TEST

START_TEST(test_edit_scripts)
{
	const struct arg old = { bytes_of("abcdef"), 6 };
	uint8_t from[1000], to[2000], script[4000], out[2000];
	struct rng rng;
	ck_assert(edits_apply(old, (struct arg){ bytes_of("\2\0\1\2XY"), 6 }, out, 7));
	ck_assert_mem_eq(out, "abXYdef", 7);
	ck_assert(!edits_apply(old, (struct arg){ bytes_of("\6\0\1\0"), 4 }, out, 6));
	rng_seed(&rng, 1);
	for (uint32_t round = 0; round < sizeof(from); round++) {
		uint32_t len = 0;
		for (uint32_t i = 0; i < round; i++) {
			from[i] = (uint8_t)rng_below(&rng, 2 + round % 7);
			if (rng_below(&rng, 1 + round % 100) != 0)
				to[len++] = from[i];
			if (rng_below(&rng, 1 + round % 90) == 0)
				to[len++] = 9;
		}
		const struct arg a = { from, round }, b = { to, len };
		const uint32_t n = edits_find(a, b, script, sizeof(script));
		ck_assert(edits_apply(a, (struct arg){ script, n }, out, len));
		ck_assert(memcmp(out, to, len) == 0);
		ck_assert(!edits_apply(a, (struct arg){ script, n }, out, len + 1));
		ck_assert(n == 0 || !edits_apply(a, (struct arg){ script, n - 1 }, out, len));
		ck_assert(n == 0 || edits_find(a, b, script, n - 1) == 0);
	}
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST(test_effect_round_trip_of_every_kind),
		TEST(test_effect_round_trip_of_extremes),
		TEST(test_effect_is_small),
		TEST(test_effect_refuses_truncation),
		TEST(test_effect_refuses_what_no_mutator_emits),
		TEST(test_effect_database_bytes),
		TEST(test_effect_numbers_of_types_are_frozen),
		TEST(test_effect_refuses_long_varints),
		TEST_SLOW(test_effect_decode_of_damaged_bytes),
		TEST(test_effect_apply_every_kind),
		TEST(test_effect_apply_to_libraries),
		TEST(test_effect_apply_refuses_what_does_not_fit),
		TEST(test_effect_apply_knows_when),
		TEST(test_edit_scripts),
		TEST(test_effect_apply_keeps_stamps),
		TEST(test_effect_apply_passes_the_effect_on),
	};
	return RUN_TESTS("effect", tests);
}
