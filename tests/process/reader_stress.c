/* Direct reads against a writer that never rests: one writing process and several readers over real
 * memfds, and a writer that is killed with SIGKILL at random moments and replaced by a successor.
 *
 *   reader_stress [seconds [seed]]
 *
 * Every value says which key and which version it is, down to its last byte. A reader fails if a
 * value is not exactly what some version of this key was, if a version was rolled back, if it is
 * older than what had been committed before the read began or than what the reader saw before, or
 * if a key that is always there is absent. Around the keys that are watched the tables grow and
 * shrink by thousands of others. Collections are checked in the same way. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/num.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/base/rand.h"
#include "bulkhead/ipc/region.h"
#include "bulkhead/store/mutate.h"
#include "bulkhead/store/tx.h"
#include "bulkhead/store/upkeep.h"
#include "../unit/read_collection.h"
#include "../unit/read_string.h"

/* Readers must not inherit what the parent marked as free memory: what they read may be just
 * that. */
#ifdef __SANITIZE_ADDRESS__
#include <sanitizer/asan_interface.h>
#define STRESS_UNPOISON(p, n) __asan_unpoison_memory_region((p), (n))
#else
#define STRESS_UNPOISON(p, n) ((void)0)
#endif

#define ARENA_BYTES (256ull << 20)
#define NOW_MS 1700000000000ull

enum {
	READERS = 3,
	KEYS = 100,      /* watched; the even ones are always there */
	COLLECTIONS = 4, /* numbered from KEYS; always there */
	FILLERS = 4000,
	FILLER_BURST = 40,
	KILL_EVERY_MS_MAX = 120,
	KILL_AFTER_TX = 20, /* a writer lives at least that long, however slow it is */
	PATIENCE_S = 120,   /* more, for readers that got too little */
	VALUE_MAX = 17000,
	TEXT_HEAD = 13,   /* 'T', key, version */
	FOUND_MIN = 1000, /* of each reader; fewer would prove little */
};

/* Written by the writer, but for the readers' rows. */
struct state {
	_Atomic uint64_t committed
		[KEYS]; /* newest version, told after its commit; 0: removed or never there */
	_Atomic uint64_t done;         /* horizon of everything told here */
	_Atomic uint64_t next_version; /* even versions are committed, odd ones rolled back */
	_Atomic uint64_t transactions;
	struct tally {
		uint64_t found, absent, ask, collections;
	} tally[READERS];
};

static struct {
	int arena, page, state;
} fds;
static struct state *state;
static struct shard sh;
static uint64_t seed = 1;

static void key_name(struct key *k, char name[32], uint64_t n)
{
	int len = snprintf(name, 32, "{%d}key:%d", (int)(n % 3), (int)n);
	key_init(k, name, (size_t)len);
}

static uint64_t mix(uint64_t n)
{
	n = (n ^ n >> 30) * 0xbf58476d1ce4e5b9ull;
	n = (n ^ n >> 27) * 0x94d049bb133111ebull;
	return n ^ n >> 31;
}

/* --- values --------------------------------------------------------------------------------- */

/* The value of version v of key n; returns its length. */
static uint64_t make_value(uint8_t value[VALUE_MAX], uint32_t n, uint64_t v)
{
	static const uint32_t sizes[] = { 8, 40, 180, 1000, 3000, 16000 };
	uint64_t bits = mix(n * 1000003ull + v);
	if (bits % 8 == 0)
		return num_format_i64((char *)value, (int64_t)(v * KEYS + n));
	uint64_t len = TEXT_HEAD + (bits >> 8) % sizes[(bits >> 32) % 6];
	value[0] = 'T';
	memcpy(value + 1, &n, sizeof(n));
	memcpy(value + 5, &v, sizeof(v));
	for (uint64_t i = TEXT_HEAD; i < len; i++)
		value[i] = (uint8_t)(bits + i * 7);
	return len;
}

/* The version that a value of key n claims to be. */
static uint64_t claimed_version(const uint8_t *value, uint64_t len, uint32_t n)
{
	uint64_t v = 0;
	int64_t number = 0;
	if (len >= TEXT_HEAD && value[0] == 'T')
		memcpy(&v, value + 5, sizeof(v));
	else if (num_parse_i64((const char *)value, len, &number) && number % KEYS == n)
		v = (uint64_t)number / KEYS;
	return v;
}

