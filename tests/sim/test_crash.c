/* A primary's worker crashes, in every mode with one writer per key (ADR 125). SEED, ROUNDS and
 * VERBOSE_SIM work as in test_sim.c.
 */
#include <inttypes.h>
#include <stdio.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/mesh/culprits.h"
#include "../unit/test_base.h"
#include "../unit/test_child.h"
#include "causal.h"
#include "moves.h"
#include "primary.h"
#include "seeds.h"
#include "strong.h"
#include "suite.h"

enum mode { SOLE, CLUSTER, FACTOR, CAUSAL, CAUSAL_CLUSTER, STRONG, STRONG_CLUSTER, MODES };
enum { LONG_SEEDS = 2000, BURSTS = 30, LONG_LIMIT_S = 4 * 3600 };
enum { SMALL = 1 << 20, LARGE = 1 << 30 };

static void set_mode(enum mode mode)
{
	const bool is_cluster = mode == CLUSTER || mode == CAUSAL_CLUSTER || mode == STRONG_CLUSTER;
	sim.consistency_wait_ms = 5000;
	sim.factor = mode == FACTOR ? 2 : 0;
	if (mode == CAUSAL || mode == CAUSAL_CLUSTER)
		causal_enable(true);
	if (mode >= STRONG)
		strong_enable();
	else
		primary_enable(is_cluster);
	primaries.is_cluster = is_cluster;
}

static struct node *writer_of(unsigned tag)
{
	struct node *n = sim.is_strong ? strong_primary() : primary_of(tag);
	return n != NULL && workload_admits(n, tag) ? n : NULL;
}

/* Returns the primary of tag 0. */
static struct node *start(enum mode mode)
{
	sim_init(1, 3);
	sim.tags = 4;
	set_mode(mode);
	sim_start();
	sim_run(4 * SECOND);
	ck_assert_ptr_nonnull(writer_of(0));
	return writer_of(0);
}

static void finish(void)
{
	faults_heal();
	if (sim.is_strong)
		strong_check_end();
	else if (sim.factor != 0)
		moves_check_convergence();
	else
		check_convergence();
	liveness_check();
	sim_finish();
}

static void crash(struct worker *w, uint64_t bytes, bool reloads, uint64_t for_us)
{
	sim_trace("node %u: worker %u crashes", w->node->id, w->h.sh.index);
	if (reloads)
		disk_reload(w, LOSE_NOTHING, for_us);
	else
		worker_kill(w, for_us);
	w->h.sh.page->stats.used_memory_dataset = bytes;
	w->h.sh.page->is_recovering = true;
	w->node->step_us = w->node->due_us = sim.now_us;
}

static struct worker *worker_of_tag(struct node *n)
{
	return node_worker(n, sim.tag[0].partition);
}

static void write_all_tags(uint64_t written_us[TAGS_MAX])
{
	for (unsigned tag = 0; tag < sim.tags; tag++) {
		struct node *n = writer_of(tag);
		if (n != NULL) {
			(void)workload_increment(n, tag);
			written_us[tag] = sim.now_us;
		}
	}
}

/* Returns the longest time for which some tag took no write. The last writes are still unsent. */
static uint64_t write_for(uint64_t us)
{
	uint64_t written_us[TAGS_MAX], longest_us = 0;
	for (unsigned tag = 0; tag < TAGS_MAX; tag++)
		written_us[tag] = sim.now_us;
	for (const uint64_t end_us = sim.now_us + us; sim.now_us < end_us;) {
		sim_run(37 * MS);
		for (unsigned tag = 0; tag < sim.tags; tag++) {
			if (sim.now_us - written_us[tag] > longest_us)
				longest_us = sim.now_us - written_us[tag];
		}
		write_all_tags(written_us);
	}
	return longest_us;
}

