/* Changes of primary beside busy workers (ADR 254), and what they mean for WAIT (ADR 253). */
#include "bulkhead/base/mem.h"
#include "bulkhead/mesh/busy.h"
#include "bulkhead/mesh/own_writes.h"
#include "../unit/test_child.h"
#include "primary_cases.h"
#include "suite.h"

/* ---- slow reads ---- */

static struct worker *worker_of(struct node *n)
{
	return node_worker(n, sim.tag[0].partition);
}

static void begin_slow_read(struct node *n)
{
	worker_of(n)->resume_us = sim.now_us + 60 * SECOND;
}

static bool is_reading(struct node *n)
{
	return !worker_is_running(worker_of(n));
}

/* Runs until another node than 1 leads, and cancels the reads as if they were scripts. Returns the
 * time that it took. */
static uint64_t await_successor(void)
{
	const uint64_t began_us = sim.now_us;
	while (primary_of(0) == NULL || primary_of(0) == a) {
		sim_require(sim.now_us < began_us + 5 * SECOND, "no successor");
		for (struct node *n = b; n <= c; n++) {
			if (mesh_needs_workers(n->mesh)) {
				lower(&worker_of(n)->resume_us, sim.now_us);
				lower(&n->due_us, sim.now_us);
			}
		}
		sim_run(5 * MS);
	}
	sim_require(node_has(primary_of(0), sim.writes - 1), "the new primary is behind");
	return sim.now_us - began_us;
}

static void finish_reads(uint64_t failovers)
{
	EACH_NODE (n)
		lower(&worker_of(n)->resume_us, sim.now_us);
	finish(failovers);
}

static void start_reading(bool is_on_both)
{
	start_with_a(3);
	(void)write_for(200 * MS, 200 * MS);
	begin_slow_read(b);
	if (is_on_both)
		begin_slow_read(c);
	sim_run(SECOND);
	ck_assert(!mesh_needs_workers(b->mesh));
}

/* Node 2 is preferred. Its read is cancelled only if node 3 cannot serve either. */
static void fail_over_beside_slow_reads(void)
{
	for (unsigned is_on_both = 0; is_on_both < 2; is_on_both++) {
		start_reading(is_on_both);
		node_kill_gossip(a, 3 * SECOND);
		ck_assert_uint_lt(await_successor(), 800 * MS);
		ck_assert(is_on_both || (primary_of(0) == c && is_reading(b)));
		sim_run(100 * MS);
		ck_assert(!mesh_needs_workers(b->mesh) && !mesh_needs_workers(c->mesh));
		finish_reads(primaries.failovers); /* both may have claimed the term */
	}
}

static void hand_over_beside_slow_reads(void)
{
	for (unsigned is_stop = 0; is_stop < 2; is_stop++) {
		start_reading(true);
		(void)write_for(1500 * MS, 500 * MS);
		primaries.host[0].is_stopping = is_stop;
		if (!is_stop)
			ck_assert_int_eq(membership_command(a, "failover", 0), MESH_PENDING);
		ck_assert_uint_lt(await_successor(), 600 * MS);
		primaries.host[0].is_stopping = false;
		finish_reads(0);
	}
}

/* Only node 3 gets the last write, and its worker has yet to apply it. */
static void lose_the_primary_beside_an_unapplied_write(void)
{
	start_with_a(3);
	begin_slow_read(c);
	network_cut(a, b);
	(void)write_for(200 * MS, 200 * MS);
	node_kill_gossip(a, 8 * SECOND);
}

static void fetch_a_write_behind_a_slow_read(void)
{
	lose_the_primary_beside_an_unapplied_write();
	(void)await_successor();
	finish_reads(1);
}

/* Only node 3 gets the last transaction, and gives up the round in which its workers merge it. */
static void fetch_a_round_behind_a_slow_read(void)
{
	unsigned far_tag = 1;
	start_with_a(3);
	while (node_worker(a, sim.tag[far_tag].partition) == worker_of(a))
		ck_assert_uint_lt(++far_tag, sim.tags);
	begin_slow_read(c);
	network_cut(a, b);
	(void)workload_begin_cross_shard(a, 0, far_tag, 0);
	sim_run(1500 * MS);
	node_kill_gossip(a, 8 * SECOND);
	(void)await_successor();
	finish_reads(1);
}

static void force_past_a_slow_read(void)
{
	lose_the_primary_beside_an_unapplied_write();
	sim_run(4 * SECOND);
	ck_assert_ptr_null(primary_of(0));
	ck_assert_ptr_nonnull(strstr(node_status(b)->primary.obstacle, "node 3 has writes"));
	ck_assert_ptr_nonnull(
		strstr(node_status(c)->primary.obstacle, "node 2 is the primary, but"));
	ck_assert_int_eq(membership_command(b, "failover --force", 0), MESH_PENDING);
	sim_run(200 * MS);
	ck_assert_ptr_eq(primary_of(0), b);
	sim_finish();
}

/* The read begins too late for the others to prefer node 3, and cannot be cancelled. The wall
 * clocks stand still, so only the successor's monotonic clock can time its wait. */
static void replace_a_successor_that_turns_busy(void)
{
	start_with_a(3);
	(void)write_for(200 * MS, 200 * MS);
	node_kill_gossip(a, 5 * SECOND);
	sim_run(400 * MS);
	begin_slow_read(b);
	EACH_NODE (n)
		n->frozen_ms = node_wall_ms(n);
	sim_run(2500 * MS);
	ck_assert_ptr_eq(primary_of(0), c);
	EACH_NODE (n)
		n->frozen_ms = 0;
	finish_reads(2);
}

