/* Packs against arrays: random insertions, replacements and removals of values of all kinds in
 * several packs at once, in transactions of which some are rolled back; and pack_check() against
 * damaged bytes. SEED and ROUNDS come from the environment; failures print the seed. */
#include <inttypes.h>
#include <stdio.h>

#include "../unit/test_base.h"
#include "../unit/test_store.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/num.h"
#include "bulkhead/base/rand.h"
#include "bulkhead/store/pack.h"

enum { VALUES = 400, PACKS = 3, ITEMS_MAX = 300, OPS_PER_TX = 12 };

struct value {
	uint8_t *bytes;
	uint64_t len;
};

/* A pack as numbers of values. */
struct model {
	uint16_t item[ITEMS_MAX];
	unsigned count;
};

static struct store store;
static struct rng rng;
static struct value values[VALUES];
static uint64_t seed;
static struct pack *packs[PACKS], *packs_before[PACKS];
static struct model models[PACKS], models_before[PACKS];

/* --- values ----------------------------------------------------------------------------------- */

static void value_text(struct value *v, uint64_t len)
{
	v->len = len;
	v->bytes = mem_alloc(len > 0 ? len : 1);
	for (uint64_t i = 0; i < len; i++)
		v->bytes[i] = (uint8_t)rng_u64(&rng);
}

static void value_number(struct value *v, int64_t number)
{
	char digits[NUM_I64_MAX];
	v->len = num_format_i64(digits, number);
	v->bytes = mem_alloc(v->len);
	memcpy(v->bytes, digits, v->len);
}

static uint64_t random_length(void)
{
	switch (rng_below(&rng, 24)) {
	case 0:
		return 4090 + rng_below(&rng, 10);
	case 1:
		return 16374 + rng_below(&rng, 10);
	case 2:
		return 60000 + rng_below(&rng, 20000);
	case 3:
		return rng_below(&rng, 2000);
	default:
		return rng_below(&rng, 70);
	}
}

static void make_values(void)
{
	for (unsigned i = 0; i < VALUES; i++) {
		int64_t number = (int64_t)rng_u64(&rng) >> rng_below(&rng, 64);
		if (rng_below(&rng, 2) == 0)
			value_number(&values[i], number);
		else
			value_text(&values[i], random_length());
	}
}

static void free_values(void)
{
	for (unsigned i = 0; i < VALUES; i++)
		mem_free(values[i].bytes);
}

/* --- comparing -------------------------------------------------------------------------------- */

static void check_element(const uint8_t *at, uint16_t item)
{
	char digits[PACK_DIGITS_MAX];
	uint64_t len;
	const uint8_t *text = pack_text(at, digits, &len);
	const struct value *v = &values[item];
	ck_assert_msg(len == v->len && memcmp(text, v->bytes, len) == 0, "seed %" PRIu64, seed);
	ck_assert_msg(pack_equal(at, v->bytes, v->len), "seed %" PRIu64, seed);
	ck_assert_msg(pack_element_size(at) == pack_element_bytes(v->bytes, v->len),
		      "seed %" PRIu64, seed);
}

static void check_pack(const struct pack *pk, const struct model *m)
{
	const uint8_t *at = pack_first(pk);
	ck_assert_msg(pack_verify(pk, arena_usable(&store.sh, pk)), "seed %" PRIu64, seed);
	ck_assert_msg(pk->count == m->count, "seed %" PRIu64, seed);
	for (unsigned i = 0; i < m->count; i++) {
		check_element(at, m->item[i]);
		at = pack_next(pk, at);
	}
	ck_assert_ptr_null(at);
	at = pack_last(pk);
	for (unsigned i = m->count; i-- > 0;) {
		check_element(at, m->item[i]);
		at = pack_prev(pk, at);
	}
	ck_assert_ptr_null(at);
}

