/* Dot arrays against plain ones, with dots near and far and of several nodes, and with rollbacks.
 * SEED: the first seed. */
#include "../unit/test_base.h"
#include "../unit/test_store.h"
#include "bulkhead/base/rand.h"
#include "replication/dot_array.h"

enum { SEEDS = 200, TRANSACTIONS = 30, OPS_PER_TX = 6, DOTS_MAX = 200, NODE_BITS = 12 };

struct state {
	struct dot_array *array;
	uint64_t dots[DOTS_MAX];
	uint64_t count;
};

static struct store store;
static struct rng rng;

/* The dots of a seed drift apart, so that its array takes several widths. */
static uint64_t random_dot(uint64_t base, unsigned step)
{
	const uint64_t bits = rng_below(&rng, 2 * step + 1);
	const uint64_t time = bits > 0 ? rng_u64(&rng) >> (64 - bits) << NODE_BITS : 0;
	return base ^ time ^ (rng_below(&rng, 100) == 0 ? rng_below(&rng, 1 << NODE_BITS) : 0);
}

static void begin(struct state *s, uint64_t base)
{
	s->count = 1 + rng_below(&rng, 20);
	for (uint64_t i = 0; i < s->count; i++)
		s->dots[i] = random_dot(base, (unsigned)(base % 4));
	s->array = dot_array_create_from(&store.sh, s->dots, s->count);
}

static void change(struct state *s, uint64_t dot)
{
	uint64_t at = rng_below(&rng, s->count);
	const uint64_t kind = rng_below(&rng, 8), n = rng_below(&rng, s->count - at + 1);
	if (kind == 0 && n < s->count) {
		dot_array_remove(&store.sh, &s->array, s->count, at, n);
		s->count -= n;
		memmove(s->dots + at, s->dots + at + n, (s->count - at) * DOT_BYTES);
		return;
	}
	if (kind > 2 && s->count < DOTS_MAX) {
		at = kind == 3 ? s->count : at;
		dot_array_insert(&store.sh, &s->array, s->count, at);
		memmove(s->dots + at + 1, s->dots + at, (s->count++ - at) * DOT_BYTES);
	}
	dot_array_set(&store.sh, &s->array, s->count, at, s->dots[at] = dot);
}

static void compare(const struct state *s, unsigned long long seed)
{
	bool is_same = dot_array_verify(s->array, s->count, arena_usable(&store.sh, s->array));
	for (uint64_t i = 0; i < s->count; i++)
		is_same &= dot_array_get(s->array, i) == s->dots[i];
	if (!is_same)
		ck_abort_msg("SEED=%llu: the dots differ", seed);
}

static void run_seed(unsigned long long seed)
{
	struct state s;
	rng_seed(&rng, seed);
	const uint64_t base = rng_u64(&rng) >> 1;
	tx_begin(&store.sh);
	begin(&s, base);
	tx_commit(&store.sh);
	for (unsigned step = 0; step < TRANSACTIONS; step++) {
		const struct state before = s;
		tx_begin(&store.sh);
		for (uint64_t n = rng_below(&rng, OPS_PER_TX); n > 0; n--)
			change(&s, random_dot(base, step));
		compare(&s, seed);
		if (rng_below(&rng, 4) == 0) {
			tx_rollback(&store.sh);
			s = before;
		} else {
			tx_commit(&store.sh);
		}
		compare(&s, seed);
	}
	tx_begin(&store.sh);
	dot_array_free(&store.sh, s.array);
	tx_commit(&store.sh);
}

START_TEST(test_random_changes)
{
	const unsigned long long first = getenv("SEED") ? strtoull(getenv("SEED"), NULL, 10) : 0;
	store_open(&store);
	const uint64_t used = arena_used_bytes(&store.sh);
	for (unsigned long long seed = first; seed < first + SEEDS; seed++)
		run_seed(seed);
	ck_assert_uint_eq(arena_used_bytes(&store.sh), used);
	store_close(&store);
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = { TEST_SLOW(test_random_changes) };
	return RUN_TESTS("store/dot_array", tests);
}