/* --- the writer ----------------------------------------------------------------------------- */

static void map_shard(bool writable)
{
	void *arena = region_map(fds.arena, BH_ARENA_BASE, ARENA_BYTES, writable);
	sh.page = region_map(fds.page, BH_SHARDPAGE_BASE, SHARDPAGE_BYTES, writable);
	state = region_map(fds.state, 0, sizeof(*state), true);
	BH_ASSERT(arena != NULL && sh.page != NULL && state != NULL);
	sh.arena = arena;
	sh.now_ms = NOW_MS;
}

static void write_numbered_collection(uint64_t n, uint64_t v)
{
	char name[32];
	struct key k;
	key_name(&k, name, KEYS + n);
	(void)write_collection(&sh, &k, v);
}

static void format(void)
{
	map_shard(true);
	tx_readers_stop(&sh);
	arena_format(&sh, sh.arena, ARENA_BYTES);
	keyspace_format(&sh);
	tx_begin(&sh);
	for (uint32_t n = 0; n < KEYS; n += 2) {
		uint8_t value[VALUE_MAX];
		char name[32];
		struct key k;
		key_name(&k, name, n);
		mut_string_set(&sh, 0, &k, NULL, value, make_value(value, n, 2), TTL_NONE);
		atomic_store(&state->committed[n], 2);
	}
	for (uint64_t n = 0; n < COLLECTIONS; n++)
		write_numbered_collection(n, 2);
	tx_commit(&sh);
	tx_readers_resume(&sh);
	atomic_store(&state->next_version, 4);
	region_unmap(sh.arena, ARENA_BYTES);
	region_unmap(sh.page, SHARDPAGE_BYTES);
	tx_fini(&sh);
}

static void write_fillers(struct rng *rng, bool grow)
{
	for (unsigned i = 0; i < FILLER_BURST; i++) {
		char name[32];
		struct key k;
		unsigned n = (unsigned)rng_below(rng, FILLERS);
		int len = snprintf(name, sizeof(name), "{%u}filler:%u", n % 3, n);
		key_init(&k, name, (size_t)len);
		struct entry *e = mut_lookup_write(&sh, 0, &k);
		if (grow && e == NULL)
			mut_string_set(&sh, 0, &k, NULL, name, (uint64_t)len, TTL_NONE);
		else if (!grow && e != NULL)
			mut_key_remove(&sh, 0, &k, e, REMOVE_DELETED);
	}
}

/* One watched key goes to version v, or away. */
static void write_key(struct rng *rng, uint32_t n, uint64_t v, bool is_removal)
{
	uint8_t value[VALUE_MAX];
	char name[32];
	struct key k;
	key_name(&k, name, n);
	struct entry *e = mut_lookup_write(&sh, 0, &k);
	if (is_removal) {
		if (e != NULL)
			mut_key_remove(&sh, 0, &k, e, REMOVE_DELETED);
		return;
	}
	uint64_t expire = rng_below(rng, 3) == 0 ? NOW_MS + 1000000 : TTL_NONE;
	mut_string_set(&sh, 0, &k, e, value, make_value(value, n, v), expire);
}

static void write_transaction(struct rng *rng, bool grow)
{
	uint32_t n = (uint32_t)rng_below(rng, KEYS);
	bool is_removal = n % 2 == 1 && rng_below(rng, 4) == 0;
	bool rollback = rng_below(rng, 8) == 0;
	uint64_t v = atomic_load(&state->next_version);
	/* Used up before it is written, so that no successor gives it to another value. */
	atomic_store(&state->next_version, v + 2);
	if (is_removal)
		atomic_store(&state->committed[n], 0);
	tx_begin(&sh);
	write_key(rng, n, rollback ? v + 1 : v, is_removal);
	if (rng_below(rng, 4) == 0)
		write_numbered_collection(rng_below(rng, COLLECTIONS), rollback ? v + 1 : v);
	if (rng_below(rng, 4) == 0)
		write_fillers(rng, grow);
	tx_touch(&sh, &sh.page->done, sizeof(sh.page->done));
	atomic_store_explicit(&sh.page->done, v, memory_order_relaxed);
	if (rollback) {
		tx_rollback(&sh);
		return;
	}
	tx_commit(&sh);
	if (!is_removal)
		atomic_store(&state->committed[n], v);
	atomic_store(&state->done, v);
}