static void check_lookups(const struct pack *pk, const struct model *m)
{
	int64_t count = (int64_t)m->count;
	ck_assert_ptr_null(pack_at(pk, count));
	ck_assert_ptr_null(pack_at(pk, -count - 1));
	if (count == 0)
		return;
	unsigned i = (unsigned)rng_below(&rng, m->count);
	const uint8_t *at = pack_at(pk, i);
	ck_assert_ptr_eq(at, pack_at(pk, (int64_t)i - count));
	check_element(at, m->item[i]);
	uint16_t wanted = (uint16_t)rng_below(&rng, VALUES);
	unsigned skip = (unsigned)rng_below(&rng, 3), found = i;
	while (found < m->count && (values[m->item[found]].len != values[wanted].len ||
				    memcmp(values[m->item[found]].bytes, values[wanted].bytes,
					   values[wanted].len) != 0))
		found += skip + 1;
	ck_assert_ptr_eq(pack_find(pk, at, skip, values[wanted].bytes, values[wanted].len),
			 found < m->count ? pack_at(pk, found) : NULL);
}

/* --- operations ------------------------------------------------------------------------------- */

/* The ends more often than the middle. */
static unsigned random_place(unsigned count)
{
	switch (rng_below(&rng, 3)) {
	case 0:
		return 0;
	case 1:
		return count;
	default:
		return (unsigned)rng_below(&rng, count + 1);
	}
}

static void model_insert(struct model *m, unsigned place, const uint16_t *items, unsigned n)
{
	memmove(m->item + place + n, m->item + place, (m->count - place) * sizeof(m->item[0]));
	memcpy(m->item + place, items, n * sizeof(m->item[0]));
	m->count += n;
}

static void model_remove(struct model *m, unsigned place, unsigned n)
{
	memmove(m->item + place, m->item + place + n, (m->count - place - n) * sizeof(m->item[0]));
	m->count -= n;
}

static enum pack_growth random_growth(void)
{
	return (enum pack_growth)rng_below(&rng, PACK_QUEUE + 1);
}

static void op_insert(unsigned which)
{
	struct model *m = &models[which];
	unsigned place = random_place(m->count);
	uint16_t item = (uint16_t)rng_below(&rng, VALUES);
	const uint8_t *at = pack_at(packs[which], place);
	at = pack_insert(&store.sh, &packs[which], at, values[item].bytes, values[item].len,
			 random_growth());
	model_insert(m, place, &item, 1);
	ck_assert_ptr_eq(at, pack_at(packs[which], place));
}

/* Elements of one pack into another one, or into a new one. */
static void op_copy(unsigned which)
{
	unsigned from = (which + 1) % PACKS;
	const struct model *source = &models[from];
	if (source->count == 0)
		return;
	unsigned first = (unsigned)rng_below(&rng, source->count);
	unsigned n = 1 + (unsigned)rng_below(&rng, source->count - first);
	const uint8_t *begin = pack_at(packs[from], first);
	const uint8_t *last = pack_at(packs[from], first + n - 1);
	uint64_t bytes = (uint64_t)(last + pack_element_size(last) - begin);
	struct model *m = &models[which];
	if (m->count + n > ITEMS_MAX || rng_below(&rng, 4) == 0) {
		arena_free(&store.sh, packs[which]);
		packs[which] = pack_create_from(&store.sh, begin, bytes, (uint16_t)n);
		m->count = 0;
		model_insert(m, 0, source->item + first, n);
		return;
	}
	unsigned place = random_place(m->count);
	const uint8_t *at =
		pack_insert_elements(&store.sh, &packs[which], pack_at(packs[which], place), begin,
				     bytes, (uint16_t)n, random_growth());
	model_insert(m, place, source->item + first, n);
	ck_assert_ptr_eq(at, pack_at(packs[which], place));
}

static void op_replace(unsigned which)
{
	struct model *m = &models[which];
	if (m->count == 0)
		return;
	unsigned place = random_place(m->count - 1);
	uint16_t item = (uint16_t)rng_below(&rng, VALUES);
	const uint8_t *at = pack_replace(&store.sh, &packs[which], pack_at(packs[which], place),
					 values[item].bytes, values[item].len, random_growth());
	m->item[place] = item;
	ck_assert_ptr_eq(at, pack_at(packs[which], place));
}

