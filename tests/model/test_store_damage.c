/* Random damage to an arena with values of every type. The check of `worker-crash = verify` must
 * survive all of it, and must find every changed pointer that matters. What it accepts is then read
 * in full, which tells harmless damage from changed data. The counts are printed for the manual.
 * SEED and ROUNDS select other runs.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "bulkhead/base/rand.h"
#include "bulkhead/store/keyspace.h"
#include "../../src/store/arena/arena-local.h"
#include "../unit/test_base.h"
#include "../unit/harness.h"
#include "examples.h"

enum { ROUNDS = 400, LONG_ROUNDS = 100000, RUN_BYTES_MAX = 256, LONG_LIMIT_S = 3600 };
enum damage { BIT, WORD, RUN, POINTER, DAMAGES };
enum outcome { DETECTED, HARMLESS, CHANGED, OUTCOMES };

static struct harness h;
static struct rng rng;
/* Addresses of the words in use that are not 0, and of those that point to a block. */
static struct buf words, pointers;
static uint8_t digest[KEYSPACE_DIGEST_BYTES];

static uint64_t option(const char *name, uint64_t otherwise)
{
	const char *text = getenv(name);
	return text != NULL ? strtoull(text, NULL, 10) : otherwise;
}

static void run_times(const char *line, unsigned first, unsigned count)
{
	for (unsigned i = first; i < first + count; i++) {
		char text[256];
		harness_fill_in(text, sizeof(text), line, "", i);
		const char *reply = harness_reply(&h, text);
		ck_assert_msg(reply[0] != '-', "%s: %s", text, reply);
	}
}

/* Keeps what each example of a write leaves, so a new type is covered without a change here. */
static void fill_by_examples(void)
{
	for (unsigned row = 0; row < COMMAND__COUNT; row++) {
		const struct command *cmd = &command_table[row];
		struct example e;
		char *rest, line[64];
		if (!(cmd->flags & CMD_WRITE) || cmd->where == RUN_ALL ||
		    !command_handler((uint16_t)row) || !example_of(row, &e))
			continue;
		(void)harness_line(&h, "DEL A B C");
		for (char *s = strtok_r(e.setup, "|", &rest); s; s = strtok_r(NULL, "|", &rest))
			(void)harness_line(&h, s);
		(void)harness_line(&h, e.command);
		snprintf(line, sizeof(line), "RENAME A {%u}%u", row % 4, row);
		(void)harness_line(&h, line);
	}
}

static void fill_large_values(void)
{
	h.sh.limits.list_listpack_size = 4;
	h.sh.limits.stream_node_entries = 4;
	run_times("SET {s}# value# EX 1000#", 1, 100);
	run_times("APPEND long piece#", 1, 60);
	run_times("RPUSH list element#", 1, 60);
	run_times("SADD set member#", 1, 140);
	run_times("SADD numbers #", 1, 40);
	run_times("ZADD zset # member#", 1, 140);
	run_times("HSET hash field# value#", 1, 140);
	run_times("HEXPIRE hash 1000# FIELDS 1 field#", 1, 40);
	run_times("XADD stream IDMP producer id# * field #", 1, 40);
	run_times("XGROUP CREATE stream group# 0", 1, 2);
	run_times("XREADGROUP GROUP group1 consumer# COUNT 7 STREAMS stream >", 1, 4);
	run_times("JSON.SET json $ {\"list\":[],\"text\":\"\"}", 1, 1);
	run_times("JSON.SET json $.member# [#,true,\"text\"]", 1, 150);
	run_times("JSON.ARRAPPEND json $.list {\"element\":#.5,\"other\":null}", 1, 100);
	run_times("JSON.STRAPPEND json $.text \t\"one_more_piece_of_the_text_#\"", 1, 100);
	run_times("BF.INSERT layers CAPACITY 4 ITEMS item#", 1, 40);
	run_times("CF.INSERT pages CAPACITY 20000 ITEMS item#", 1, 40);
	run_times("TOPK.RESERVE top 8", 1, 1);
	run_times("TOPK.ADD top item#", 1, 20);
	run_times("ZADD dead # member#", 1, 140);
	run_times("UNLINK dead", 1, 1);
	h.db = 1;
	run_times("SET {flushed}# value", 1, 20);
	run_times("FLUSHDB ASYNC", 1, 1);
}

static void fill_other_state(void)
{
	tx_begin(&h.sh);
	for (uint8_t i = 0; i < 8; i++) {
		const uint8_t sha[HASH_SHA1_SIZE] = { i };
		struct key k;
		key_init(&k, &i, 1);
		(void)scripts_put(&h.sh, sha, "return 1", 8, i < 2);
		channels_set(&h.sh, 0, CHANNEL_SHARD, &i, 1, 1, true);
		tracking_add(&h.sh, i + 1u, &k);
	}
	tx_commit(&h.sh);
}

