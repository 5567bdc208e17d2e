/* kill -9 at any instruction: the arena is exactly what had been committed.
 *
 * One generation after the other of a worker runs random transactions on the same segments until
 * the parent kills it: at a random moment, or, under ptrace, a random number of instructions after
 * a random transaction began to end. Each generation first recovers and checks everything against a
 * journal that lies outside of the arena, so kills during recovery are tested too.
 *
 *   table of slots → blocks {serial, slot, len, checksum, bytes}; the digest of the table is the
 *   sum of the digests of its blocks, which the worker keeps up to date as it goes along and the
 *   successor recomputes
 *
 * The journal says before each commit what the digest will be and after it that it is. Between the
 * two a kill may fall on either side of the commit point: then both digests are allowed, and
 * nothing else.
 *
 *   tx_kill [seconds [seed]]          default 4 seconds; exit code 0 if all was well
 */
#include <errno.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/ptrace.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/base/rand.h"
#include "bulkhead/ipc/region.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/tx.h"

enum {
	SLOTS = 300,
	OPS_MAX = 8,
	DELAY_MAX_US = 1500,
	STEPS_MAX = 3000,     /* instructions, under ptrace */
	TRACED_ONE_IN = 4,    /* generations */
	GENERATIONS_MIN = 50, /* less proves nothing */
};
#define ARENA_BYTES (256ull << 20)

struct block {
	uint64_t serial;
	uint32_t slot, len; /* of bytes */
	uint64_t sum;       /* of everything else */
	uint8_t bytes[];
};

struct table {
	struct block *slot[SLOTS];
	uint64_t serial; /* of the last transaction */
	uint64_t live;
};

/* Shared by the parent and all generations; ordinary memory, nothing in it is transactional. */
struct diary {
	uint64_t serial[2], digest[2]; /* index: serial % 2 */
	_Atomic uint64_t
		intent; /* entry intent % 2 is complete; its transaction may be committed */
	_Atomic uint64_t committed;
	_Atomic uint64_t transactions, rolled_back, rollbacks, in_doubt, in_doubt_committed,
		recoveries;
};

static struct shard sh;
static struct diary *journal;
static int arena_fd, page_fd;
static struct rng rng;
static struct table *table;

static uint64_t mix(uint64_t x)
{
	x = (x ^ x >> 30) * 0xbf58476d1ce4e5b9ull;
	x = (x ^ x >> 27) * 0x94d049bb133111ebull;
	return x ^ x >> 31;
}

static uint64_t block_sum(const struct block *b)
{
	uint64_t sum = mix(b->serial) ^ mix((uint64_t)b->slot << 32 | b->len);
	for (uint32_t i = 0; i < b->len; i++)
		sum = (sum ^ b->bytes[i]) * 0x100000001b3ull;
	return sum;
}

static uint64_t block_digest(const struct block *b)
{
	return b == NULL ? 0 : mix(b->sum + b->slot);
}

static void change_bytes(struct block *b)
{
	uint32_t from = (uint32_t)rng_below(&rng, b->len);
	uint32_t len = 1 + (uint32_t)rng_below(&rng, b->len - from);
	if (len > 64)
		len = 64;
	tx_touch(&sh, b->bytes + from, len);
	for (uint32_t i = from; i < from + len; i++)
		b->bytes[i] = (uint8_t)rng_u64(&rng);
	tx_touch(&sh, &b->sum, sizeof(b->sum));
	b->sum = block_sum(b);
}

static struct block *new_block(uint32_t slot, uint64_t serial)
{
	uint32_t len = 1 + (uint32_t)rng_below(&rng, rng_below(&rng, 16) == 0 ? 20000 : 200);
	struct block *b = arena_alloc(&sh, sizeof(*b) + len);
	*b = (struct block){ .serial = serial, .slot = slot, .len = len };
	for (uint32_t i = 0; i < len; i++)
		b->bytes[i] = (uint8_t)(serial + i);
	b->sum = block_sum(b);
	return b;
}

static void set_slot(uint32_t i, struct block *b)
{
	tx_touch(&sh, &table->slot[i], sizeof(table->slot[i]));
	tx_touch(&sh, &table->live, sizeof(table->live));
	table->live += (uint64_t)(b != NULL) - (uint64_t)(table->slot[i] != NULL);
	arena_free(&sh, table->slot[i]);
	table->slot[i] = b;
}

/* Changes some slots; returns what that does to the digest. */
static uint64_t change(uint64_t serial)
{
	uint64_t difference = 0;
	for (uint64_t ops = 1 + rng_below(&rng, OPS_MAX); ops > 0; ops--) {
		uint32_t i = (uint32_t)rng_below(&rng, SLOTS);
		difference -= block_digest(table->slot[i]);
		if (table->slot[i] != NULL && rng_below(&rng, 3) == 0)
			change_bytes(table->slot[i]);
		else
			set_slot(i, rng_below(&rng, 3) == 0 ? NULL : new_block(i, serial));
		difference += block_digest(table->slot[i]);
	}
	tx_touch(&sh, &table->serial, sizeof(table->serial));
	table->serial = serial;
	tx_touch_quiet(&sh, &sh.page->link[0][0], sizeof(sh.page->link[0][0]));
	sh.page->link[0][0].applied = serial;
	return difference;
}