static void op_remove(unsigned which)
{
	struct model *m = &models[which];
	if (m->count == 0)
		return;
	unsigned n = rng_below(&rng, 8) == 0 ? 1 + (unsigned)rng_below(&rng, m->count) : 1;
	unsigned place = random_place(m->count - n);
	const uint8_t *at = pack_remove(&store.sh, &packs[which], pack_at(packs[which], place), n);
	model_remove(m, place, n);
	ck_assert_ptr_eq(at, pack_at(packs[which], place));
}

static void operate(unsigned insert_percent)
{
	unsigned which = (unsigned)rng_below(&rng, PACKS);
	if (rng_below(&rng, 30) == 0)
		op_copy(which);
	else if (rng_below(&rng, 4) == 0)
		op_replace(which);
	else if (rng_below(&rng, 100) < insert_percent && models[which].count < ITEMS_MAX)
		op_insert(which);
	else
		op_remove(which);
}

static void transaction(unsigned insert_percent)
{
	uint64_t ops = rng_below(&rng, OPS_PER_TX);
	memcpy(models_before, models, sizeof(models));
	memcpy(packs_before, packs, sizeof(packs));
	tx_begin(&store.sh);
	while (ops-- > 0)
		operate(insert_percent);
	if (rng_below(&rng, 3) == 0) {
		tx_rollback(&store.sh);
		memcpy(models, models_before, sizeof(models));
		memcpy(packs, packs_before, sizeof(packs));
	} else {
		tx_commit(&store.sh);
	}
}

START_TEST(test_random)
{
	uint64_t rounds = test_rounds(1500);
	unsigned insert_percent = 50;
	uint64_t blocks, bytes;
	seed = getenv("SEED") ? strtoull(getenv("SEED"), NULL, 10) : 1;
	rng_seed(&rng, seed);
	make_values();
	store_open(&store);
	tx_begin(&store.sh);
	for (unsigned i = 0; i < PACKS; i++) {
		packs[i] = pack_create(&store.sh, rng_below(&rng, 100), rng_below(&rng, 2));
		models[i].count = 0;
	}
	tx_commit(&store.sh);
	for (uint64_t round = 0; round < rounds; round++) {
		if (round % 50 == 0)
			insert_percent = 20 + (unsigned)rng_below(&rng, 61);
		transaction(insert_percent);
		for (unsigned i = 0; i < PACKS; i++) {
			check_pack(packs[i], &models[i]);
			check_lookups(packs[i], &models[i]);
		}
	}
	store_verify(&store, &blocks, &bytes);
	ck_assert_uint_eq(blocks, PACKS);
	store_close(&store);
	free_values();
}
END_TEST

/* --- the format ------------------------------------------------------------------------------- */

static void check_bytes(const char *text, uint64_t len, const char *bytes, uint64_t n)
{
	tx_begin(&store.sh);
	struct pack *pk = pack_create(&store.sh, 0, true);
	const uint8_t *at = pack_insert(&store.sh, &pk, NULL, text, len, PACK_TIGHT);
	ck_assert_uint_eq(pack_element_size(at), n);
	ck_assert_mem_eq(at, bytes, n);
	arena_free(&store.sh, pk);
	tx_commit(&store.sh);
}
#define CHECK_BYTES(text, bytes) check_bytes(text, sizeof(text) - 1, bytes, sizeof(bytes) - 1)