static uint64_t cpu_ns(void)
{
	struct timespec t;
	clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &t);
	return (uint64_t)t.tv_sec * 1000000000u + (uint64_t)t.tv_nsec;
}

static _Noreturn void run_writer(uint64_t round)
{
	struct rng rng;
	rng_seed(&rng, seed * 1000 + round);
	map_shard(true);
	BH_ASSERT(arena_attach(&sh, sh.arena, ARENA_BYTES));
	BH_ASSERT(tx_recover(&sh, true) != TX_RECOVERY_CORRUPT);
	for (uint64_t i = 0;; i++) {
		uint64_t begin = cpu_ns();
		write_transaction(&rng, i / 1000 % 2 == round % 2);
		atomic_fetch_add(&state->transactions, 1);
		if (i % 64 == 0)
			(void)arena_maintain(&sh);
		/* Some peace, in proportion: readers must get through in a slow build too. */
		uint64_t now = cpu_ns();
		uint64_t until = now + rng_below(&rng, 2 * (now - begin) + 1);
		while (cpu_ns() < until)
			;
	}
}

/* --- readers -------------------------------------------------------------------------------- */

static void check_found(const struct buf *out, uint32_t n, uint64_t at_least, uint64_t *last)
{
	uint8_t expected[VALUE_MAX];
	uint64_t v = claimed_version((const uint8_t *)out->data, out->len, n);
	if (v == 0 || v % 2 != 0)
		panic("key %u: no committed version, %llu", n, (unsigned long long)v);
	if (make_value(expected, n, v) != out->len || memcmp(expected, out->data, out->len) != 0)
		panic("key %u: torn value of version %llu", n, (unsigned long long)v);
	if (v < at_least || v < *last)
		panic("key %u: stale version %llu after %llu and %llu", n, (unsigned long long)v,
		      (unsigned long long)at_least, (unsigned long long)*last);
	*last = v;
}

/* Reads even while a transaction is open, which must be harmless. True if the read was valid. */
static bool read_collection(const struct arena_view *view, struct rng *rng)
{
	char name[32];
	struct read_lookup lookup = { .view = view };
	uint64_t seq, v = 0;
	key_name(&lookup.key, name, KEYS + rng_below(rng, COLLECTIONS));
	struct read_entry entry;
	const struct read_entry *found;
	(void)arena_read_entries(&lookup, 1, 0, 0, &entry, &found);
	bool has_begun = arena_read_begin(view, lookup.key.partition, &seq);
	enum collection_check check = check_collection(view, &lookup.key, rng_u64(rng), &v);
	if (!has_begun || !arena_read_is_valid(view, lookup.key.partition, seq))
		return false;
	if (check != COLLECTION_RIGHT || v % 2 != 0)
		panic("%s: wrong read of version %llu", name, (unsigned long long)v);
	return true;
}

static uint64_t end_ns, hard_end_ns;

static bool is_reader_done(const struct tally *tally)
{
	uint64_t now = clock_mono_ns();
	return now >= (tally->found >= FOUND_MIN && tally->collections >= FOUND_MIN ? end_ns
										    : hard_end_ns);
}

static _Noreturn void run_reader(unsigned index)
{
	uint64_t last[KEYS] = { 0 };
	struct rng rng;
	struct buf out;
	struct tally tally = { 0 };
	rng_seed(&rng, seed + index);
	buf_init(&out);
	map_shard(false);
	STRESS_UNPOISON(sh.arena, ARENA_BYTES);
	struct arena_view view = { sh.arena, sh.page, ARENA_BYTES };
	for (uint64_t i = 0; i % 64 != 0 || !is_reader_done(&tally); i++) {
		uint32_t n = (uint32_t)rng_below(&rng, KEYS);
		char name[32];
		struct key k;
		key_name(&k, name, n);
		uint64_t tau = atomic_load(&state->done);
		uint64_t at_least = atomic_load(&state->committed[n]);
		tally.collections += read_collection(&view, &rng);
		buf_clear(&out);
		switch (read_string(&view, 0, &k, tau, NOW_MS, &out)) {
		case READ_FOUND:
			check_found(&out, n, at_least, &last[n]);
			tally.found++;
			break;
		case READ_ABSENT:
			if (n % 2 == 0)
				panic("key %u, which is always there, is absent", n);
			tally.absent++;
			break;
		case READ_ASK:
			tally.ask++;
			break;
		}
	}
	state->tally[index] = tally;
	exit(0);
}

