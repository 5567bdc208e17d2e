/* What keys cost: bytes per key, and nanoseconds per operation of one worker.
 *
 *   bench_store [keys]     default 1,000,000 keys of 16 bytes with values of 16 bytes */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/base/rand.h"
#include "bulkhead/ipc/region.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/mutate.h"
#include "bulkhead/store/tx.h"
#include "bulkhead/store/upkeep.h"
#include "../unit/read_string.h"

#define ARENA_BYTES (16ull << 30)
enum { KEY_LEN = 16, VALUE_LEN = 16, HOT_KEYS = 1000 };

static struct shard sh;
static uint64_t keys = 1000000;

static void make_key(struct key *k, char name[KEY_LEN + 1], uint64_t n)
{
	memcpy(name, "key:000000000000", KEY_LEN + 1);
	for (unsigned i = KEY_LEN; n != 0; n /= 10)
		name[--i] = (char)('0' + n % 10);
	key_init(k, name, KEY_LEN);
}

static void open_shard(void)
{
	int arena_fd = region_create("bench-arena", ARENA_BYTES);
	int page_fd = region_create("bench-page", SHARDPAGE_BYTES);
	BH_ASSERT(arena_fd >= 0 && page_fd >= 0);
	void *memory = region_map(arena_fd, BH_ARENA_BASE, ARENA_BYTES, true);
	sh.page = region_map(page_fd, BH_SHARDPAGE_BASE, SHARDPAGE_BYTES, true);
	BH_ASSERT(memory != NULL && sh.page != NULL);
	tx_readers_stop(&sh);
	arena_format(&sh, memory, ARENA_BYTES);
	keyspace_format(&sh);
	tx_readers_resume(&sh);
	sh.now_ms = clock_real_ms();
	sh.rng_state[0] = 1;
}

/* The process's own time: the machine may have other things to do. */
static uint64_t cpu_ns(void)
{
	struct timespec t;
	clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &t);
	return (uint64_t)t.tv_sec * 1000000000u + (uint64_t)t.tv_nsec;
}

static void report(const char *what, uint64_t begin_ns, uint64_t n)
{
	double ns = (double)(cpu_ns() - begin_ns) / (double)n;
	printf("%-34s %8.1f ns\n", what, ns);
}

static void op_set(uint64_t n, uint64_t expire_ms)
{
	char name[KEY_LEN + 1], value[VALUE_LEN + 1];
	struct key k;
	make_key(&k, name, n);
	memcpy(value, "value-of-a-key-!", VALUE_LEN);
	tx_begin(&sh);
	struct entry *old = mut_lookup_write(&sh, 0, &k);
	(void)mut_string_set(&sh, 0, &k, old, value, VALUE_LEN, expire_ms);
	tx_commit(&sh);
}

static void op_incr(uint64_t n, uint64_t unused)
{
	char name[KEY_LEN + 1];
	struct key k;
	int64_t number = 0;
	(void)unused;
	make_key(&k, name, n + 1000000000);
	tx_begin(&sh);
	struct entry *e = mut_lookup_write(&sh, 0, &k);
	if (e != NULL)
		(void)entry_int(e, &number);
	(void)mut_counter_add(&sh, 0, &k, e, 1, number + 1);
	tx_commit(&sh);
}

static void op_get(uint64_t n, uint64_t unused)
{
	char name[KEY_LEN + 1];
	struct key k;
	(void)unused;
	make_key(&k, name, n);
	BH_ASSERT(keyspace_find(&sh, 0, &k) != NULL);
}

static void op_direct_get(uint64_t n, uint64_t unused)
{
	static struct buf out;
	char name[KEY_LEN + 1];
	struct key k;
	struct arena_view view = { sh.arena, sh.page, ARENA_BYTES };
	(void)unused;
	make_key(&k, name, n);
	buf_clear(&out);
	BH_ASSERT(read_string(&view, 0, &k, 0, sh.now_ms, &out) == READ_FOUND);
}