static void write_intent(uint64_t serial, uint64_t digest)
{
	journal->serial[serial % 2] = serial;
	journal->digest[serial % 2] = digest;
	atomic_store(&journal->intent, serial);
}

static uint64_t walk(void)
{
	uint64_t digest = 0, live = 0;
	for (uint32_t i = 0; i < SLOTS; i++) {
		const struct block *b = table->slot[i];
		if (b == NULL)
			continue;
		if (!arena_is_block(&sh, b) || b->slot != i || b->sum != block_sum(b))
			panic("tx_kill: slot %u is broken", i);
		digest += block_digest(b);
		live++;
	}
	if (live != table->live)
		panic("tx_kill: %llu blocks instead of %llu", (unsigned long long)live,
		      (unsigned long long)table->live);
	return digest;
}

/* Direct readers may not have been able to see what was about to be rolled back. */
static void check_readers(void)
{
	if (atomic_load(&sh.page->undo_len) != 0 && atomic_load(&sh.page->seq) % 2 == 0)
		panic("tx_kill: seq is even inside a transaction");
}

static void recover(void)
{
	check_readers();
	switch (tx_recover(&sh, true)) {
	case TX_RECOVERY_CORRUPT:
		panic("tx_kill: undo area is corrupt");
	case TX_RECOVERY_ROLLED_BACK:
		atomic_fetch_add(&journal->rolled_back, 1);
		break;
	case TX_RECOVERY_CLEAN:
		break;
	}
	atomic_fetch_add(&journal->recoveries, 1);
}

/* Recovers and compares with the journal; returns the digest. */
static uint64_t take_over(void)
{
	const char *why = "";
	uint64_t blocks, bytes;
	recover();
	table = (struct table *)sh.arena->root;
	uint64_t committed = atomic_load(&journal->committed);
	uint64_t intent = atomic_load(&journal->intent);
	if (intent > committed)
		atomic_fetch_add(&journal->in_doubt, 1);
	if (intent > committed && table->serial == intent) {
		atomic_fetch_add(&journal->in_doubt_committed, 1);
		committed = intent;
	}
	uint64_t digest = walk();
	if (table->serial != committed || journal->serial[committed % 2] != committed ||
	    journal->digest[committed % 2] != digest)
		panic("tx_kill: transaction %llu, journal %llu, digest %llx instead of %llx",
		      (unsigned long long)table->serial, (unsigned long long)committed,
		      (unsigned long long)digest,
		      (unsigned long long)journal->digest[committed % 2]);
	if (sh.page->link[0][0].applied != committed)
		panic("tx_kill: page and arena disagree");
	if (atomic_load(&sh.page->seq) % 2 != 0 || atomic_load(&sh.page->undo_len) != 0)
		panic("tx_kill: transaction still open after recovery");
	if (!arena_verify(&sh, &blocks, &bytes, &why))
		panic("tx_kill: arena: %s", why);
	if (blocks != table->live + 1)
		panic("tx_kill: %llu blocks live", (unsigned long long)blocks);
	atomic_store(&journal->intent, committed); /* what was in doubt is decided now */
	atomic_store(&journal->committed, committed);
	return digest;
}

static void map_shard(void)
{
	sh.arena = region_map(arena_fd, BH_ARENA_BASE, ARENA_BYTES, true);
	sh.page = region_map(page_fd, BH_SHARDPAGE_BASE, SHARDPAGE_BYTES, true);
	BH_ASSERT(sh.arena != NULL && sh.page != NULL);
}

/* A worker; never returns. It stops itself before one transaction if it is to be traced. */
static _Noreturn void run_generation(uint64_t seed, bool is_traced)
{
	rng_seed(&rng, seed);
	if (is_traced)
		BH_ASSERT(ptrace(PTRACE_TRACEME, 0, 0, 0) == 0);
	map_shard();
	BH_ASSERT(arena_attach(&sh, sh.arena, ARENA_BYTES));
	uint64_t stop_at = rng_below(&rng, 60);
	if (is_traced && stop_at < 10)
		raise(SIGSTOP); /* to be killed in recovery or in the first transactions */
	uint64_t digest = take_over();
	for (uint64_t n = 0;; n++) {
		uint64_t serial = table->serial + 1;
		bool is_undone = rng_below(&rng, 8) == 0;
		tx_begin(&sh);
		uint64_t next = digest + change(serial);
		if (is_undone) {
			if (is_traced && n == stop_at)
				raise(SIGSTOP);
			tx_rollback(&sh);
			atomic_fetch_add(&journal->rollbacks, 1);
			continue;
		}
		write_intent(serial, next);
		if (is_traced && n == stop_at)
			raise(SIGSTOP);
		tx_commit(&sh);
		atomic_store(&journal->committed, serial);
		digest = next;
		atomic_fetch_add(&journal->transactions, 1);
		if (rng_below(&rng, 16) == 0)
			arena_maintain(&sh);
	}
}

