/* `writers = primary` in the simulator: scripted cases with their deadlines, and random runs in
 * which every write is checked for "no concurrent writes without a failover". SEED, ROUNDS and
 * VERBOSE_SIM work as in test_sim.c.
 */
#include <inttypes.h>
#include <stdio.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/crdt/term.h"
#include "bulkhead/store/replicated.h"
#include "../unit/test_base.h"
#include "../unit/test_child.h"
#include "causal.h"
#include "moves.h"
#include "primary_cases.h"
#include "seeds.h"
#include "suite.h"

enum { SEEDS = 8, LONG_SEEDS = 3000, BURSTS = 60, LONG_LIMIT_S = 4 * 3600 };

/* ---- handovers ---- */

static void hand_over_under_writes(void)
{
	start_with_a(3);
	for (unsigned i = 0; i < 6; i++) {
		struct node *old = primary_of(0);
		(void)write_for((30 + 7 * i) * MS, MS);
		ck_assert_int_eq(membership_command(&sim.node[i % 3], "failover", 0), MESH_PENDING);
		ck_assert_uint_lt(write_for(100 * MS, MS / 2), 20 * MS);
		ck_assert_int_eq(finish_command(&sim.node[i % 3], "failover"), MESH_DONE);
		ck_assert_ptr_ne(primary_of(0), old);
	}
	ck_assert_uint_eq(primaries.handovers, 6);
	finish(0);
}

/* Gossip has not polled the last write, and the successor gets it late. */
static void outrun_a_slow_worker(void)
{
	start_with_a(3);
	sim_run(200 * MS);
	node_worker(a, sim.tag[0].partition)->slow_until_us = sim.now_us + SECOND;
	a->fsyncs_always = true;
	node_configure(a);
	(void)workload_increment(a, 0);
	a->fsync_us = sim.now_us + 100 * MS;
	ck_assert_int_eq(membership_command(a, "failover", 0), MESH_PENDING);
	while (primary_of(0) != b)
		sim_run(MS);
	(void)workload_increment(b, 0);
	finish(0);
}

/* The link to the successor breaks just as the handover begins. */
static void lose_the_successor(void)
{
	start_with_a(3);
	network_cut(a, b);
	(void)write_for(20 * MS, MS);
	a->blocked_until_us[c->index] = NEVER;
	(void)write_for(20 * MS, MS);
	ck_assert_int_eq(membership_command(a, "failover --to 2", 0), MESH_PENDING);
	(void)write_for(900 * MS, 10 * MS);
	a->blocked_until_us[c->index] = 0;
	ck_assert_int_eq(finish_command(a, "failover --to 2"), MESH_FAILED);
	ck_assert_ptr_eq(primary_of(0), a);
	ck_assert_ptr_nonnull(strstr(a->log.data, "node 2 did not confirm the last writes"));
	finish(0);
}

/* The last write waits for a disk, and cannot leave before the handover times out. */
static void outrun_a_slow_disk(void)
{
	start_with_a(3);
	a->fsyncs_always = true;
	node_configure(a);
	(void)workload_increment(a, 0);
	a->fsync_us = sim.now_us + 4 * SECOND;
	ck_assert_int_eq(membership_command(a, "failover", 0), MESH_PENDING);
	(void)write_for(3 * SECOND, 100 * MS);
	ck_assert_ptr_eq(primary_of(0), a);
	finish(0);
}

static void request_two_handovers(void)
{
	start_with_a(3);
	ck_assert_int_eq(membership_command(b, "failover --to 2", 0), MESH_PENDING);
	ck_assert_int_eq(membership_command(b, "failover --to 3", 0), MESH_FAILED);
	ck_assert_str_eq(sim.answer, "another failover is in progress\n");
	ck_assert_int_eq(membership_command(c, "failover --to 3", 0), MESH_PENDING);
	enum mesh_result first = finish_command(b, "failover --to 2");
	ck_assert_int_ne(finish_command(c, "failover --to 3"), first);
	ck_assert_uint_eq(primaries.handovers, 1);
	finish(0);
}

static void hand_over_back_and_forth(void)
{
	start_with_a(2);
	for (unsigned i = 0; i < 3; i++) {
		ck_assert_int_eq(membership_command(&sim.node[i % 2], "failover", 0), MESH_PENDING);
		(void)write_for(200 * MS, 20 * MS);
		ck_assert_ptr_eq(primary_of(0), &sim.node[(i + 1) % 2]);
	}
	finish(0);
}

