/* Replicated filters. */
#include "replica_script.h"

static struct net net;

#define BLOOM "0 BF.RESERVE k 0.0001 2; 0 BF.ADD k a; sync; "
#define SKETCH "0 CMS.INITBYDIM k 100 3; 0 CMS.INCRBY k a 1; sync; "
#define CUCKOO "0 CF.ADD k a; sync; "

static const struct script scripts[] = {
	/* Bloom filters keep all items and count them, also if one side or both have scaled. */
	{ BLOOM "1 BF.ADD k b; 2 BF.ADD k c; sync; * BF.MEXISTS k a b c d = 1 1 1 0; "
		"* BF.CARD k = 3",
	  "filter.subtotal" },
	{ BLOOM "0 BF.MADD k b c d e f g; 1 BF.MADD k x y; sync; * BF.MEXISTS k b g x y = 1 1 1 1; "
		"* BF.INFO k FILTERS = 3",
	  NULL },
	{ "0 BF.ADD k a; 1 BF.ADD k b; sync; 2 BF.ADD k c; sync; * BF.MEXISTS k a b c = 1 1 1",
	  NULL },
	/* An item in a layer of a version that is removed stays with the other version. */
	{ "0 BF.INSERT k CAPACITY 1 ITEMS a b; 1 BF.INSERT k CAPACITY 1 ITEMS c; 0>1; "
	  "1 BF.ADD k d; 0 DEL k; sync; * BF.MEXISTS k a b c d = 0 0 1 1",
	  NULL },
	/* So does one that shares bits with the removed version. */
	{ "0 BF.INSERT k CAPACITY 12 ITEMS 1 2 3 4 5 6 7 8; 1 BF.INSERT k CAPACITY 12 ITEMS c; "
	  "0>1; 1 BF.MADD k d e = 1 1; 0 DEL k; sync; * BF.MEXISTS k c d e = 1 1 1",
	  NULL },
	/* Of different shapes the later wins. */
	{ "0 BF.ADD k a; 1 BF.INSERT k CAPACITY 9 ITEMS b; sync; * BF.MEXISTS k a b = 0 1", NULL },
	/* A removal takes the filters that it has seen. */
	{ BLOOM "1 BF.ADD k b; 0 DEL k; sync; * EXISTS k = 0", NULL },
	{ BLOOM "1 DEL k; 1 BF.ADD k b; 0 FLUSHALL; sync; * BF.MEXISTS k a b = 0 1", NULL },
	/* Sketches add up, to the largest count. */
	{ SKETCH "0 CMS.INCRBY k a 2; 1 CMS.INCRBY k a 400; 1>2; 2 CMS.INCRBY k a 8; sync; "
		 "* CMS.QUERY k a = 411; * CMS.INFO k ~ count 411",
	  NULL },
	{ SKETCH "1 CMS.INCRBY k a 4000000000; 2 CMS.INCRBY k a 4000000000; sync; "
		 "* CMS.QUERY k a = 4294967295",
	  NULL },
	{ "* CMS.INITBYDIM k 9 2; * CMS.INCRBY k a 5; sync; * CMS.QUERY k a = 15", NULL },
	{ SKETCH "0 CMS.MERGE k 1 k WEIGHTS 7; 1 CMS.INCRBY k a 2; sync; * CMS.QUERY k a = 7",
	  NULL },
	/* The other types lose nothing while nodes take turns. Otherwise one side wins whole. */
	{ CUCKOO "1 CF.ADD k b; sync; 1 CF.DEL k a; sync; 0 CF.ADD k c; sync; "
		 "* CF.MEXISTS k a b c = 0 1 1",
	  NULL },
	{ CUCKOO "1 CF.ADD k b; 0 CF.ADD k c; sync; * CF.MEXISTS k a b c = 1 1 0", NULL },
	{ CUCKOO "1 CF.ADD k b; 2 CF.ADD k c; sync; * CF.MEXISTS k a b c = 1 0 1", NULL },
	{ "0 TOPK.RESERVE k 2; sync; 1 TOPK.ADD k b; 2 TOPK.ADD k c; sync; * TOPK.LIST k = c",
	  NULL },
	/* A filter that another type hides goes on merging. */
	{ "2 CF.ADD k x; 2>1; 0 BF.ADD k a; 0>1; 0 BF.ADD k b; 0>1; 2 DEL k; sync; "
	  "* BF.MEXISTS k a b = 1 1",
	  NULL },
};

#define THRICE(...) __VA_ARGS__, __VA_ARGS__, __VA_ARGS__
#define GENERIC "COPY k {k}2", "RENAME {k}2 k", "DEL k"

