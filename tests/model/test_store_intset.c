/* Intsets against sorted arrays, with numbers that drift apart from any point, and with rollbacks.
 * A set often passes through its plain form, as in a checkpoint. SEED: the first seed. */
#include "../unit/test_base.h"
#include "../unit/test_store.h"
#include "bulkhead/base/buf.h"
#include "bulkhead/base/rand.h"
#include "types/set/store/set-local.h"

enum { SEEDS = 300, TRANSACTIONS = 64, OPS_PER_TX = 8, NUMBERS_MAX = TRANSACTIONS * OPS_PER_TX };

struct state {
	struct intset *set;
	int64_t numbers[NUMBERS_MAX + 1];
	uint32_t count;
};

static struct store store;
static struct rng rng;
static struct buf plain;
static unsigned seen_widths[2]; /* without and with a base */

static void add(struct state *s, int64_t number, uint64_t expected)
{
	uint32_t at = 0, index;
	while (at < s->count && s->numbers[at] < number)
		at++;
	const bool is_there = at < s->count && s->numbers[at] == number;
	if (intset_find(s->set, number, &index) != is_there || index != at)
		ck_abort_msg("%lld is looked for in the wrong place", (long long)number);
	if (is_there)
		return;
	intset_insert(&store.sh, &s->set, at, number, expected);
	memmove(s->numbers + at + 1, s->numbers + at, (s->count++ - at) * sizeof(number));
	s->numbers[at] = number;
}

static void drop(struct state *s, uint32_t at)
{
	intset_remove(&store.sh, &s->set, at);
	memmove(s->numbers + at, s->numbers + at + 1, (--s->count - at) * sizeof(*s->numbers));
}

/* Puts the image in `plain`, and reads it as an earlier release does. */
static void make_plain(const struct state *s)
{
	uint32_t head[2];
	buf_clear(&plain);
	intset_append_plain(s->set, &plain);
	memcpy(head, plain.data, sizeof(head));
	const unsigned width = head[1];
	bool is_same = head[0] == s->count && (width == 2 || width == 4 || width == 8) &&
		       plain.len == sizeof(head) + s->count * width;
	for (uint32_t i = 0; is_same && i < s->count; i++) {
		uint64_t bits = 0;
		memcpy(&bits, plain.data + sizeof(head) + i * width, width);
		is_same = (int64_t)(bits << (64 - 8 * width)) >> (64 - 8 * width) == s->numbers[i];
	}
	if (!is_same)
		ck_abort_msg("a wrong image");
}

static void reload(struct state *s)
{
	make_plain(s);
	arena_free(&store.sh, s->set);
	s->set = memcpy(arena_alloc(&store.sh, plain.len), plain.data, plain.len);
	if (rng_below(&rng, 2) == 0)
		s->set = intset_shorten(&store.sh, s->set);
}

static void change(struct state *s, uint64_t centre, unsigned bits, unsigned drop_percent)
{
	const uint64_t distance = (uint64_t)((int64_t)rng_u64(&rng) >> (63 - bits));
	if (rng_below(&rng, 100) == 0)
		reload(s);
	else if (s->count > 1 && rng_below(&rng, 100) < drop_percent)
		drop(s, (uint32_t)rng_below(&rng, s->count));
	else
		add(s, (int64_t)(centre + distance), rng_below(&rng, 40));
}

static void compare(const struct state *s, unsigned long long seed)
{
	bool is_same =
		intset_verify(s->set, arena_usable(&store.sh, s->set)) && s->set->count == s->count;
	for (uint32_t i = 0; is_same && i < s->count; i++)
		is_same = intset_at(s->set, i) == s->numbers[i];
	if (!is_same)
		ck_abort_msg("SEED=%llu: the numbers differ", seed);
	seen_widths[s->set->base_bytes > 0] |= 1u << s->set->width;
}

static void begin(struct state *s, int64_t number, uint64_t expected)
{
	tx_begin(&store.sh);
	s->count = 0;
	s->set = intset_create_for(&store.sh, expected, number);
	add(s, number, expected);
	tx_commit(&store.sh);
}

static void end(struct state *s)
{
	tx_begin(&store.sh);
	arena_free(&store.sh, s->set);
	tx_commit(&store.sh);
}

static void run_seed(unsigned long long seed)
{
	static struct state s, before;
	rng_seed(&rng, seed);
	/* Some sets lie around INT64_MAX, and so at both ends of the range. */
	const int64_t centre =
		seed % 8 == 0 ? INT64_MAX : (int64_t)rng_u64(&rng) >> rng_below(&rng, 64);
	begin(&s, centre, 1 + rng_below(&rng, 20));
	for (unsigned step = 0; step < TRANSACTIONS; step++) {
		before = s;
		tx_begin(&store.sh);
		for (uint64_t n = rng_below(&rng, OPS_PER_TX); n > 0; n--)
			change(&s, (uint64_t)centre, step >> seed % 3, step % 32 < 20 ? 10 : 90);
		compare(&s, seed);
		if (rng_below(&rng, 4) == 0) {
			tx_rollback(&store.sh);
			s = before;
		} else {
			tx_commit(&store.sh);
		}
		compare(&s, seed);
	}
	end(&s);
}

START_TEST(test_random_changes)
{
	const unsigned long long first = getenv("SEED") ? strtoull(getenv("SEED"), NULL, 10) : 0;
	store_open(&store);
	buf_init(&plain);
	for (unsigned long long seed = first; seed < first + SEEDS; seed++)
		run_seed(seed);
	ck_assert_uint_eq(arena_used_bytes(&store.sh), 0);
	ck_assert_uint_eq(seen_widths[0], 0x1fe);
	ck_assert_uint_eq(seen_widths[1], 0xfe);
	buf_free(&plain);
	store_close(&store);
}
END_TEST

/* Whatever its range, a window of 100 numbers stays in its block for ten steps on average. */
START_TEST(test_sliding_window)
{
	enum { WINDOW = 100, STEPS = 1000 };
	static struct state s;
	const int64_t start = 1ll << 40;
	store_open(&store);
	for (int64_t distance = 520; distance < 670; distance += 3) {
		unsigned moves = 0;
		begin(&s, start, 1);
		tx_begin(&store.sh);
		for (int64_t i = 1; i < WINDOW + STEPS; i++) {
			const struct intset *before = s.set;
			add(&s, start + i * distance, 0);
			if (i >= WINDOW)
				drop(&s, 0);
			moves += i >= WINDOW && s.set != before;
		}
		tx_commit(&store.sh);
		ck_assert_uint_le(moves, STEPS / 10);
		ck_assert_uint_le(s.set->width, 3);
		end(&s);
	}
	store_close(&store);
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = { TEST_SLOW(test_random_changes),
					    TEST(test_sliding_window) };
	return RUN_TESTS("store/intset", tests);
}