static void note_words(void *begin, uint64_t bytes)
{
	for (uint8_t *at = begin; at + 8 <= (uint8_t *)begin + bytes; at += 8) {
		void *word;
		memcpy(&word, at, sizeof(word));
		if (word != NULL)
			buf_append(&words, &at, sizeof(at));
		if (arena_is_block(&h.sh, word))
			buf_append(&pointers, &at, sizeof(at));
	}
}

static void find_targets(void)
{
	struct arena_heap *heap = heap_of(&h.sh);
	note_words(heap, sizeof(*heap));
	note_words(chunk_at(heap, 0), heap->hot.end * sizeof(struct chunk));
	for (uint32_t i = heap->table_chunks; i < heap->hot.end; i++) {
		note_words(bitmap_of(heap, i), ARENA_BITMAP_WORDS * sizeof(uint64_t));
		for (uint8_t *at = chunk_memory(heap, i); at < chunk_memory(heap, i + 1); at += 8)
			note_words(at, arena_block_bytes(&h.sh, at));
	}
}

static uint8_t *any_of(const struct buf *addresses)
{
	uint8_t *at;
	memcpy(&at, addresses->data + rng_below(&rng, addresses->len / sizeof(at)) * sizeof(at),
	       sizeof(at));
	return at;
}

static void damage(enum damage kind, uint8_t *at)
{
	const uint64_t random = rng_u64(&rng), choice = rng_below(&rng, 4);
	uint64_t word, other;
	memcpy(&word, at, sizeof(word));
	memcpy(&other, any_of(&pointers), sizeof(other));
	if (kind == BIT)
		word ^= 1ull << random % 64;
	else if (kind == POINTER)
		word = (uint64_t[]){ 0, other, word + 8, random }[choice];
	else
		word = (uint64_t[]){ 0, other, UINT64_MAX, random }[choice];
	memcpy(at, &word, sizeof(word));
	for (uint64_t i = 0; kind == RUN && i < 16 + random % (RUN_BYTES_MAX - 15); i++)
		at[i] = choice == 0 ? 0 : (uint8_t)rng_u64(&rng);
}

static enum outcome judge(void)
{
	uint8_t now[KEYSPACE_DIGEST_BYTES];
	const char *why = NULL;
	if (!arena_attach(&h.sh, h.sh.arena, h.arena_bytes) ||
	    !keyspace_verify(&h.sh, NULL, NULL, NULL, &why))
		return DETECTED;
	keyspace_digest(&h.sh, KEYSPACE_ALL_DBS, now);
	return memcmp(now, digest, sizeof(now)) == 0 ? HARMLESS : CHANGED;
}

static enum outcome try_damage(enum damage kind)
{
	uint8_t *at = any_of(kind == POINTER ? &pointers : &words), saved[RUN_BYTES_MAX];
	memcpy(saved, at, sizeof(saved));
	damage(kind, at);
	const enum outcome outcome = judge();
	memcpy(at, saved, sizeof(saved));
	return outcome;
}

START_TEST(test_damage_is_survived_and_counted)
{
	static const char *const names[DAMAGES] = { "one bit", "one word", "16 to 256 bytes",
						    "a pointer" };
	const uint64_t seed = option("SEED", 1);
	const uint64_t rounds = option("ROUNDS", test_is_long() ? LONG_ROUNDS : ROUNDS);
	rng_seed(&rng, seed);
	harness_open_bytes(&h, 0, 1, 64 << 20);
	h.now_ms = 1800000000000;
	fill_by_examples();
	fill_large_values();
	fill_other_state();
	keyspace_digest(&h.sh, KEYSPACE_ALL_DBS, digest);
	ck_assert_int_eq(judge(), HARMLESS);
	find_targets();
	printf("seed %" PRIu64 ", %" PRIu64 " rounds, %zu words\n", seed, rounds, words.len / 8);
	for (enum damage kind = 0; kind < DAMAGES; kind++) {
		unsigned count[OUTCOMES] = { 0 };
		for (uint64_t i = 0; i < rounds; i++)
			count[try_damage(kind)]++;
		printf("%s: %u detected, %u left the data as it was, %u changed it unnoticed\n",
		       names[kind], count[DETECTED], count[HARMLESS], count[CHANGED]);
		fflush(stdout);
		ck_assert_uint_gt(count[DETECTED], count[CHANGED]);
		ck_assert(kind != POINTER || count[CHANGED] == 0);
	}
	ck_assert_int_eq(judge(), HARMLESS);
	buf_free(&words);
	buf_free(&pointers);
	harness_close(&h);
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		{ "test_damage_is_survived_and_counted", test_damage_is_survived_and_counted,
		  LONG_LIMIT_S },
	};
	return run_tests("store_damage", tests, 1);
}