START_TEST(test_format)
{
	store_open(&store);
	CHECK_BYTES("0", "\x00\x01");
	CHECK_BYTES("127", "\x7f\x01");
	CHECK_BYTES("128", "\xc0\x80\x02");
	CHECK_BYTES("-1", "\xdf\xff\x02");
	CHECK_BYTES("4095", "\xcf\xff\x02");
	CHECK_BYTES("-4096", "\xd0\x00\x02");
	CHECK_BYTES("4096", "\xf1\x00\x10\x03");
	CHECK_BYTES("-32768", "\xf1\x00\x80\x03");
	CHECK_BYTES("32768", "\xf2\x00\x80\x00\x04");
	CHECK_BYTES("-8388608", "\xf2\x00\x00\x80\x04");
	CHECK_BYTES("8388608", "\xf3\x00\x00\x80\x00\x05");
	CHECK_BYTES("-2147483648", "\xf3\x00\x00\x00\x80\x05");
	CHECK_BYTES("2147483648", "\xf4\x00\x00\x00\x80\x00\x00\x00\x00\x09");
	CHECK_BYTES("-9223372036854775808", "\xf4\x00\x00\x00\x00\x00\x00\x00\x80\x09");
	CHECK_BYTES("9223372036854775808", "\x93"
					   "9223372036854775808"
					   "\x14");
	CHECK_BYTES("", "\x80\x01");
	CHECK_BYTES("01", "\x82"
			  "01"
			  "\x03");
	store_close(&store);
}
END_TEST

/* Lengths around those where head and foot grow. Redis' feet have an odd place: 16,383 needs three
 * bytes. */
