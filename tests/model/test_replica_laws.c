/* Random histories on three replicas, with deltas and states delivered at random and WAL tails
 * lost: per type, and with every command that a shard runs. Merge must be commutative, associative
 * and idempotent, deltas and states must agree, and recovery must restore the same replica.
 * SEED=n runs one history and prints it. */
#include <inttypes.h>
#include <stdio.h>

#include "../unit/replica_net.h"
#include "../unit/test_base.h"
#include "../unit/test_child.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/effect/effect.h"
#include "bulkhead/store/compact.h"
#include "bulkhead/store/keyspace.h"
#include "bulkhead/store/prune.h"
#include "commands.h"

enum { WRITERS = 3, LEFT = 3, RIGHT = 4, NODES = 5, STEPS = 120, LINES_MAX = 16 };

/* Each # is a random digit. The last family mixes the others; after it come all commands. */
static const char *const families[][LINES_MAX] = {
	{ "SET k #", "SET k v# PX #1", "INCRBY k #", "DECR k", "INCRBYFLOAT k 0.#", "APPEND k #" },
	{ "SETBIT k 1# 1", "SETBIT k 1# 0", "SETBIT k # 1", "BITFIELD k SET u7 # 1#",
	  "SETRANGE k # ##", "APPEND k #", "BITFIELD k OVERFLOW FAIL INCRBY u1 1## 9" },
	{ "PFADD k ### ###", "PFADD k ###", "PFCOUNT k", "PFDEBUG TODENSE k", "PFMERGE k {k}2" },
	{ "HSET k f # # v", "HDEL k f #", "HINCRBY k f #", "HINCRBYFLOAT k f 0.#",
	  "HPEXPIRE k #1 FIELDS 1 f", "HPERSIST k FIELDS 1 f", "HGETALL k" },
	{ "SADD k # m", "SREM k # # m", "SPOP k", "SUNIONSTORE k k {k}2" },
	{ "ZADD k # m # #", "ZINCRBY k 0.# m", "ZINCRBY k # #", "ZREM k m", "ZPOPMIN k 2" },
	{ "LPUSH k # #", "RPUSH k #", "LPOP k", "LSET k 1 #", "LINSERT k AFTER # #",
	  "LTRIM k 1 #" },
	{ "XADD k * f #", "XADD k #-1 f #", "XTRIM k MAXLEN #", "XDEL k #-1" },
};
enum { FAMILIES = sizeof(families) / sizeof(families[0]), MIXED = FAMILIES, ALL_COMMANDS };
static const char *const generic[LINES_MAX] = {
	"DEL k", "DEL k", "PEXPIRE k #1", "PERSIST k", "COPY k {k}2 REPLACE", "RENAME {k}2 k"
};

/* Further families, in histories with transactions. */
static const char *const others[][LINES_MAX] = {
	{ "JSON.SET k $ [#,[#]]", "JSON.NUMINCRBY k $[0] #", "JSON.ARRAPPEND k $[1] #",
	  "JSON.ARRPOP k $[1]", "JSON.DEL k" },
	{ "SETBIT k 3### 1", "SETRANGE k 4## #", "BITFIELD k GET u1 0 INCRBY u7 3### 1",
	  "SETBIT k 3### 0", "APPEND k #" },
	{ "BF.ADD k #", "CF.ADD k #", "CF.DEL k #", "CMS.INITBYDIM k 9 2", "CMS.INCRBY k # #",
	  "TOPK.RESERVE k 2", "TOPK.ADD k #" },
	{ "XADD k * f #", "XGROUP CREATE k g 0 MKSTREAM", "XREADGROUP GROUP g c STREAMS k >",
	  "XGROUP DESTROY k g" },
};

static struct net net;
static struct commands gen;
static uint64_t seed;
static bool is_verbose, has_transactions;

static unsigned below(unsigned n)
{
	return (unsigned)(rng_u64(&gen.rng) % n);
}

