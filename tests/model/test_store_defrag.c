/* Defragmentation against a reference: two shards run the same commands, and only one of them is
 * defragmented. Seed: BULKHEAD_TEST_SEED.
 */
#include <stdio.h>

#include "../unit/test_base.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/defrag.h"
#include "bulkhead/store/mutate.h"
#include "bulkhead/store/replicated.h"
#include "bulkhead/store/tx.h"
#include "bulkhead/store/upkeep.h"
#include "commands.h"

/* The undo check compares the whole arena after each transaction. */
#ifdef BH_UNDO_CHECK
enum { ELEMENTS = 100, ROUNDS = 300 };
#else
enum { ELEMENTS = 2000 };
#define ROUNDS TEST_ROUNDS(20000u)
#endif
enum { FILLERS_MAX = 1 << 17, LINE_BYTES = 256 };

static struct harness subject, reference;
static struct harness *const both[] = { &subject, &reference };
static struct commands commands;
static struct defrag pass;

/* # is a number. One hash tag makes the keyspace's tables large too. */
static const char *const additions[] = {
	"set {t}string# v# ex 100000",
	"setrange {t}raw# 200 v#",
	"sadd {t}intset# # 1",
	"hset {t}pack# f # g #",
	"hexpire {t}pack# 100000 fields 1 f",
	"rpush list e#",
	"sadd set m#",
	"zadd zset 1 m#",
	"hset hash f# v#",
	"hexpire hash 100000 fields 1 f#",
	"xadd stream * f #",
	"xgroup create stream g# 0",
	"xreadgroup group g0 c# count 1 streams stream >",
};
static const char *const removals[] = {
	"del {t}string# {t}pack#",
	"lpop list 3",
	"lrem list 1 e#",
	"srem set m#",
	"zrem zset m#",
	"hdel hash f#",
	"xgroup delconsumer stream g0 c#",
	"xgroup destroy stream g1#",
};
#define COUNT(array) (sizeof(array) / sizeof(*(array)))

static uint64_t below(uint64_t n)
{
	return rng_below(&commands.rng, n);
}

static bool run(const char *pattern, uint64_t number)
{
	char line[LINE_BYTES];
	harness_fill_in(line, sizeof(line), pattern, "", number);
	bool is_ok = harness_line(&subject, line);
	ck_assert(harness_line(&reference, line) == is_ok);
	return is_ok;
}

static void open_shards(bool has_dots)
{
	const char *text = getenv("BULKHEAD_TEST_SEED");
	unsigned long long seed = text != NULL ? strtoull(text, NULL, 0) : 1;
	printf("seed %llu\n", seed);
	commands = (struct commands){ .on = &subject };
	rng_seed(&commands.rng, seed);
	for (unsigned i = 0; i < COUNT(both); i++) {
		struct shard *sh = &both[i]->sh;
		harness_open(both[i], i, 2);
		both[i]->shards = 1;
		sh->index = 0; /* each owns all keys */
		both[i]->now_ms = sh->now_ms = 1800000000000ULL;
		memcpy(sh->rng_state, commands.rng.s, sizeof(sh->rng_state));
		sh->limits.hash_listpack_entries = sh->limits.set_listpack_entries = 4;
		sh->limits.zset_listpack_entries = sh->limits.stream_node_entries = 4;
		sh->limits.list_listpack_size = 2;
		tx_begin(sh);
		if (has_dots)
			mut_membership(sh, MEMBERSHIP_ALL, 1);
		for (unsigned db = BH_DBS; has_dots && db < ALL_DBS; db += HIDDEN_DBS - 1) {
			struct key k;
			key_init(&k, "hidden", 6);
			(void)mut_string_set(sh, db, &k, NULL, "v", 1, 0);
			replicated_reserve_span(sh, k.partition);
		}
		tx_commit(sh);
	}
	defrag_init(&pass, &subject.sh);
}

static void populate(void)
{
	for (unsigned n = 0; n < ELEMENTS; n++) {
		for (unsigned i = 0; i < COUNT(additions); i++)
			ck_assert_msg(run(additions[i], n), "%s", additions[i]);
	}
}