static void shut_down_and_return(void)
{
	start_with_a(3);
	primaries.host[0].is_stopping = true;
	ck_assert_uint_lt(write_for(200 * MS, MS), 20 * MS);
	disk_power_off(a, LOSE_NOTHING, 2 * SECOND);
	ck_assert_uint_eq(write_for(6 * SECOND, 20 * MS), 0);
	ck_assert_ptr_eq(primary_of(0), b);
	finish(0);
}

static void hand_over_beside_a_frozen_member(void)
{
	start_with_a(3);
	c->resume_us = sim.now_us + 5 * SECOND;
	ck_assert_int_eq(membership_command(a, "failover", 0), MESH_PENDING);
	ck_assert_uint_lt(write_for(500 * MS, MS), 130 * MS);
	ck_assert_ptr_eq(primary_of(0), b);
	(void)write_for(5 * SECOND, 50 * MS);
	finish(0);
}

/* Returns the id of the node to which `n` sends the clients of tag 0, or 0. */
static unsigned route_of(const struct node *n)
{
	const struct mesh_routes *routes = mesh_routes(n->mesh);
	const unsigned index = routes->primary[sim.tag[0].partition];
	return index != ROUTE_NONE ? routes->node[index].node_id : 0;
}

/* The successor has all writes, but freezes before its record arrives, so would refuse clients. */
static void hand_over_to_a_frozen_node(bool is_cluster, uint64_t frozen_us)
{
	start(3, is_cluster, 0);
	make_primary(a);
	sim_run(SECOND);
	b->resume_us = sim.now_us + frozen_us;
	ck_assert_int_eq(membership_command(a, "failover --to 2", 0), MESH_PENDING);
	sim_run(300 * MS);
	ck_assert_ptr_null(primary_of(0));
	EACH_NODE (n)
		ck_assert_uint_eq(route_of(n), a->id);
	ck_assert_uint_eq(mesh_routes(a->mesh)->handover, HANDOVER_REQUESTED);
	ck_assert(node_status(a)->primary.can_hand_over); /* a shutdown would wait */
}

static void redirect_once_the_successor_knows(void)
{
	for (unsigned is_cluster = 0; is_cluster < 2; is_cluster++) {
		hand_over_to_a_frozen_node(is_cluster, 400 * MS);
		sim_run(150 * MS);
		EACH_NODE (n)
			ck_assert_uint_eq(route_of(n), b->id);
		ck_assert_uint_eq(mesh_routes(a->mesh)->handover, NO_HANDOVER);
		finish(0);
	}
}

static void replace_a_successor_that_never_confirms(void)
{
	hand_over_to_a_frozen_node(false, 4 * SECOND);
	for (unsigned ms = 0; ms < 2000; ms++) {
		sim_run(MS);
		ck_assert_uint_ne(route_of(a), b->id);
		ck_assert_uint_ne(route_of(c), b->id);
	}
	ck_assert_ptr_eq(primary_of(0), a);
	ck_assert_uint_eq(mesh_routes(a->mesh)->handover, NO_HANDOVER);
	(void)write_for(2 * SECOND, 50 * MS);
	finish(1);
}

static void redirect_to_a_successor_that_only_others_hear(void)
{
	hand_over_to_a_frozen_node(false, 400 * MS);
	network_cut(a, b);
	sim_run(2400 * MS);
	EACH_NODE (n)
		ck_assert_uint_eq(route_of(n), b->id);
	sim_finish();
}

/* The new process has no routes while it waits for the third node. Its proxies have old ones. */
static void redirect_once_a_restarted_successor_has_routes(void)
{
	for (unsigned run = 0; run < 4; run++) {
		hand_over_to_a_frozen_node(run % 2, 310 * MS);
		if (run < 2)
			c->resume_us = sim.now_us + 500 * MS;
		else
			c->delayed_until_us = sim.now_us + SECOND;
		node_kill_gossip(b, 20 * MS);
		for (unsigned ms = 0; b->mesh == NULL || mesh_routes(b->mesh) == NULL; ms++) {
			ck_assert_uint_lt(ms, 3000);
			ck_assert_uint_ne(route_of(a), b->id);
			sim_run(MS);
		}
		sim_finish();
	}
}