static void write_any_command(unsigned node)
{
	gen.on = &net.node[node].h;
	const struct shapes *row = commands_any_row(&gen);
	commands_row_line(&gen, row);
	for (uint32_t i = 0; is_verbose && i < gen.argc; i++)
		printf("%.*s ", (int)(gen.argv[i].len < 40 ? gen.argv[i].len : 40),
		       (const char *)gen.argv[i].ptr);
	net_run_argv(&net, node, gen.argc, gen.argv);
	if (row->row == COMMAND_dump)
		commands_keep_payload(&gen);
}

static char *draw_line(unsigned family)
{
	static char line[64];
	const char *const *lines =
		below(6) == 0 ? generic : families[family == MIXED ? below(FAMILIES) : family];
	if (has_transactions && family == MIXED && below(3) != 0)
		lines = below(4) == 0 ? generic
				      : others[seed / 40 % (sizeof(others) / sizeof(others[0]))];
	const char *shape = NULL;
	while (shape == NULL)
		shape = lines[below(LINES_MAX)];
	snprintf(line, sizeof(line), "%s", shape);
	for (char *c = line; (c = strchr(c, '#')) != NULL;)
		*c = (char)('0' + below(10));
	if (is_verbose)
		printf("%s; ", line);
	return line;
}

static void run_in_tx(char *line)
{
	struct arg argv[WORDS_MAX];
	uint32_t argc = 0;
	for (char *word; (word = strsep(&line, " ")) != NULL;)
		argv[argc++] = (struct arg){ (const uint8_t *)word, (uint32_t)strlen(word) };
	const struct tx_savepoint before = tx_save(&gen.on->sh);
	if (!harness_in_tx(gen.on, command_find(argc, argv, &(bool){ false }), argc, argv))
		tx_rollback_to(&gen.on->sh, &before);
}

/* A long scratch value makes the operations and effects worth pruning. */
static void write_transaction(unsigned family, unsigned node)
{
	char scratch[2 * PRUNE_BYTES_MIN];
	struct shard *sh = &net.node[node].h.sh;
	struct tx_scope scope;
	gen.on = &net.node[node].h;
	gen.on->now_ms = ++net.now_ms;
	snprintf(scratch, sizeof(scratch), "SET scratch %0*d", PRUNE_BYTES_MIN, 0);
	tx_begin(sh);
	tx_scope_begin(sh, &scope);
	run_in_tx(scratch);
	for (unsigned left = 2 + below(8); left > 0; left--)
		run_in_tx(below(6) == 0 ? (char[]){ "DEL k" } : draw_line(family));
	run_in_tx((char[]){ "DEL scratch" });
	const size_t ops_len = sh->recording.ops.len;
	effect_prune(sh, &sh->journal.frame, 0);
	tx_scope_compact(sh, &scope);
	BH_ASSERT(sh->recording.ops.len + PRUNE_BYTES_MIN < ops_len);
	tx_commit(sh);
}

static void write_something(unsigned family, unsigned node)
{
	if (family == ALL_COMMANDS)
		write_any_command(node);
	else if (has_transactions && below(3) == 0)
		write_transaction(family, node);
	else
		(void)net_run(&net, node, "%s", draw_line(family));
}

static void expect_equal(unsigned a, unsigned b, const char *law)
{
	const char *difference = net_difference(&net, a, b);
	if (difference != NULL)
		panic("SEED=%" PRIu64 ": %s: nodes %u and %u differ in the %s", seed, law, a, b,
		      difference);
}