/* Runs `fn` in a child that is expected to end well. */
static void format(void)
{
	pid_t pid = fork();
	BH_ASSERT(pid >= 0);
	if (pid == 0) {
		map_shard();
		arena_format(&sh, sh.arena, ARENA_BYTES);
		tx_begin(&sh);
		table = arena_alloc(&sh, sizeof(*table));
		memset(table, 0, sizeof(*table));
		tx_touch(&sh, &sh.arena->root, sizeof(sh.arena->root));
		sh.arena->root = (struct keyspace_root *)table;
		tx_commit(&sh);
		_exit(0);
	}
	int status;
	BH_ASSERT(waitpid(pid, &status, 0) == pid && status == 0);
}

static void kill_later(pid_t pid)
{
	struct timespec delay = { .tv_nsec = (long)rng_below(&rng, DELAY_MAX_US) * 1000 };
	nanosleep(&delay, NULL);
	kill(pid, SIGKILL);
}

/* Single-steps the child from where it stopped itself, then kills it there. */
static void kill_at_instruction(pid_t pid)
{
	int status;
	uint64_t steps = rng_below(&rng, 1 + rng_below(&rng, STEPS_MAX)); /* rather few */
	if (waitpid(pid, &status, 0) != pid || !WIFSTOPPED(status))
		panic("tx_kill: the child did not stop: status %#x", (unsigned)status);
	for (; steps > 0; steps--) {
		if (ptrace(PTRACE_SINGLESTEP, pid, 0, 0) != 0 || waitpid(pid, &status, 0) != pid)
			break;
		if (!WIFSTOPPED(status) ||
		    (WSTOPSIG(status) != SIGTRAP && WSTOPSIG(status) != SIGSTOP))
			break;
	}
	kill(pid, SIGKILL);
}

/* Returns false if the generation did not die of our SIGKILL. */
static bool one_generation(bool is_traced)
{
	uint64_t seed = rng_u64(&rng);
	pid_t pid = fork();
	BH_ASSERT(pid >= 0);
	if (pid == 0)
		run_generation(seed, is_traced);
	if (is_traced)
		kill_at_instruction(pid);
	else
		kill_later(pid);
	int status;
	while (waitpid(pid, &status, 0) == pid) {
		if (WIFSIGNALED(status))
			return WTERMSIG(status) == SIGKILL;
		if (WIFEXITED(status))
			return false;
	}
	return errno == ECHILD; /* the stepping loop has seen the end already: it was not ours */
}

static void report(uint64_t seed, uint64_t generations, uint64_t traced)
{
	const struct {
		const char *name;
		uint64_t value;
	} line[] = {
		{ "seed", seed },
		{ "kills", generations },
		{ "of them at a chosen instruction", traced },
		{ "commits", atomic_load(&journal->transactions) },
		{ "rollbacks by the worker", atomic_load(&journal->rollbacks) },
		{ "recoveries", atomic_load(&journal->recoveries) },
		{ "of them rolled back", atomic_load(&journal->rolled_back) },
		{ "kills between intent and its confirmation", atomic_load(&journal->in_doubt) },
		{ "of them after the commit point", atomic_load(&journal->in_doubt_committed) },
	};
	for (size_t i = 0; i < sizeof(line) / sizeof(line[0]); i++)
		printf("%-44s %llu\n", line[i].name, (unsigned long long)line[i].value);
}

int main(int argc, char **argv)
{
	uint64_t seconds = argc > 1 ? strtoull(argv[1], NULL, 10) : 4;
	uint64_t seed = argc > 2 ? strtoull(argv[2], NULL, 10) : clock_real_us();
	struct rlimit no_core = { 0, 0 };
	setrlimit(RLIMIT_CORE, &no_core);
	rng_seed(&rng, seed);
	journal = mmap(NULL, sizeof(*journal), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS,
		       -1, 0);
	BH_ASSERT(journal != MAP_FAILED);
	arena_fd = region_create("tx_kill-arena", ARENA_BYTES);
	page_fd = region_create("tx_kill-page", SHARDPAGE_BYTES);
	BH_ASSERT(arena_fd >= 0 && page_fd >= 0);
	format();
	uint64_t end = clock_mono_ms() + seconds * 1000, generations = 0, traced = 0;
	while (clock_mono_ms() < end || generations < GENERATIONS_MIN ||
	       (atomic_load(&journal->rolled_back) == 0 && generations < 20 * GENERATIONS_MIN)) {
		bool is_traced = generations % TRACED_ONE_IN == 0;
		generations++;
		traced += is_traced;
		if (!one_generation(is_traced)) {
			fprintf(stderr, "tx_kill: generation %llu failed; seed %llu\n",
				(unsigned long long)generations, (unsigned long long)seed);
			return 1;
		}
	}
	report(seed, generations, traced);
	if (atomic_load(&journal->rolled_back) == 0)
		return 1;
	return 0;
}