static void refuse_a_successor_that_is_down(void)
{
	for (unsigned factor = 0; factor <= 2; factor += 2) {
		start(3, true, factor);
		node_kill_gossip(b, 200 * MS);
		sim_run(50 * MS);
		ck_assert_int_eq(membership_command(a, "failover --to 2", 0), MESH_FAILED);
		sim_run(5 * SECOND);
		ck_assert_int_eq(membership_command(a, "failover --to 2", 0), MESH_PENDING);
		sim_run(SECOND);
		EACH_NODE (n)
			ck_assert_int_eq(membership_command(n, "failover --to 2", 0), MESH_DONE);
		node_kill_gossip(b, 200 * MS);
		sim_run(50 * MS);
		ck_assert_int_eq(membership_command(a, "failover --to 2", 0), MESH_FAILED);
		sim_finish();
	}
}

/* A successor can get its records before the tick at which it updates its placement. */
static void return_nothing_to_a_leaving_node(void)
{
	for (unsigned ms = 0; ms < 100; ms += 25) {
		start(3, true, 0);
		const struct mesh_routes before = *mesh_routes(b->mesh);
		sim_run(ms * MS);
		ck_assert_int_eq(membership_command(a, "leave", 0), MESH_PENDING);
		sim_run(SECOND);
		for (unsigned p = 0; p < BH_PARTITIONS; p++) {
			const bool has_moved = before.node[before.primary[p]].node_id == a->id;
			ck_assert_uint_eq(mesh_routes(b->mesh)->term[p],
					  before.term[p] + has_moved);
		}
		sim_finish();
	}
}

/* The preferred successor freezes, or dies, after the last write. */
static void shut_down_without_b(bool is_frozen)
{
	start_with_a(3);
	b->resume_us = sim.now_us + (is_frozen ? 5 * SECOND : 20 * MS);
	(void)workload_increment(a, 0);
	primaries.host[0].is_stopping = true;
	sim_run(10 * MS);
	if (!is_frozen)
		node_kill_gossip(b, 5 * SECOND);
	ck_assert_uint_lt(write_for(SECOND, 10 * MS), 700 * MS);
	ck_assert_ptr_eq(primary_of(0), c);
	(void)write_for(5 * SECOND, 50 * MS);
	finish(0);
}

static void replace_a_frozen_successor(void)
{
	shut_down_without_b(true);
}

static void replace_a_dead_successor(void)
{
	shut_down_without_b(false);
}

static void wait_for_a_disk_at_shutdown(void)
{
	start_with_a(3);
	a->fsyncs_always = true;
	node_configure(a);
	(void)workload_increment(a, 0);
	a->fsync_us = sim.now_us + 3 * SECOND;
	primaries.host[0] =
		(struct mesh_host){ .is_stopping = true, .stop_by_us = sim.now_us + 10 * SECOND };
	(void)write_for(5 * SECOND, 50 * MS);
	ck_assert_ptr_eq(primary_of(0), b);
	finish(0);
}

/* FAILOVER, while node 2 cannot merge the last write for 4 s. */
static void fail_over_to_a_lagging_node(uint64_t timeout_ms, bool is_forced)
{
	start_with_a(3);
	struct worker *w = node_worker(b, sim.tag[0].partition);
	w->pressure = REFUSAL_MEMORY;
	w->pressure_until_us = sim.now_us + 4 * SECOND;
	(void)workload_increment(a, 0);
	mesh_begin_failover(a->mesh, b->id, timeout_ms, is_forced);
	sim_run(1900 * MS);
	ck_assert_ptr_null(primary_of(0));
}

static void wait_as_failover_says(void)
{
	fail_over_to_a_lagging_node(UINT64_MAX, false);
	(void)write_for(4 * SECOND, 50 * MS);
	ck_assert_ptr_eq(primary_of(0), b);
	finish(0);

	fail_over_to_a_lagging_node(2000, false);
	sim_run(200 * MS);
	ck_assert_ptr_eq(primary_of(0), a);
	finish(0);

	fail_over_to_a_lagging_node(2000, true);
	(void)write_for(4 * SECOND, 50 * MS);
	ck_assert_ptr_eq(primary_of(0), b);
	finish(1);
}

static void leave_as_primary(void)
{
	start_with_a(3);
	ck_assert_int_eq(membership_command(a, "leave", 0), MESH_PENDING);
	ck_assert_int_eq(finish_command(a, "leave"), MESH_DONE);
	ck_assert_ptr_eq(primary_of(0), b);
	ck_assert_uint_eq(primaries.failovers, 0);
	sim_finish();
}