/* --- the parent ----------------------------------------------------------------------------- */

static pid_t start(void (*run)(uint64_t arg), uint64_t arg)
{
	pid_t pid = fork();
	BH_ASSERT(pid >= 0);
	if (pid == 0) {
		prctl(PR_SET_PDEATHSIG, SIGKILL);
		run(arg);
	}
	return pid;
}

static void start_reader(uint64_t index)
{
	run_reader((unsigned)index);
}

static void start_writer(uint64_t round)
{
	run_writer(round);
}

static void stop_writer(pid_t writer)
{
	int status;
	kill(writer, SIGKILL);
	waitpid(writer, &status, 0);
	if (!WIFSIGNALED(status) || WTERMSIG(status) != SIGKILL)
		panic("the writer died by itself: status %#x", (unsigned)status);
}

/* Kills writers until the time is over and leaves the last one running; returns how many died. */
static uint64_t torment(pid_t *ret_writer)
{
	struct rng rng;
	uint64_t kills = 0;
	rng_seed(&rng, seed);
	*ret_writer = start(start_writer, 0);
	for (;;) {
		uint64_t goal = atomic_load(&state->transactions) + KILL_AFTER_TX;
		do {
			uint64_t ms = 1 + rng_below(&rng, KILL_EVERY_MS_MAX);
			struct timespec pause = { .tv_nsec = (long)(ms * 1000000) - 1 };
			nanosleep(&pause, NULL);
			if (clock_mono_ns() >= end_ns)
				return kills;
		} while (atomic_load(&state->transactions) < goal);
		stop_writer(*ret_writer);
		*ret_writer = start(start_writer, ++kills);
	}
}

static void verify_end(void)
{
	const char *why = "";
	map_shard(true);
	BH_ASSERT(arena_attach(&sh, sh.arena, ARENA_BYTES));
	BH_ASSERT(tx_recover(&sh, true) != TX_RECOVERY_CORRUPT);
	if (!keyspace_verify(&sh, NULL, NULL, NULL, &why))
		panic("keyspace_verify: %s", why);
}

int main(int argc, char **argv)
{
	pid_t readers[READERS], writer;
	bool failed = false;
	uint64_t seconds = argc > 1 ? strtoull(argv[1], NULL, 10) : 3;
	seed = argc > 2 ? strtoull(argv[2], NULL, 10) : 1;
	fds.arena = region_create("stress-arena", ARENA_BYTES);
	fds.page = region_create("stress-page", SHARDPAGE_BYTES);
	fds.state = region_create("stress-state", (sizeof(struct state) + 4095) & ~4095ull);
	BH_ASSERT(fds.arena >= 0 && fds.page >= 0 && fds.state >= 0);
	format();
	end_ns = clock_mono_ns() + seconds * 1000000000u;
	hard_end_ns = end_ns + PATIENCE_S * 1000000000ull;
	for (unsigned i = 0; i < READERS; i++)
		readers[i] = start(start_reader, i);
	uint64_t kills = torment(&writer);
	for (unsigned i = 0; i < READERS; i++) {
		int status;
		waitpid(readers[i], &status, 0);
		const struct tally *t = &state->tally[i];
		printf("reader %u: %llu found, %llu absent, %llu ask\n", i,
		       (unsigned long long)t->found, (unsigned long long)t->absent,
		       (unsigned long long)t->ask);
		if (!WIFEXITED(status) || WEXITSTATUS(status) != 0) {
			printf("reader %u ended with status %#x\n", i, (unsigned)status);
			failed = true;
		} else if (t->found < FOUND_MIN || t->collections < FOUND_MIN) {
			printf("reader %u found less than %d: nothing is proved\n", i, FOUND_MIN);
			failed = true;
		}
	}
	stop_writer(writer);
	verify_end();
	printf("%s: seed %llu, %llu transactions, %llu writers killed\n", failed ? "FAILED" : "ok",
	       (unsigned long long)seed, (unsigned long long)atomic_load(&state->transactions),
	       (unsigned long long)kills);
	return failed ? EXIT_FAILURE : EXIT_SUCCESS;
}