static const char *const bloom[] = { THRICE(THRICE("BF.INSERT k CAPACITY 2 ITEMS @ #",
						   "BF.INSERT k CAPACITY 2 ITEMS @")),
				     "BF.RESERVE k 0.01 #000", GENERIC, "BF.LOADCHUNK k 3 ##" };
static const char *const cms[] = { THRICE(THRICE("CMS.INCRBY k # ## @ 1", "CMS.INITBYDIM k 5 2")),
				   "CMS.INITBYDIM k #000 2", "CMS.INCRBY k # 3#########",
				   "CMS.MERGE k 2 k {k}2", GENERIC };
static const char *const mixed[] = { THRICE("CF.INSERT k CAPACITY 4 ITEMS # # #", "CF.DEL k #",
					    "TOPK.INCRBY k # # @ #"),
				     "TOPK.RESERVE k 3 2 2 1",
				     "TOPK.RESERVE k 3 2 2 1",
				     "CF.COMPACT k",
				     "BF.ADD k #",
				     GENERIC };

static const struct workload workloads[] = {
	{ bloom, COUNT_OF(bloom), NULL, { "BF.DEBUG k", "BF.MEXISTS k 0 1 2 3" } },
	{ cms, COUNT_OF(cms), NULL, { "CMS.INFO k", "CMS.QUERY k 0 1 2 3" } },
	{ mixed, COUNT_OF(mixed), NULL, { "CF.INFO k", "TOPK.LIST k WITHCOUNT" } },
};

START_TEST(test_concurrent_writes)
{
	script_check_all(scripts, COUNT_OF(scripts));
}
END_TEST

START_TEST(test_random_histories)
{
	if (!test_is_long())
		setenv("ROUNDS", "12", 0);
	for (size_t i = 0; i < COUNT_OF(workloads); i++) {
		script_check_convergence(&workloads[i]);
		/* Without BF.LOADCHUNK, which clears no bits on a member (docs/use/FILTERS.md). */
		struct workload alone = workloads[i];
		alone.commands_count -= alone.commands == bloom;
		script_check_lone_writer(&alone);
		script_check_damage(&workloads[i]);
	}
}
END_TEST

START_TEST(test_restarts_leave_no_shares_behind)
{
	net_open(&net, SCRIPT_WRITERS);
	script_run(&net, SKETCH "sync", false);
	for (unsigned i = 0; i < 4; i++) {
		net_recover(&net, 0, net.node[0].wal.len);
		script_run(&net, "0 CMS.INCRBY k a 10; sync", i % 2 != 0);
		ck_assert_uint_eq(net_metadata(&net, 1), 3);
		net.now_ms += 10000;
		net_settle(&net);
		script_run(&net, "0 CMS.INCRBY k a 100; sync", i % 2 != 0);
		ck_assert_uint_eq(net_metadata(&net, 0) + net_metadata(&net, 1), 2);
	}
	script_run(&net, "* CMS.QUERY k a = 441", false);
	net_close(&net);
}
END_TEST

START_TEST(test_a_write_costs_little_in_a_large_filter)
{
	static const char *const lines[][2] = {
		{ "BF.RESERVE k 0.01 10000000", "BF.ADD k #" },
		{ "CF.RESERVE k 10000000", "CF.ADD k #" },
		{ "CMS.INITBYDIM k 500000 5", "CMS.INCRBY k # 1" },
		{ "TOPK.RESERVE k 10 250000 5 0.9", "TOPK.ADD k #" },
	};
	net_open(&net, 2);
	for (unsigned i = 0; i < 10 * COUNT_OF(lines); i++) {
		const size_t wal_bytes = net.node[0].wal.len;
		const char *line = i % 10 == 9 ? "DEL k" : lines[i / 10][i % 10 > 0];
		char filled[64];
		harness_fill_in(filled, sizeof(filled), line, "", i);
		ck_assert(net_run(&net, 0, "%s", filled)[0] != '-');
		ck_assert_uint_lt(net.node[0].wal.len - wal_bytes, 400);
		ck_assert_uint_lt(net_send_deltas(&net, 0, 1, UINT64_MAX), 400);
		ck_assert_ptr_null(net_difference(&net, 0, 1));
	}
	net_close(&net);
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST_SLOW(test_concurrent_writes),
		TEST_SLOW(test_random_histories),
		TEST_SLOW(test_restarts_leave_no_shares_behind),
		TEST_SLOW(test_a_write_costs_little_in_a_large_filter),
	};
	return RUN_TESTS("replica/filter", tests);
}