static void return_partitions(unsigned factor)
{
	start(3, true, factor);
	struct node *n = primary_of(0);
	node_kill_gossip(n, 3 * SECOND);
	ck_assert_uint_lt(write_for(2 * SECOND, 20 * MS), SECOND);
	ck_assert_ptr_ne(primary_of(0), n);
	ck_assert_uint_lt(write_for(6 * SECOND, 10 * MS), 100 * MS);
	ck_assert_ptr_eq(primary_of(0), n);
	ck_assert_int_eq(membership_command(n, "failover", 0), MESH_PENDING);
	ck_assert_int_eq(finish_command(n, "failover"), MESH_DONE);
	(void)write_for(3 * SECOND, 50 * MS);
	ck_assert_ptr_ne(primary_of(0), n);
	ck_assert_int_eq(membership_command(n, "rebalance --reset", 0), MESH_PENDING);
	(void)write_for(2 * SECOND, 50 * MS);
	ck_assert_ptr_eq(primary_of(0), n);
	finish(1);
}

static void return_partitions_of_all(void)
{
	return_partitions(0);
}

static void return_partitions_of_two(void)
{
	return_partitions(2);
}

/* ---- failovers ---- */

static void kill_the_primary(void)
{
	start_with_a(3);
	node_kill_gossip(a, 5 * SECOND);
	worker_kill(node_worker(a, sim.tag[0].partition), 5 * SECOND);
	ck_assert_uint_lt(write_for(2 * SECOND, 10 * MS), 800 * MS);
	ck_assert_ptr_eq(primary_of(0), b);
	finish(1);
}

static void cut_off_the_primary(void)
{
	start_with_a(3);
	isolate(a);
	ck_assert_uint_lt(write_for(2500 * MS, 10 * MS), SECOND);
	ck_assert_ptr_eq(primary_of(0), b);
	ck_assert_int_eq(membership_command(a, "failover --to 1", 0), MESH_FAILED);
	ck_assert_ptr_nonnull(strstr(sim.answer, "hears 1 of the 2 members"));
	finish(1);
}

/* More unsent writes than can wait for a cut, and node 1 hears late that it is no longer the
 * primary. */
static void return_with_many_unsent_writes(void)
{
	for (unsigned writes = 20; writes < 26; writes++) {
		sim_init(1, 2);
		sim.tags = 4;
		causal_enable(true);
		sim.pending_bytes = 2048;
		primary_enable(false);
		primaries.quorum = 1;
		sim_start();
		sim_run(4 * SECOND);
		make_primary(a);
		isolate(a);
		for (unsigned i = 0; i < writes; i++)
			(void)workload_increment(a, i % sim.tags);
		sim_run(2500 * MS);
		faults_heal();
		b->blocked_until_us[a->index] = sim.now_us + 200 * MS;
		sim_run(3 * SECOND);
		finish(1);
	}
}

static void mute_the_primary(void)
{
	start_with_a(3);
	a->blocked_until_us[b->index] = a->blocked_until_us[c->index] = NEVER;
	(void)write_for(2500 * MS, 10 * MS);
	ck_assert_ptr_eq(primary_of(0), b);
	finish(1);
}

static void pause_the_primary(void)
{
	start_with_a(3);
	a->resume_us = sim.now_us + 3 * SECOND;
	(void)write_for(5 * SECOND, 10 * MS);
	ck_assert_ptr_eq(primary_of(0), b);
	finish(1);
}

/* Node 2 is preferred, but only node 3 has the last write. */
static void elect_a_lagging_node(void)
{
	start_with_a(3);
	struct worker *w = node_worker(b, sim.tag[0].partition);
	w->pressure = REFUSAL_MEMORY;
	w->pressure_until_us = sim.now_us + 900 * MS;
	(void)workload_increment(a, 0);
	sim_run(20 * MS);
	node_kill_gossip(a, 5 * SECOND);
	while (primary_of(0) == NULL || primary_of(0) == a)
		sim_run(MS);
	sim_require(node_has(primary_of(0), sim.writes - 1), "the new primary is behind");
	finish(1);
}