/* Without a failover, each write is checked for having all earlier ones on its node. */
START_TEST(test_crash_of_a_large_shard_hands_over_at_once)
{
	for (unsigned i = 0; i < 2 * MODES; i++) {
		struct node *old = start(i / 2);
		(void)write_for(100 * MS);
		crash(worker_of_tag(old), LARGE, i % 2, 3600 * SECOND);
		const uint64_t pause_us = write_for(500 * MS);
		ck_assert_msg(pause_us < 100 * MS, "case %u: %" PRIu64 " us", i, pause_us);
		ck_assert_msg(sim.is_strong ? sim.now_us - strong.replied_us < 100 * MS
					    : primaries.failovers == 0,
			      "case %u", i);
		ck_assert_uint_eq(mesh_routes(old->mesh)->abandoned_shards,
				  1u << worker_of_tag(old)->h.sh.index);
		faults_heal();
		ck_assert_uint_lt(write_for(1500 * MS), 300 * MS);
		ck_assert_uint_eq(mesh_routes(old->mesh)->abandoned_shards, 0);
		finish();
	}
}
END_TEST

/* It returns before, during and long after the handover that its slowness would cause. */
START_TEST(test_crash_of_a_small_shard_is_waited_for_briefly)
{
	static const uint64_t recovery_ms[] = { 20, 240, 280, 302, 60000 };
	for (unsigned i = 0; i < MODES * COUNT_OF(recovery_ms); i++) {
		struct node *old = start(i % MODES);
		(void)write_for(100 * MS);
		crash(worker_of_tag(old), SMALL, true, recovery_ms[i / MODES] * MS);
		const uint64_t pause_us = write_for(SECOND);
		ck_assert_msg(pause_us < 800 * MS, "case %u: %" PRIu64 " us", i, pause_us);
		ck_assert_msg(i >= MODES || writer_of(0) == old, "case %u", i);
		sim_finish();
	}
}
END_TEST

/* The last write may leave only once it is durable, and the worker has not reported it. */
static void crash_before_an_fsync(void)
{
	struct node *old = start(SOLE);
	old->fsyncs_always = true;
	node_configure(old);
	(void)workload_increment(old, 0);
	crash(worker_of_tag(old), LARGE, false, 3600 * SECOND);
	old->fsync_us = sim.now_us + 150 * MS;
	ck_assert_uint_lt(write_for(500 * MS), 300 * MS);
	ck_assert_uint_eq(primaries.failovers, 0);
	finish();
}

/* No successor starts, so the last write is never published. */
static void crash_before_publishing(void)
{
	struct node *old = start(SOLE);
	struct replica_words *words = &worker_of_tag(old)->h.sh.page->replica;
	const uint64_t committed = words->committed, committed_own = words->committed_own;
	(void)workload_increment(old, 0);
	crash(worker_of_tag(old), LARGE, false, 3600 * SECOND);
	words->committed = committed;
	words->committed_own = committed_own;
	ck_assert_uint_lt(write_for(SECOND), 500 * MS);
	ck_assert_uint_eq(primaries.failovers, 1);
	finish();
}

/* The backlog has no room for an acknowledged write, so only the next worker can send it. After a
 * reload, its node first closes its links and opens new ones. */
static void crash_after_a_large_write(enum mode mode, bool reloads)
{
	struct node *old = start(mode);
	workload_value(old, 0, "SET", "@large", 1, old->backlog_bytes);
	const unsigned write = workload_increment(old, 0);
	crash(worker_of_tag(old), LARGE, reloads, 2 * SECOND);
	sim_run(1900 * MS);
	ck_assert_ptr_null(writer_of(0));
	sim_run(2 * SECOND);
	ck_assert(writer_of(0) != NULL && node_has(writer_of(0), write));
	finish();
}

START_TEST(test_crash_with_writes_that_cannot_leave)
{
	crash_before_an_fsync();
	crash_before_publishing();
	for (enum mode mode = SOLE; mode <= FACTOR; mode++) {
		crash_after_a_large_write(mode, false);
		crash_after_a_large_write(mode, true);
	}
}
END_TEST

/* Shard 1 has synced a transaction and a later write. Shard 0 crashes before it learns of that, or
 * before it has synced its own part. No successor starts. Cases 2 and 3 have an escrow. */
