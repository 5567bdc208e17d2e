/* Folding changes nothing but memory. A random history of two members runs with and without it, and
 * must give the same WALs and metadata. So must a recovery, and a checkpoint during which keys are
 * folded and unfolded. SEED: the first seed. */
#include <stdio.h>

#include "../unit/replica_net.h"
#include "../unit/test_base.h"
#include "bulkhead/base/rand.h"
#include "bulkhead/log/checkpoint.h"
#include "bulkhead/store/fold.h"
#include "bulkhead/store/tx.h"

enum { SEEDS = 8, KEYS = 120, WRITERS = 2, WRITES_BEFORE = 500, NAME_BYTES = 24 };

/* @ is a key, and # a number. */
static const char *const lines[] = {
	"INCRBY @c #",
	"INCR @c",
	"PEXPIRE @c #000",
	"PERSIST @c",
	"SET @c #",
	"APPEND @c #",
	"DEL @c",
	"INCRBYFLOAT @c 0.#",
	"RPUSH @l a b #",
	"LPUSH @l #",
	"RPUSH @l #",
	"LPOP @l",
	"RPOP @l 2",
	"LSET @l 1 #",
	"PEXPIRE @l #000",
	"DEL @l",
	"RENAME @l @c",
	"COPY @c @l REPLACE",
	"HSET @h f# v",
	"PEXPIRE @h #000",
	"HPEXPIRE @h #000 FIELDS 1 f1",
};

static struct net net;
static struct rng rng;
static unsigned long long seed;
static uint64_t folded_seen;

static unsigned below(unsigned n)
{
	return (unsigned)rng_below(&rng, n);
}

static void expect(bool holds, const char *what)
{
	if (!holds)
		ck_abort_msg("SEED=%llu: %s", seed, what);
}

/* ---- a history, which is the same for the same state of the generator ---- */

static void write_something(struct net *n, bool folds)
{
	char name[NAME_BYTES], line[128];
	const unsigned node = below(8) == 0, choice = below(40);
	snprintf(name, sizeof(name), "{one}%u", below(KEYS));
	harness_fill_in(line, sizeof(line), lines[below(sizeof(lines) / sizeof(*lines))], name,
			1 + below(20));
	(void)net_run(n, node, "%s", line);
	n->now_ms += below(4) == 0 ? below(100) : 0;
	if (choice < 8)
		(void)net_send_deltas(n, choice % 2, 1 - choice % 2, UINT64_MAX);
	if (choice > 30 && folds)
		net_fold(n, choice % 2);
}

static void push_long_list(struct net *n)
{
	n->node[0].h.sh.limits.list_listpack_size = 4;
	for (unsigned i = 0; i < 40; i++)
		(void)net_run(n, 0, "RPUSH {one}%ul a b c", i % 2);
}

/* ---- comparing ---- */

/* A hash of the value; 0 if there is none. */
static uint64_t digest_of(const struct shard *sh, unsigned db, const struct key *k)
{
	uint8_t digest[KEYSPACE_DIGEST_BYTES] = { 0 };
	const struct entry *e = fold_read(sh, db, k);
	uint64_t sum;
	if (e != NULL)
		keyspace_digest_entry(e, digest);
	folded_seen += e != NULL && keyspace_find(sh, db, k) == NULL;
	expect(fold_exists(sh, db, k) == (e != NULL), "a key both exists and does not");
	memcpy(&sum, digest, sizeof(sum));
	return sum;
}

static uint64_t digest_keys(const struct shard *sh)
{
	const unsigned dbs[] = { 0, hidden_db(0, HIDDEN_META + TYPE_STRING),
				 hidden_db(0, HIDDEN_META + TYPE_LIST) };
	uint64_t sum = 0;
	for (unsigned i = 0; i < 3 * KEYS; i++) {
		char name[NAME_BYTES];
		struct key k;
		key_init(&k, name,
			 (size_t)snprintf(name, sizeof(name), "{one}%u%c", i / 3, "clh"[i % 3]));
		for (unsigned t = 0; t < sizeof(dbs) / sizeof(*dbs); t++)
			sum = sum * 31 + digest_of(sh, dbs[t], &k);
	}
	return sum;
}

static uint64_t digest_of_loaded(const struct buf *file)
{
	struct harness other;
	struct checkpoint_reader r;
	enum checkpoint_read state = CHECKPOINT_READ;
	harness_open(&other, WRITERS, NET_NODES_MAX);
	checkpoint_reader_init(&r, &other.sh);
	for (size_t at = 0, used = 0; state == CHECKPOINT_READ; at += used)
		state = checkpoint_read(&r, file->data + at, file->len - at, &used);
	expect(state == CHECKPOINT_COMPLETE, "the checkpoint is unreadable");
	const uint64_t before = folded_seen, sum = digest_keys(&other.sh);
	expect(folded_seen > before, "loading has folded nothing");
	harness_verify(&other);
	harness_close(&other);
	return sum;
}

/* ---- runs ---- */

/* Returns the number of writes during the checkpoint. */
static unsigned write_during_checkpoint(struct net *n)
{
	struct shard *sh = &n->node[0].h.sh;
	struct checkpoint *c = checkpoint_begin(sh, 1);
	struct buf file = { 0 };
	unsigned writes = 0;
	while (checkpoint_step(c, 0, CHECKPOINT_FOLLOW_BYTES, 1, &file) == CHECKPOINT_GOES_ON) {
		for (unsigned i = 0; i < 8; i++, writes++)
			write_something(n, true);
	}
	checkpoint_end(c);
	expect(digest_of_loaded(&file) == digest_keys(sh), "the checkpoint differs");
	buf_free(&file);
	return writes;
}

static void begin(struct net *n, bool folds)
{
	rng_seed(&rng, seed);
	net_open(n, WRITERS);
	push_long_list(n);
	for (unsigned i = 0; i < WRITES_BEFORE; i++)
		write_something(n, folds);
}

static void run_seed(void)
{
	uint64_t digests[WRITERS];
	struct buf wals[WRITERS] = { 0 };
	begin(&net, true);
	const unsigned writes = write_during_checkpoint(&net);
	for (unsigned i = 0; i < WRITERS; i++) {
		digests[i] = digest_keys(&net.node[i].h.sh);
		buf_append(&wals[i], net.node[i].wal.data, net.node[i].wal.len);
	}
	net_recover(&net, 0, wals[0].len);
	expect(digest_keys(&net.node[0].h.sh) == digests[0], "the recovered shard differs");
	net_close(&net);
	begin(&net, false);
	for (unsigned i = 0; i < writes; i++)
		write_something(&net, false);
	for (unsigned i = 0; i < WRITERS; i++) {
		expect(digest_keys(&net.node[i].h.sh) == digests[i], "folding changes a key");
		expect(slice_equals(slice_of_buf(&net.node[i].wal), slice_of_buf(&wals[i])),
		       "folding changes the WAL");
		buf_free(&wals[i]);
	}
	net_close(&net);
}

START_TEST(test_folding_changes_only_memory)
{
	const char *given = getenv("SEED");
	const unsigned long long first = given ? strtoull(given, NULL, 10) : 0;
	for (seed = first; seed < first + SEEDS; seed++)
		run_seed();
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = { TEST_SLOW(test_folding_changes_only_memory) };
	return RUN_TESTS("replica_fold", tests);
}