/* The first successor's workers are too slow to mark its term, and it gives the role up. */
static void hand_over_before_leading(void)
{
	start_with_a(3);
	node_kill_gossip(a, 60 * SECOND);
	sim_run(400 * MS);
	EACH_NODE (n)
		EACH_WORKER (w, n)
			w->resume_us = sim.now_us + 600 * MS;
	sim_run(500 * MS);
	struct node *named = node_status(b)->primary.own.partitions > 0 ? b : c;
	ck_assert(node_status(named)->primary.own.partitions > 0 && primary_of(0) == NULL);
	primaries.host[named->index].is_stopping = true;
	named->worker[0].resume_us = sim.now_us + 3 * SECOND;
	sim_run(3 * SECOND);
	struct node *n = primary_of(0);
	ck_assert(n != NULL && n != named);
	for (unsigned p = 0; p < BH_PARTITIONS; p++)
		ck_assert(vector_term(replicated_vector(&node_worker(n, p)->h.sh, p)) != 0);
	primaries.host[named->index].is_stopping = false;
	finish(2);
}

/* The old primary still has the quorum, and learns of the new record through node 3. */
static void force_beside_a_primary(void)
{
	start_with_a(3);
	network_cut(a, b);
	(void)write_for(2500 * MS, 50 * MS);
	ck_assert_int_eq(membership_command(b, "failover --force", 0), MESH_PENDING);
	sim_run(2 * SECOND);
	ck_assert_ptr_eq(primary_of(0), b);
	finish(1);
}

static void force_the_last_node(void)
{
	start_with_a(3);
	isolate(c);
	node_kill_gossip(a, 10 * SECOND);
	node_kill_gossip(b, 10 * SECOND);
	sim_run(4 * SECOND);
	ck_assert_ptr_null(primary_of(0));
	ck_assert_int_eq(membership_command(c, "failover --force", 0), MESH_PENDING);
	ck_assert_int_eq(finish_command(c, "failover --force"), MESH_DONE);
	ck_assert_ptr_eq(primary_of(0), c);
	faults_heal();
	sim_run(3 * SECOND);
	ck_assert_ptr_eq(primary_of(0), c);
	finish(1);
}

/* Node 2 still hears the primary, but that is too few of five. */
static void leave_the_primary_one_peer(void)
{
	start_with_a(5);
	for (unsigned i = 2; i < 5; i++)
		network_cut(a, &sim.node[i]);
	(void)write_for(4 * SECOND, 20 * MS);
	ck_assert_ptr_eq(primary_of(0), b);
	finish(1);
}

static void lose_a_shard(void)
{
	start_with_a(3);
	worker_kill(&a->worker[1], 10 * SECOND);
	(void)write_for(6 * SECOND, 20 * MS);
	ck_assert_ptr_eq(primary_of(0), b);
	ck_assert_ptr_nonnull(strstr(a->log.data, "a shard is down"));
	finish(1);
}

/* ---- no change ---- */

static void break_one_link(void)
{
	start_with_a(3);
	for (unsigned i = 0; i < 3; i++) {
		network_cut(a, b);
		uint64_t pause_us = write_for((1 + 2 * i) * SECOND, 50 * MS);
		sim_require(pause_us == 0 && primary_of(0) == a, "the primary has changed");
		faults_heal();
		(void)write_for(300 * MS, 50 * MS);
	}
	finish(0);
}

static void restart_gossip(void)
{
	start_with_a(3);
	node_kill_gossip(a, 20 * MS);
	ck_assert_uint_eq(write_for(2 * SECOND, 20 * MS), 0);
	primaries.host[0].is_restarting = true;
	sim_run(60 * MS);
	primaries.host[0].is_restarting = false;
	node_kill_gossip(a, 4 * SECOND);
	(void)write_for(6 * SECOND, 20 * MS);
	sim_require(primary_of(0) == a, "the primary has changed");
	finish(0);
}

static void reload_a_shard(void)
{
	start_with_a(3);
	(void)write_for(300 * MS, 10 * MS);
	disk_reload(node_worker(a, sim.tag[0].partition), LOSE_TAIL, 10 * MS);
	const unsigned last = sim.writes - 1;
	while (primary_of(0) == NULL)
		sim_run(MS);
	sim_require(node_has(primary_of(0), last), "the new primary is behind");
	sim_heal_and_finish();
}

/* The primary loses writes that only a peer's dead shard has, and waits for them. */
static void resume_beside_a_dead_shard(void)
{
	start_with_a(2);
	(void)write_for(300 * MS, 10 * MS);
	worker_kill(node_worker(b, sim.tag[0].partition), 20 * SECOND);
	sim_run(300 * MS);
	disk_power_off(a, LOSE_TAIL, 10 * MS);
	sim_run(10 * SECOND);
	ck_assert_ptr_null(primary_of(0));
	sim_run(15 * SECOND);
	ck_assert(primary_of(0) != NULL && node_has(primary_of(0), sim.writes - 1));
	sim_heal_and_finish();
}