/* The primary has acknowledged a write that has reached no peer, and then its shard stays down. */
static void wait_for_the_primarys_shard(void)
{
	start_with_a(3);
	isolate(a);
	(void)write_for(200 * MS, 200 * MS);
	worker_kill(worker_of(a), 9 * SECOND);
	node_kill_gossip(b, 100 * MS);
	node_kill_gossip(c, 100 * MS);
	sim_run(200 * MS);
	EACH_NODE (n)
		a->blocked_until_us[n->index] = n->blocked_until_us[a->index] = 0;
	sim_run(8 * SECOND);
	sim_require(primary_of(0) == NULL || primary_of(0) == a ||
			    node_has(primary_of(0), sim.writes - 1),
		    "the new primary is behind");
	sim_heal_and_finish();
}

/* Under `appendfsync always`, the primary has to give up while a write cannot leave. If that waits
 * for the disk, no client has had a reply. If it waits for another shard, one may have. */
static void pass_over_only_unsynced_writes(void)
{
	for (unsigned is_synced = 0; is_synced < 2; is_synced++) {
		start_with_a(3);
		a->fsyncs_always = true;
		node_configure(a);
		struct worker *other = &a->worker[worker_of(a) == a->worker];
		const unsigned write = is_synced ? workload_increment_reading(a, 0, other)
						 : workload_increment(a, 0);
		*(is_synced ? &other->resume_us : &a->fsync_us) = sim.now_us + 9 * SECOND;
		primaries.host[0].has_no_proxy = true;
		sim_run(8 * SECOND);
		if (is_synced)
			ck_assert(primary_of(0) == NULL || primary_of(0) == a);
		else
			ck_assert(primary_of(0) == b && !node_has(b, write));
		primaries.host[0].has_no_proxy = false;
		/* The other shard ends the transaction, in which it was only read. */
		other->h.sh.page->replica.committed_done = other->h.sh.page->done = a->cross.key;
		sim_run(3 * SECOND);
		ck_assert(primary_of(0) == b && node_has(b, write) == is_synced);
		sim_heal_and_finish();
	}
}

/* ---- WAIT ---- */

static bool is_unsettled(const struct node *n)
{
	const struct partset unsettled = mesh_unsettled_partitions(n->mesh);
	return partset_has(&unsettled, sim.tag[0].partition);
}

static void settle_writes_after_a_handover(void)
{
	struct mesh_loss loss;
	start(3, true, 0);
	make_primary(a);
	sim_run(SECOND);
	b->resume_us = sim.now_us + 400 * MS;
	ck_assert_int_eq(membership_command(a, "failover --to 2", 0), MESH_PENDING);
	sim_run(300 * MS);
	ck_assert(is_unsettled(a));
	sim_run(120 * MS);
	ck_assert(!is_unsettled(a) && !mesh_take_loss(a->mesh, &loss));
	finish(0);
}

static void find_when_writes_were_lost(void)
{
	struct mesh_loss loss;
	start(3, true, 0);
	make_primary(a);
	const uint64_t kept_us = node_mono_us(a);
	(void)write_for(400 * MS, 400 * MS);
	isolate(a);
	const uint64_t lost_us = node_mono_us(a);
	(void)write_for(SECOND, 100 * MS);
	sim_run(2 * SECOND);
	faults_heal();
	while (!mesh_take_loss(a->mesh, &loss)) {
		ck_assert_uint_lt(node_mono_us(a), lost_us + 6 * SECOND);
		sim_run(MS);
	}
	ck_assert_uint_eq(loss.partition, sim.tag[0].partition);
	ck_assert(loss.kept_us > kept_us && loss.kept_us <= lost_us);
	sim_run(3 * SECOND);
	ck_assert(!is_unsettled(a) && !mesh_take_loss(a->mesh, &loss));
	sim_heal_and_finish();
}

static void (*const cases[])(void) = {
	fail_over_beside_slow_reads,      hand_over_beside_slow_reads,
	fetch_a_write_behind_a_slow_read, fetch_a_round_behind_a_slow_read,
	force_past_a_slow_read,           replace_a_successor_that_turns_busy,
	wait_for_the_primarys_shard,      pass_over_only_unsynced_writes,
	settle_writes_after_a_handover,   find_when_writes_were_lost,
};

START_TEST(test_elections_cases)
{
	for (unsigned i = 0; i < COUNT_OF(cases); i++) {
		if (sim_option("CASE", i) == i)
			cases[i]();
	}
}
END_TEST

#ifdef BH_FAULT
static void ignore_unreported_writes(void)
{
	sim_plant_bug("primary.unreported", "the new primary is behind");
	fetch_a_write_behind_a_slow_read();
}

START_TEST(test_elections_catch_a_planted_bug)
{
	struct child child = { 0 };
	child_run(&child, ignore_unreported_writes);
	ck_assert_msg(strstr(child.text, "the new primary is behind") != NULL, "%s", child.text);
}
END_TEST
#endif

int main(void)
{
	const struct test_entry tests[] = {
		TEST_SLOW(test_elections_cases),
#ifdef BH_FAULT
		TEST_SLOW(test_elections_catch_a_planted_bug),
#endif
	};
	mem_keep_freed();
	return run_sim_tests("elections", tests, COUNT_OF(tests));
}
