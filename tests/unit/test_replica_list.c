/* Replicated lists. */
#include "bulkhead/store/fold.h"
#include "replica_script.h"
#include "types/list/store/list.h"

static struct net net;

#define ABC "0 RPUSH k a b c; sync; "
#define GIVES "; sync; * LRANGE k 0 -1 = "

static const struct script scripts[] = {
	/* Pushes are ordered by time, and those of one command stay together. */
	{ ABC "1 RPUSH k x y; 0 RPUSH k p q; 1 RPUSH k z" GIVES "a b c x y p q z", NULL },
	{ ABC "1 LPUSH k x y; 0 LPUSH k p q; 1 LPUSH k z" GIVES "z q p y x a b c", NULL },
	{ "0 RPUSH k a; 1 RPUSH k a" GIVES "a a", NULL },
	/* Both nodes pop the same element. */
	{ ABC "0 LPOP k = a; 1 LPOP k = a; 2 RPOP k = c" GIVES "b", "list.removed_stays_removed" },
	{ ABC "0 LMOVE k k LEFT RIGHT; 1 LMOVE k k LEFT RIGHT" GIVES "b c a a", NULL },
	{ ABC "0 LPOP k 2; 1 RPOP k; sync; * EXISTS k = 0", NULL },
	/* An insertion keeps its place without its neighbours. */
	{ ABC "0 LINSERT k AFTER b x; 1 LREM k 0 b" GIVES "a x c", NULL },
	{ ABC "0 LINSERT k AFTER a x; 1 LINSERT k BEFORE b y" GIVES "a y x b c", NULL },
	{ ABC "0 LINSERT k AFTER a x; 1 LTRIM k 2 2" GIVES "x c", "list.observed_remove" },
	/* LSET follows its element. The later one wins, and so does a removal. */
	{ ABC "0 LPUSH k x; 1 LSET k 1 B" GIVES "x a B c", NULL },
	{ ABC "0 LSET k 1 x; 1 LSET k 1 y" GIVES "a y c", "list.last_set_wins" },
	{ ABC "0 LPOP k; 1 LSET k 0 x" GIVES "b c", NULL },
	/* Removals of the key take only what they have seen. */
	{ ABC "1 RPUSH k x; 0 DEL k" GIVES "x", NULL },
	{ ABC "1 RPUSH k x; 0 FLUSHALL" GIVES "x", NULL },
	{ ABC "1 RPUSH k x; 0 RENAME k {k}2" GIVES "x; * LRANGE {k}2 0 -1 = a b c", NULL },
	/* A list that is hidden by a stream goes on merging. */
	{ "2 XADD k 1 f v; 2>1; 0 RPUSH k a b; 0>1; 0 LPOP k; 0>1; 2 DEL k" GIVES "b", NULL },
};

static const char *const commands[] = {
	"RPUSH k # @ #",
	"LPUSH k # @ #",
	"RPUSH k @",
	"LPUSHX k @",
	"RPUSH k # # # #",
	"LINSERT k BEFORE # #",
	"LINSERT k AFTER # #",
	"LINSERT k BEFORE # @",
	"LINSERT k AFTER # @",
	"LSET k # @",
	"LSET k -1 #",
	"LPOP k",
	"RPOP k 2",
	"LREM k 0 #",
	"LREM k -2 #",
	"LTRIM k 1 1#",
	"LMOVE k k LEFT RIGHT",
	"RPOPLPUSH k k",
	"LMOVE k {k}2 RIGHT LEFT",
	"SORT k ALPHA STORE {k}2",
	"COPY k {k}2",
	"RENAME {k}2 k",
	"DEL k",
};

static const struct workload workload = {
	.commands = commands,
	.commands_count = COUNT_OF(commands),
	.views = { "LRANGE k 0 -1", "LRANGE {k}2 0 -1" },
};

START_TEST(test_concurrent_writes)
{
	script_check_all(scripts, COUNT_OF(scripts));
}
END_TEST

START_TEST(test_convergence)
{
	script_check_convergence(&workload);
}
END_TEST

START_TEST(test_lone_writer)
{
	script_check_lone_writer(&workload);
}
END_TEST

START_TEST(test_damage)
{
	script_check_damage(&workload);
}
END_TEST

/* More edits than a merge makes in place. */
START_TEST(test_interleaved_lists)
{
	net_open(&net, 4);
	for (unsigned i = 0; i < 200; i++)
		(void)net_run(&net, i % 2, "RPUSH k %u", i);
	script_run(&net, "0>2; 1>2", true);
	script_run(&net, "0>3; 1>3", false);
	ck_assert_ptr_null(net_difference(&net, 2, 3));
	script_run(&net,
		   "0 LTRIM k -1 -1; sync; * LLEN k = 101; * LRANGE k 97 -1 = 195 197 198 199",
		   false);
	ck_assert_ptr_null(net_difference(&net, 0, 2));
	net_close(&net);
}
END_TEST

/* Without the allocator's rounding, which depends on the build. */
static uint64_t id_bytes(void)
{
	const struct shard *sh = &net.node[0].h.sh;
	struct key k;
	key_init(&k, "k", 1);
	struct list_place at;
	ck_assert(list_seek(fold_read(sh, hidden_db(0, HIDDEN_META + TYPE_LIST), &k), 0, &at));
	uint64_t bytes = pack_bytes(at.pack);
	while (list_next_pack(&at))
		bytes += pack_bytes(at.pack);
	return bytes;
}

START_TEST(test_a_push_costs_a_few_bytes)
{
	enum { PUSHES = 200, ELEMENTS = 100 };
	struct arg argv[2 + ELEMENTS] = { { (const uint8_t *)"RPUSH", 5 } };
	for (size_t i = 1; i < COUNT_OF(argv); i++)
		argv[i] = (struct arg){ (const uint8_t *)"k", 1 };
	net_open(&net, 1);
	for (unsigned i = 0; i < PUSHES; i++)
		net_run_argv(&net, 0, COUNT_OF(argv), argv);
	ck_assert_uint_le(id_bytes(), 12ull * PUSHES);
	net_close(&net);
}
END_TEST

START_TEST(test_ids_stay_short)
{
	enum { INSERTS = 200 };
	net_open(&net, 2);
	script_run(&net, "0 RPUSH k a; 0 RPUSH k b; 0 RPUSH k c", false);
	for (unsigned i = 0; i < INSERTS; i++)
		(void)net_run(&net, 0, "LINSERT k %s b %u", i % 2 ? "BEFORE" : "AFTER", i);
	ck_assert_uint_le(id_bytes(), 48ull * INSERTS);
	/* The worst case, always between the two newest elements, adds about a byte each time. */
	for (unsigned i = INSERTS; i < 2 * INSERTS; i++)
		(void)net_run(&net, 0, "LINSERT k %s %u %u", i % 2 ? "BEFORE" : "AFTER", i - 1, i);
	ck_assert_uint_le(id_bytes(), (48ull + INSERTS) * INSERTS);
	script_run(&net, "sync; * LLEN k = 403", false);
	ck_assert_ptr_null(net_difference(&net, 0, 1));
	net_close(&net);
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST_SLOW(test_concurrent_writes), TEST_SLOW(test_convergence),
		TEST_SLOW(test_lone_writer),       TEST_SLOW(test_damage),
		TEST_SLOW(test_interleaved_lists), TEST_SLOW(test_a_push_costs_a_few_bytes),
		TEST_SLOW(test_ids_stay_short),
	};
	return RUN_TESTS("replica/list", tests);
}