/* The old primary restarts without the record of its handover, and hears only a node that has not
 * seen it either. To resume then must count as a failover. */
static void forget_a_handover(void)
{
	start_with_a(4);
	struct node *d = &sim.node[3];
	primaries.quorum = 2;
	EACH_NODE (n)
		node_configure(n);
	network_cut(d, b);
	network_cut(d, c);
	network_cut(d, a);
	sim_run(6 * SECOND);
	a->members.slow_until_us = sim.now_us + 10 * SECOND;
	make_primary(b);
	(void)write_for(100 * MS, 10 * MS);
	isolate(a);
	(void)write_for(100 * MS, 10 * MS);
	disk_power_off(a, LOSE_NOTHING, 10 * MS);
	a->members.slow_until_us = 0;
	a->blocked_until_us[d->index] = d->blocked_until_us[a->index] = 0;
	for (unsigned i = 0; i < 100 && !primary_accepts(a, 0); i++)
		sim_run(100 * MS);
	ck_assert(primary_accepts(a, 0));
	(void)workload_increment(a, 0);
	faults_heal();
	sim_run(3 * SECOND);
	ck_assert(has_all_primaries());
	sim_heal_and_finish();
}

/* Only node 3 passes the record on. For all the successor knows, the old primary has lost it. */
static void relay_a_handover(void)
{
	start_with_a(3);
	sim_run(200 * MS);
	a->blocked_until_us[b->index] = NEVER;
	ck_assert_int_eq(membership_command(a, "failover --to 2", 0), MESH_PENDING);
	sim_run(SECOND);
	ck_assert_ptr_null(primary_of(0));
	sim_run(1500 * MS);
	ck_assert_ptr_eq(primary_of(0), b);
	ck_assert_int_eq(node_status(b)->primary.own.reason, REASON_UNFINISHED);
	finish(1);
}

static void set_traffic(struct node *x, struct node *y, uint64_t blocked_until_us)
{
	x->blocked_until_us[y->index] = y->blocked_until_us[x->index] = blocked_until_us;
}

static void restart_without_records(struct node *n)
{
	EACH_NODE (other) {
		for (unsigned i = other->sockets; i-- > 0;) {
			if (other->socket[i]->remote == n->index)
				socket_close(other->socket[i], "reset");
		}
	}
	disk_power_off(n, LOSE_NOTHING, 10 * MS);
	n->members.slow_until_us = 0;
}

static bool a_hears_one_peer(void)
{
	return a->mesh != NULL && node_status(a)->primary.heard == 2;
}

/* Node 2 agrees that node 1 resumes, and only then hears of two handovers, the second to itself.
 * Node 3 loses both records and agrees too. */
static void forget_two_handovers(void)
{
	start_with_a(3);
	sim_run(SECOND);
	a->members.slow_until_us = c->members.slow_until_us = NEVER;
	a->blocked_until_us[b->index] = c->blocked_until_us[b->index] = NEVER;
	b->resume_us = sim.now_us + 300 * MS;
	mesh_begin_failover(a->mesh, c->id, 1000, false);
	sim_run(250 * MS);
	ck_assert_ptr_eq(primary_of(0), c);
	mesh_begin_failover(c->mesh, b->id, 1000, false);
	network_cut(a, c);
	sim_run(700 * MS);
	restart_without_records(a);
	set_traffic(a, b, 0);
	ck_assert(sim_run_until(a_hears_one_peer, 2 * SECOND));
	sim_run(100 * MS);
	network_cut(a, b);
	set_traffic(c, b, 0);
	sim_run(200 * MS);
	network_cut(c, b);
	restart_without_records(c);
	set_traffic(a, c, 0);
	for (unsigned i = 0; i < 150 && primary_of(0) != a; i++)
		sim_run(10 * MS);
	ck_assert_ptr_eq(primary_of(0), a);
	finish(0);
}

/* ---- the mode ---- */

static void set_writers(struct node *n, enum mesh_writers writers)
{
	primaries.writers[n->index] = writers;
	node_configure(n);
	sim_run(SECOND);
}