static void compare(void)
{
	uint8_t digests[COUNT(both)][KEYSPACE_DIGEST_BYTES];
	harness_verify(&subject);
	for (unsigned i = 0; i < COUNT(both); i++)
		keyspace_digest(&both[i]->sh, KEYSPACE_ALL_DBS, digests[i]);
	ck_assert_mem_eq(digests[0], digests[1], KEYSPACE_DIGEST_BYTES);
	ck_assert_uint_eq(subject.sh.page->hlc, reference.sh.page->hlc);
}

static void close_shards(void)
{
	compare();
	defrag_fini(&pass);
	buf_free(&commands.payload);
	harness_close(&subject);
	harness_close(&reference);
}

/* Makes another chunk the allocation target of each size class up to 1 KiB, so that even a small
 * dataset has to move. */
static void displace(void)
{
	static void *fillers[FILLERS_MAX];
	struct shard *sh = &subject.sh;
	size_t n = 0;
	tx_begin(sh);
	for (size_t bytes = 1; bytes <= 1024; bytes = arena_rounded(bytes) + 1) {
		for (size_t i = 0; i <= ARENA_CHUNK_BYTES / arena_rounded(bytes); i++)
			fillers[n++] = arena_alloc(sh, bytes);
	}
	while (n > 0)
		arena_free(sh, fillers[--n]);
	tx_commit(sh);
}

static void restart_pass(void)
{
	displace();
	defrag_fini(&pass);
	defrag_init(&pass, &subject.sh);
	pass.is_thorough = true;
}

static void run_any_command(void)
{
	const struct shapes *s = commands_any_row(&commands);
	const struct command *cmd = &command_table[s->row];
	if (!(cmd->flags & CMD_WRITE) || cmd->first_key == 0)
		return;
	commands_row_line(&commands, s);
	for (unsigned i = 0; i < COUNT(both); i++)
		(void)harness_row(both[i], cmd, commands.argc, commands.argv);
}

static void run_model(bool has_dots)
{
	open_shards(has_dots);
	populate();
	restart_pass();
	for (unsigned round = 0; round < ROUNDS; round++) {
		(void)run(additions[below(COUNT(additions))], below(ELEMENTS));
		(void)run(removals[below(COUNT(removals))], below(ELEMENTS));
		run_any_command();
		(void)lazyfree_step(&subject.sh, 0);
		for (uint64_t steps = below(30); steps > 0; steps--) {
			if (!defrag_step(&pass)) {
				compare();
				restart_pass();
			}
		}
	}
	ck_assert_uint_gt(subject.sh.page->stats.defrag_hits, ELEMENTS);
	close_shards();
}

START_TEST(test_defrag_between_random_commands)
{
	run_model(false);
}
END_TEST

START_TEST(test_defrag_between_random_commands_with_dots)
{
	run_model(true);
}
END_TEST

START_TEST(test_defrag_visits_every_block_once)
{
	open_shards(true);
	populate();
	restart_pass();
	const struct shard *sh = &subject.sh;
	while (defrag_step(&pass))
		;
	uint64_t pinned = arena_usable(sh, sh->arena->root);
	ck_assert_uint_eq(pass.scanned_bytes + pinned, arena_used_bytes(sh));
	close_shards();
}
END_TEST

START_TEST(test_defrag_resumes_in_a_list_that_has_changed)
{
	static const char *const changes[] = {
		"lpop list 12", "ltrim list -8 -1", "ltrim list 0 5",    "ltrim list 0 0",
		"del list",     "set list x",       "rename list other", "flushall async",
	};
	for (unsigned i = 0; i < COUNT(changes); i++) {
		open_shards(false);
		for (unsigned n = 0; n < 40; n++)
			ck_assert(run("rpush list a# b# c# d# e# f# g# h#", n));
		restart_pass();
		while (pass.value.position == 0)
			ck_assert(defrag_step(&pass));
		for (unsigned n = 0; n < 4; n++)
			ck_assert(defrag_step(&pass));
		ck_assert(run(changes[i], 0));
		while (lazyfree_step(&subject.sh, 0) || defrag_step(&pass))
			;
		close_shards();
	}
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST_SLOW(test_defrag_between_random_commands),
		TEST_SLOW(test_defrag_between_random_commands_with_dots),
		TEST_SLOW(test_defrag_visits_every_block_once),
		TEST_SLOW(test_defrag_resumes_in_a_list_that_has_changed),
	};
	return RUN_TESTS("store_defrag", tests);
}