START_TEST(test_crash_in_the_sync_of_a_transaction)
{
	for (unsigned i = 0; i < 4; i++) {
		const bool is_final = i % 2;
		sim_init(1, 3);
		set_mode(SOLE);
		sim.node->fsyncs_always = true;
		sim_start();
		sim_run(4 * SECOND);
		struct node *old = writer_of(0);
		struct log_words *crashed = &old->worker[0].h.sh.page->log;
		struct log_words *other = &old->worker[1].h.sh.page->log;
		const unsigned first = workload_begin_cross_shard(old, 0, TAGS_MAX - 1, 0);
		const unsigned later = workload_increment(old, TAGS_MAX - 1);
		const uint64_t key = old->cross.key;
		crashed->part[crashed->part_tail++] =
			(struct log_part){ crashed->stable, crashed->end, key, 3, key };
		crashed->synced = is_final ? crashed->end : crashed->stable;
		other->stable = other->end;
		other->synced_key = key;
		other->open_key = UINT64_MAX;
		old->escrow_key_bound = i < 2 ? 0 : key;
		crash(&old->worker[0], LARGE, false, 3600 * SECOND);
		old->fsync_us = sim.now_us + 3600 * SECOND;
		if (is_final) /* the checks take `stable` for what is durable */
			old->fsyncs_always = false;
		sim_run(5 * SECOND);
		ck_assert(writer_of(0) != NULL && writer_of(0) != old);
		for (unsigned write = first; write <= later; write++)
			ck_assert_uint_eq(node_has(writer_of(0), write), is_final);
		ck_assert_uint_eq(primaries.failovers, !is_final);
		sim_finish();
	}
}
END_TEST

/* Shard 1 has no record of the transaction, and crashes before it has ended it. */
START_TEST(test_crash_of_a_shard_that_a_transaction_has_read)
{
	struct node *old = start(SOLE);
	const unsigned first = workload_increment_reading(old, 0, &old->worker[1]);
	const unsigned later = workload_increment(old, 0);
	crash(&old->worker[1], LARGE, false, 3600 * SECOND);
	sim_run(SECOND);
	ck_assert(writer_of(0) != NULL && writer_of(0) != old);
	ck_assert(node_has(writer_of(0), first) && node_has(writer_of(0), later));
	ck_assert_uint_eq(primaries.failovers, 0);
	sim_finish();
}
END_TEST

/* The peers are barred one by one, and then both. */
START_TEST(test_crash_never_hands_over_to_a_barred_node)
{
	for (unsigned i = 0; i < 3 * MODES; i++) {
		struct node *old = start(i / 3);
		unsigned barred = i % 3 + 1;
		EACH_NODE (n) {
			if (n == old)
				continue;
			primaries.preferences[n->index].is_barred = barred & 1;
			barred >>= 1;
			node_configure(n);
		}
		sim_run(SECOND);
		crash(worker_of_tag(old), LARGE, true, 3600 * SECOND);
		for (unsigned step = 0; step < 8; step++) {
			sim_run(500 * MS);
			const struct node *n = writer_of(0);
			ck_assert_msg(n != NULL ? !primaries.preferences[n->index].is_barred
						: i % 3 == 2 || i / 3 == FACTOR,
				      "case %u, step %u", i, step);
		}
		sim_finish();
	}
}
END_TEST

START_TEST(test_crash_culprit_reaches_the_successor_before_clients)
{
	const struct culprit culprit = { .fingerprint = 7, .time_ms = 1, .command = "set" }, *heard;
	for (unsigned is_confirmed = 0; is_confirmed < 2; is_confirmed++) {
		struct node *old = start(SOLE);
		mesh_set_culprits(old->mesh, &culprit, 1);
		crash(worker_of_tag(old), LARGE, true, 3600 * SECOND);
		ck_assert_uint_ge(write_for(100 * MS), 100 * MS);
		EACH_NODE (n) {
			ck_assert_uint_eq(mesh_peer_culprits(n->mesh, &heard), n != old);
			ck_assert(n == old ||
				  (heard->fingerprint == 7 && heard->node_id == old->id));
			mesh_confirm_culprits(n->mesh, n != old && is_confirmed);
		}
		sim_run((is_confirmed ? 60 : 300) * MS);
		ck_assert_ptr_nonnull(writer_of(0));
		sim_finish();
	}
}
END_TEST