static void run_history(unsigned family)
{
	size_t durable[WRITERS] = { 0 };
	for (unsigned step = 0; step < STEPS; step++) {
		unsigned node = below(WRITERS), peer = (node + 1 + below(WRITERS - 1)) % WRITERS;
		unsigned choice = below(200);
		if (is_verbose)
			printf("\nnode %u, peer %u, choice %u: ", node, peer, choice);
		if (choice % 4 == 0)
			net_fold(&net, choice < 130 ? node : peer);
		if (choice < 130) {
			write_something(family, node);
		} else if (choice < 175) {
			(void)net_send_deltas(&net, node, peer, 1 + below(20));
		} else if (choice < 187) {
			net_send_state(&net, node, peer);
		} else if (choice < 192) {
			durable[node] = net.node[node].wal.len;
		} else if (choice < 194) {
			net_recover(&net, node, durable[node]);
		} else if (choice < 197) {
			(void)replica_maintain(net.node[node].replica);
		} else {
			net_settle(&net);
			expect_equal(node, peer, "convergence");
		}
	}
}

static void check_laws(void)
{
	net_send_state(&net, 0, LEFT);
	expect_equal(0, LEFT, "a state holds what clients read");
	net_send_state(&net, 1, LEFT);
	net_send_state(&net, 1, RIGHT);
	net_send_state(&net, 0, RIGHT);
	expect_equal(LEFT, RIGHT, "commutativity");
	net_send_state(&net, 0, LEFT);
	(void)net_send_deltas(&net, 0, LEFT, UINT64_MAX);
	expect_equal(LEFT, RIGHT, "idempotence");
	net_send_state(&net, 2, LEFT);
	net_send_state(&net, 2, 1);
	net_send_state(&net, 1, RIGHT);
	expect_equal(LEFT, RIGHT, "associativity");
	net_recover(&net, RIGHT, net.node[RIGHT].wal.len);
	net_sync(&net, false);
	for (unsigned node = 0; node < NODES; node++)
		expect_equal(node, LEFT, "deltas, states and recovery agree");
}

static void run_seed(void)
{
	unsigned family = (unsigned)(seed % (ALL_COMMANDS + 1));
	has_transactions = seed / (ALL_COMMANDS + 1) % 4 == 1;
	rng_seed(&gen.rng, seed);
	net_open(&net, NODES);
	net.count = WRITERS;
	run_history(family);
	net.count = NODES;
	check_laws();
	if (family != ALL_COMMANDS) {
		(void)net_run(&net, 0, "DEL k {k}2");
		net_settle(&net);
		for (unsigned node = 0; node < NODES; node++) {
			if (net_metadata(&net, node) + keyspace_count(&net.node[node].h.sh, 0) > 0)
				panic("SEED=%" PRIu64 ": node %u keeps something after DEL", seed,
				      node);
		}
	}
	net_close(&net);
	buf_free(&gen.payload);
}

static void run_seeds(void)
{
#ifdef BH_UNDO_CHECK
	uint64_t last = test_rounds(30);
#else
	uint64_t last = test_rounds(400);
#endif
	const char *given = getenv("SEED");
	is_verbose = given != NULL;
	setvbuf(stdout, NULL, _IONBF, 0);
	seed = given != NULL ? last = strtoull(given, NULL, 10) : 0;
	for (; seed <= last; seed++)
		run_seed();
}

START_TEST(test_merge_laws)
{
	run_seeds();
}
END_TEST

#ifdef BH_FAULT
START_TEST(test_planted_bugs_are_caught)
{
	static const char *const bugs[] = {
		"replica.siblings", "replica.union",  "replica.resets",
		"replica.ranges",   "replica.causal", "replica.epochs"
	};
	setenv("ROUNDS", "400", 1);
	for (size_t i = 0; i < sizeof(bugs) / sizeof(bugs[0]); i++) {
		struct child c;
		setenv("BULKHEAD_BREAK", bugs[i], 1);
		child_run(&c, run_seeds);
		ck_assert_msg(c.status != 0 && strstr(c.text, "SEED="), "%s is not caught: %s",
			      bugs[i], c.text);
	}
}
END_TEST
#endif

int main(void)
{
	const struct test_entry tests[] = {
		TEST_SLOW(test_merge_laws),
#ifdef BH_FAULT
		TEST_SLOW(test_planted_bugs_are_caught),
#endif
	};
	return RUN_TESTS("replica_laws", tests);
}