static void change_the_mode(void)
{
	start(3, true, 0);
	EACH_NODE (n) {
		ck_assert(node_status(a)->primary.has_primary);
		ck_assert_int_eq(node_status(c)->primary.dissent[0] != '\0', n != a);
		set_writers(n, MESH_WRITERS_ANY);
	}
	sim_run(3 * SECOND); /* the replicas load the converted partitions */
	EACH_NODE (n) {
		ck_assert(!node_status(a)->primary.has_primary && primary_accepts(c, 0));
		set_writers(n, n != a ? MESH_WRITERS_PRIMARY : MESH_WRITERS_AUTO);
	}
	c->resume_us = sim.now_us + 200 * MS; /* its workers go on writing meanwhile */
	primaries.writers[a->index] = MESH_WRITERS_PRIMARY;
	node_configure(a);
	for (unsigned i = 0; i < 300; i++) {
		struct node *n = &sim.node[i % 3];
		for (unsigned tag = 0; tag < sim.tags; tag++) {
			if (primary_accepts(n, tag))
				(void)workload_increment(n, tag);
		}
		sim_run(MS);
	}
	finish(0);
}

static void found_with_two_settings(void)
{
	sim_init(1, 3);
	primary_enable(false);
	primaries.writers[1] = MESH_WRITERS_ANY;
	sim_start();
	sim_run(4 * SECOND);
	ck_assert_ptr_nonnull(strstr(node_status(a)->primary.dissent, "node 2 has writers = any"));
	finish(0);
}

/* A node that was alone, and so its own primary, has a higher id than the cluster's. */
static void join_after_running_alone(void)
{
	sim_init(1, 3);
	primary_enable(false);
	a->listed = b->listed = 3;
	c->listed = 0;
	sim_start();
	sim_run(4 * SECOND);
	ck_assert(primary_accepts(c, 0));
	struct node *old = primary_accepts(a, 0) ? a : b;
	(void)workload_increment(old, 0);
	c->listed = 1;
	node_configure(c);
	sim_run(2 * SECOND);
	ck_assert_ptr_eq(primary_of(0), old);
	finish(0);
}

static bool a_accepts(void)
{
	return primary_accepts(a, 0);
}

/* Gossip has not seen the first write of the lone node when the empty one connects. */
static void join_right_after_a_first_write(void)
{
	sim_init(1, 2);
	primary_enable(true);
	primaries.quorum = 1;
	a->listed = b->listed = 0;
	sim_start();
	ck_assert(sim_run_until(a_accepts, SECOND));
	sim_run(10 * MS);
	(void)workload_increment(a, 0);
	b->listed = 1;
	node_configure(b);
	for (unsigned ms = 0; ms < 500; ms++) {
		sim_run(MS);
		ck_assert(a_accepts());
	}
	ck_assert_uint_eq(node_status(a)->members, 2);
	finish(0);
}

static void (*const cases[])(void) = {
	hand_over_under_writes,
	outrun_a_slow_worker,
	lose_the_successor,
	request_two_handovers,
	shut_down_and_return,
	leave_as_primary,
	return_partitions_of_all,
	return_partitions_of_two,
	kill_the_primary,
	cut_off_the_primary,
	return_with_many_unsent_writes,
	mute_the_primary,
	pause_the_primary,
	elect_a_lagging_node,
	force_beside_a_primary,
	force_the_last_node,
	leave_the_primary_one_peer,
	lose_a_shard,
	break_one_link,
	restart_gossip,
	reload_a_shard,
	forget_a_handover,
	change_the_mode,
	found_with_two_settings,
	join_after_running_alone,
	outrun_a_slow_disk,
	hand_over_beside_a_frozen_member,
	redirect_once_the_successor_knows,
	replace_a_successor_that_never_confirms,
	redirect_to_a_successor_that_only_others_hear,
	redirect_once_a_restarted_successor_has_routes,
	refuse_a_successor_that_is_down,
	return_nothing_to_a_leaving_node,
	replace_a_frozen_successor,
	replace_a_dead_successor,
	wait_for_a_disk_at_shutdown,
	wait_as_failover_says,
	relay_a_handover,
	forget_two_handovers,
	hand_over_back_and_forth,
	resume_beside_a_dead_shard,
	hand_over_before_leading,
	join_right_after_a_first_write,
};

START_TEST(test_primary_cases)
{
	for (unsigned i = 0; i < COUNT_OF(cases); i++) {
		if (sim_option("CASE", i) == i)
			cases[i]();
	}
}
END_TEST