static void crash_a_writer(void)
{
	const unsigned tag = below(sim.tags);
	EACH_NODE (n) {
		if (primary_accepts(n, tag) && sim.now_us >= n->clock_safe_us &&
		    !disk_is_between_parts(n)) {
			struct worker *w = &n->worker[below(n->shards)];
			const uint64_t bytes = one_in(4) ? SMALL : LARGE;
			const bool reloads = one_in(2);
			crash(w, bytes, reloads, below(one_in(2) ? 20 : 3000) * MS);
			return;
		}
	}
}

static void run_seed(uint64_t seed)
{
	sim_init(seed, 3 + (unsigned)(seed % 3));
	faults_configure();
	set_mode(seed % MODES);
	sim_start();
	sim_run(2 * SECOND);
	for (unsigned burst = 0; burst < BURSTS; burst++) {
		if (one_in(6))
			faults_inject();
		/* Without a seed, a node that loses its disk would found a cluster of its own. */
		sim.node->listed |= 2;
		node_configure(sim.node);
		for (unsigned left = 40; left > 0; left--) {
			struct node *n = &sim.node[below(sim.nodes)];
			workload_random(n);
			if (sim.is_strong)
				strong_read(n, below(sim.tags));
			if (one_in(100))
				crash_a_writer();
			sim_run(below(2 * MS));
		}
		sim_run(below(one_in(3) ? 1500 : 100) * MS);
	}
	finish();
}

START_TEST(test_crash_keeps_the_guarantees_under_faults)
{
	const struct seeds seeds = seeds_begin(MODES, LONG_SEEDS);
	uint64_t handovers = 0;
	for (uint64_t seed = seeds.first; seed < seeds.first + seeds.count; seed++) {
		run_seed(seed);
		handovers += primaries.handovers;
	}
	printf("%" PRIu64 " handovers\n", handovers);
	fflush(stdout);
	ck_assert(seeds.count < MODES || handovers > 0);
}
END_TEST

#ifdef BH_FAULT
#define COMPLAINT "concurrent writes without a failover"

static const struct planted_case planted[] = {
	{ "crash.unreported", COMPLAINT, crash_before_an_fsync },
	{ "crash.backlog", COMPLAINT, crash_before_publishing },
};

START_TEST(test_crash_catches_planted_bugs)
{
	require_caught(planted, COUNT_OF(planted));
}
END_TEST
#endif

int main(void)
{
	const struct test_entry tests[] = {
		{ "test_crash_keeps_the_guarantees_under_faults",
		  test_crash_keeps_the_guarantees_under_faults,
		  test_is_long() || getenv("ROUNDS") != NULL ? LONG_LIMIT_S : TEST_SLOW_LIMIT_S },
		TEST_SLOW(test_crash_of_a_large_shard_hands_over_at_once),
		TEST_SLOW(test_crash_of_a_small_shard_is_waited_for_briefly),
		TEST_SLOW(test_crash_with_writes_that_cannot_leave),
		TEST_SLOW(test_crash_in_the_sync_of_a_transaction),
		TEST_SLOW(test_crash_of_a_shard_that_a_transaction_has_read),
		TEST_SLOW(test_crash_never_hands_over_to_a_barred_node),
		TEST_SLOW(test_crash_culprit_reaches_the_successor_before_clients),
#ifdef BH_FAULT
		TEST_SLOW(test_crash_catches_planted_bugs),
#endif
	};
	mem_keep_freed();
	return run_sim_tests("crash", tests, getenv("SEED") != NULL ? 1 : COUNT_OF(tests));
}