START_TEST(test_lengths)
{
	static const struct {
		uint64_t len, size;
	} cases[] = {
		{ 63, 65 },           { 64, 67 },           { 125, 128 },     { 126, 130 },
		{ 4095, 4099 },       { 4096, 4103 },       { 16377, 16384 }, { 16378, 16386 },
		{ 2097145, 2097153 }, { 2097146, 2097155 },
	};
	char *text = mem_calloc(1, 3 << 20);
	for (unsigned i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
		ck_assert_uint_eq(pack_element_bytes(text, cases[i].len), cases[i].size);
	mem_free(text);
}
END_TEST

static enum pack_growth queue_growth = PACK_ROOMY;

/* One step in a transaction of its own; is the pack in another block now? */
static bool queue_step(struct pack **pk, bool is_push, bool is_head)
{
	const struct pack *before = *pk;
	tx_begin(&store.sh);
	if (is_push)
		pack_insert(&store.sh, pk, is_head ? pack_first(*pk) : NULL, "some element", 12,
			    queue_growth);
	else
		pack_remove(&store.sh, pk, is_head ? pack_first(*pk) : pack_last(*pk), 1);
	tx_commit(&store.sh);
	return before != *pk;
}

/* The room follows the growth, so that no pattern at the ends costs a copy of all each time. What
 * is counted is new blocks. */
START_TEST(test_queue)
{
	store_open(&store);
	tx_begin(&store.sh);
	struct pack *pk = pack_create(&store.sh, 0, true);
	tx_commit(&store.sh);
	unsigned moves = 0;
	for (unsigned i = 0; i < 500; i++)
		moves += queue_step(&pk, true, i % 2 == 0);
	ck_assert_uint_lt(moves, 60);
	moves = 0;
	for (unsigned i = 0; i < 20000; i++)
		moves += queue_step(&pk, i % 2 == 0, false) + queue_step(&pk, i % 2 == 0, true);
	ck_assert_uint_lt(moves, 60);
	moves = 0;
	for (unsigned i = 0; i < 20000; i++)
		moves += queue_step(&pk, i % 2 == 0, i % 2 != 0);
	ck_assert_uint_lt(moves, 200);
	store_close(&store);
}
END_TEST

/* Every length is tried, because some leave no room in their size class. */
START_TEST(test_room_only_after_a_pop)
{
	enum { PUSHES = 100 };
	queue_growth = PACK_QUEUE;
	store_open(&store);
	for (unsigned length = 100; length < 160; length++) {
		const bool is_head = length % 2 == 0;
		unsigned moves = 0;
		tx_begin(&store.sh);
		struct pack *pk = pack_create(&store.sh, 14, !is_head);
		tx_commit(&store.sh);
		while (pk->count < length)
			(void)queue_step(&pk, true, is_head);
		ck_assert_uint_eq(arena_usable(&store.sh, pk),
				  arena_rounded(sizeof(*pk) + pack_bytes(pk)));
		for (unsigned i = 0; i < PUSHES; i++)
			moves += queue_step(&pk, false, !is_head) + queue_step(&pk, true, is_head);
		ck_assert_uint_le(moves, PUSHES / 4);
		ck_assert_uint_le(arena_usable(&store.sh, pk), pack_bytes(pk) * 5 / 4);
	}
	store_close(&store);
	queue_growth = PACK_ROOMY;
}
END_TEST

/* --- damage ----------------------------------------------------------------------------------- */

/* Walks what pack_check() accepted, in memory of exactly that size. */
static void walk(const uint8_t *p, uint64_t n, uint64_t count)
{
	char digits[PACK_DIGITS_MAX];
	uint64_t at = 0, sum = 0, len;
	while (at < n) {
		const uint8_t *text = pack_text(p + at, digits, &len);
		for (uint64_t i = 0; i < len; i++)
			sum += text[i];
		at += pack_element_size(p + at);
		count--;
	}
	ck_assert_uint_eq(at, n);
	ck_assert_uint_eq(count, 0);
	ck_assert_uint_lt(sum, UINT64_MAX);
}

START_TEST(test_damage)
{
	uint64_t accepted = 0, count;
	seed = getenv("SEED") ? strtoull(getenv("SEED"), NULL, 10) : 1;
	rng_seed(&rng, seed);
	make_values();
	store_open(&store);
	for (unsigned round = 0; round < 5000; round++) {
		tx_begin(&store.sh);
		struct pack *pk = pack_create(&store.sh, 0, true);
		for (uint64_t i = rng_below(&rng, 6); i > 0; i--) {
			const struct value *v = &values[rng_below(&rng, VALUES)];
			if (v->len < 20000)
				pack_insert(&store.sh, &pk, NULL, v->bytes, v->len, PACK_TIGHT);
		}
		uint64_t n = pack_bytes(pk);
		uint64_t kept = n > 0 ? n - rng_below(&rng, n < 3 ? n : 3) : 0;
		uint8_t *copy = mem_alloc(kept > 0 ? kept : 1);
		memcpy(copy, pack_first(pk) != NULL ? pack_first(pk) : (uint8_t *)pk, kept);
		tx_rollback(&store.sh);
		for (uint64_t i = rng_below(&rng, 3); i > 0 && kept > 0; i--)
			copy[rng_below(&rng, kept < 40 ? kept : 40)] = (uint8_t)rng_u64(&rng);
		if (pack_check(copy, kept, &count)) {
			walk(copy, kept, count);
			accepted++;
		}
		mem_free(copy);
	}
	ck_assert_uint_gt(accepted, 250);
	ck_assert_uint_lt(accepted, 4750);
	store_close(&store);
	free_values();
}
END_TEST

START_TEST(test_verify)
{
	store_open(&store);
	tx_begin(&store.sh);
	struct pack *pk = pack_create(&store.sh, 40, true);
	pack_insert(&store.sh, &pk, NULL, "a", 1, PACK_TIGHT);
	pack_insert(&store.sh, &pk, NULL, "17", 2, PACK_TIGHT);
	const struct pack good = *pk;
	ck_assert(pack_verify(pk, 48) && pack_verify(pk, pk->end));
	ck_assert(!pack_verify(pk, pk->end - 1) && !pack_verify(pk, 7));
	const struct pack bad[] = {
		{ .begin = 7, .count = 2, .end = good.end },
		{ .begin = 9, .count = 2, .end = good.end },
		{ .begin = 8, .count = 1, .end = good.end },
		{ .begin = 8, .count = 2, .end = good.end - 1 },
		{ .begin = 8, .count = 2, .end = 4 },
		{ .begin = 8, .count = 0, .end = good.end },
		{ .begin = 8, .count = 2, .end = UINT32_MAX },
	};
	for (unsigned i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
		memcpy(pk, &bad[i], sizeof(*pk));
		ck_assert_msg(!pack_verify(pk, 48), "header %u", i);
	}
	tx_rollback(&store.sh);
	store_close(&store);
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST(test_random),
		TEST(test_format),
		TEST(test_lengths),
		TEST(test_queue),
		TEST(test_room_only_after_a_pop),
		TEST(test_damage),
		TEST(test_verify),
	};

	return RUN_TESTS("store/pack model", tests);
}