/* ---- random runs ---- */

static void disturb(void)
{
	struct node *n = &sim.node[below(sim.nodes)];
	char line[32];
	snprintf(line, sizeof(line), "failover --to %u", sim.node[below(sim.nodes)].id);
	if (one_in(2))
		faults_inject();
	else if (n->mesh != NULL)
		(void)membership_command(n, one_in(2) ? line : "failover", 0);
	/* Without a seed, a node that loses its disk would found a cluster of its own. */
	a->listed |= 1u << b->index;
	node_configure(a);
}

static void run_seed(uint64_t seed)
{
	sim_init(seed, 2 + seed % 4);
	faults_configure();
	if (seed % 5 == 0)
		causal_enable_randomly();
	else if (seed % 3 == 0 && sim.nodes > 2)
		sim.factor = 2;
	primary_enable(one_in(2));
	primaries.quorum = sim.nodes % 2 == 0 && seed % 3 != 0 ? sim.nodes / 2 : 0;
	sim_start();
	sim_run(2 * SECOND);
	for (unsigned burst = 0; burst < BURSTS; burst++) {
		if (one_in(2))
			disturb();
		for (unsigned left = 40; left > 0; left--) {
			workload_random(&sim.node[below(sim.nodes)]);
			sim_run(below(2 * MS));
			struct node *n = &sim.node[left % sim.nodes];
			sim_require(left > sim.nodes || !primary_keeps_prefixes() ||
					    !primary_shows_hole(n),
				    "node %u shows a write without an earlier one", n->id);
		}
		sim_run(below(one_in(4) ? 1500 : 100) * MS);
	}
	faults_heal();
	if (sim.factor != 0)
		moves_check_convergence();
	else
		check_convergence();
	sim_run(3 * SECOND);
	sim_require(sim_run_until(has_all_primaries, 30 * SECOND), "no primary");
	liveness_check();
	sim_finish();
}

START_TEST(test_primary_has_no_concurrent_writes)
{
	const struct seeds seeds = seeds_begin(SEEDS, LONG_SEEDS);
	uint64_t handovers = 0, failovers = 0, writes = 0;
	for (uint64_t seed = seeds.first; seed < seeds.first + seeds.count; seed++) {
		run_seed(seed);
		handovers += primaries.handovers;
		failovers += primaries.failovers;
		writes += primaries.checked_writes;
	}
	printf("%" PRIu64 " handovers, %" PRIu64 " failovers, %" PRIu64 " checked writes\n",
	       handovers, failovers, writes);
	sim_report_exemptions();
	fflush(stdout);
	ck_assert(seeds.count < SEEDS || (handovers > 0 && failovers > 0 && writes > 0));
}
END_TEST

#ifdef BH_FAULT
static const struct planted_case planted[] = {
	{ "primary.fence", "concurrent writes without a failover", outrun_a_slow_worker },
	{ "primary.delivery", "concurrent writes without a failover", outrun_a_slow_disk },
	{ "primary.restart", "concurrent writes without a failover", forget_a_handover },
	{ "primary.agreement", "concurrent writes without a failover", change_the_mode },
	{ "primary.agreed", "two primaries", forget_two_handovers },
	{ "primary.quorum", "two primaries", cut_off_the_primary },
	{ "primary.step_down", "two primaries", force_beside_a_primary },
	{ "primary.catch_up", "the new primary is behind", elect_a_lagging_node },
	{ "primary.loss", "the new primary is behind", reload_a_shard },
	{ "primary.relay", "the primary has changed", break_one_link },
	{ "primary.grace", "the primary has changed", restart_gossip },
};

START_TEST(test_primary_catches_planted_bugs)
{
	require_caught(planted, COUNT_OF(planted));
}
END_TEST
#endif

int main(void)
{
	const struct test_entry tests[] = {
		{ "test_primary_has_no_concurrent_writes", test_primary_has_no_concurrent_writes,
		  test_is_long() || getenv("ROUNDS") != NULL ? LONG_LIMIT_S : TEST_SLOW_LIMIT_S },
		TEST_SLOW(test_primary_cases),
#ifdef BH_FAULT
		TEST_SLOW(test_primary_catches_planted_bugs),
#endif
	};
	mem_keep_freed();
	return run_sim_tests("primary", tests, getenv("SEED") != NULL ? 1 : COUNT_OF(tests));
}