static void op_key(uint64_t n, uint64_t unused)
{
	char name[KEY_LEN + 1];
	struct key k;
	(void)unused;
	make_key(&k, name, n);
	__asm__ volatile("" : : "r"(&k) : "memory");
}

static void op_del(uint64_t n, uint64_t unused)
{
	char name[KEY_LEN + 1];
	struct key k;
	(void)unused;
	make_key(&k, name, n);
	tx_begin(&sh);
	struct entry *e = keyspace_find(&sh, 0, &k);
	mut_key_remove(&sh, 0, &k, e, REMOVE_DELETED);
	tx_commit(&sh);
}

static void run(const char *what, uint64_t n, uint64_t range, bool shuffle,
		void (*op)(uint64_t n, uint64_t arg), uint64_t arg)
{
	struct rng rng;
	rng_seed(&rng, 1);
	uint64_t begin = cpu_ns();
	for (uint64_t i = 0; i < n; i++)
		op(shuffle ? rng_below(&rng, range) : i % range, arg);
	report(what, begin, n);
}

static void count_visit(struct entry *e, void *arg)
{
	(void)e;
	++*(uint64_t *)arg;
}

static void bench_scan(void)
{
	uint64_t begin = cpu_ns(), seen = 0, cursor = 0;
	do {
		cursor = keyspace_scan(&sh, 0, cursor, BH_PARTITIONS - 1, count_visit, &seen);
	} while (cursor >> 48 < BH_PARTITIONS);
	report("SCAN per key", begin, seen);
}

int main(int argc, char **argv)
{
	if (argc > 1)
		keys = strtoull(argv[1], NULL, 10);
	open_shard();
	run("(making the key)", keys, keys, true, op_key, 0);
	uint64_t used = arena_used_bytes(&sh), overhead = arena_overhead_bytes(&sh);
	run("SET new key", keys, keys, false, op_set, TTL_NONE);
	double per_key = (double)(arena_used_bytes(&sh) - used) / (double)keys;
	double slack = (double)(arena_overhead_bytes(&sh) - overhead) / (double)keys;
	printf("bytes per key: %.1f in blocks + %.1f of the allocator = %.1f over key and value\n",
	       per_key, slack, per_key + slack - KEY_LEN - VALUE_LEN);
	run("SET overwrite, hot", keys, HOT_KEYS, true, op_set, TTL_NONE);
	run("SET overwrite, all", keys, keys, true, op_set, TTL_NONE);
	run("find, hot", keys, HOT_KEYS, true, op_get, 0);
	run("find, all", keys, keys, true, op_get, 0);
	run("direct read, hot", keys, HOT_KEYS, true, op_direct_get, 0);
	run("direct read, all", keys, keys, true, op_direct_get, 0);
	run("INCR, hot", keys, HOT_KEYS, true, op_incr, 0);
	bench_scan();
	run("SET with expiry, all in order", keys, keys, false, op_set, sh.now_ms + 1000);
	sh.now_ms += 2000;
	uint64_t begin = cpu_ns(), expiring = sh.page->expires[0] / 2;
	while (sh.page->expires[0] > expiring)
		(void)expire_cycle(&sh, 10, 500);
	report("active expiry per key", begin, expiring);
	sh.now_ms -= 2000;
	run("SET new key again", keys, keys, false, op_set, TTL_NONE);
	run("DEL", keys / 2, keys, false, op_del, 0);
	tx_begin(&sh);
	mut_flush(&sh, EFFECT_ALL_DBS);
	tx_commit(&sh);
	begin = cpu_ns();
	while (lazyfree_step(&sh, 500))
		;
	report("lazy free per key", begin, keys / 2);
	printf("left after everything: %llu bytes\n",
	       (unsigned long long)(arena_used_bytes(&sh) - used));
	return 0;
}
