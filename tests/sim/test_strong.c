/* `consistency = strong` in the simulator: random runs in which every reply is checked for
 * linearizability (strong.c), and scripted cases with their deadlines. SEED, ROUNDS and VERBOSE_SIM
 * work as in test_sim.c.
 */
#include <inttypes.h>
#include <stdio.h>

#include "bulkhead/base/mem.h"
#include "../unit/test_base.h"
#include "../unit/test_child.h"
#include "causal.h"
#include "primary.h"
#include "seeds.h"
#include "strong.h"
#include "suite.h"

enum { SEEDS = 20, LONG_SEEDS = 10000, BURSTS = 60, LONG_LIMIT_S = 4 * 3600 };
enum { RATE_PPM_MAX = 100000 }; /* of a monotonic clock */

/* ---- random runs ---- */

static void run_clients(void)
{
	for (unsigned left = 1 + below(6); left > 0; left--) {
		EACH_NODE (n) {
			workload_random(n);
			strong_read(n, one_in(3) ? TAGS_MAX : below(sim.tags));
		}
		if (one_in(3))
			sim_run(below(4 * sim.latency_us));
	}
}

static void configure(uint64_t seed)
{
	static const unsigned sizes[] = { 3, 3, 5, 3, 4, 3, 5, 3, 3, 6, 3, 5, 3, 3, 5, 7 };
	sim_init(seed, sizes[seed % COUNT_OF(sizes)]);
	faults_configure();
	strong_enable();
	primaries.is_cluster = one_in(4);
	sim.piece_bytes = one_in(4) ? 0 : 32u << below(5);
	if (one_in(3))
		sim.pending_bytes = 2048 << below(4);
	const bool drifts = one_in(2);
	EACH_NODE (n)
		n->rate_ppm = drifts ? ((int64_t)below(3) - 1) * RATE_PPM_MAX : 0;
}

static void run_seed(uint64_t seed)
{
	configure(seed);
	sim_start();
	sim_run(below(3000) * MS);
	const unsigned calm = 3 + below(6), pace_ms = one_in(2) ? 900 : 300;
	for (unsigned burst = 0; burst < BURSTS; burst++) {
		sim_run(below(one_in(4) ? 3 : pace_ms) * MS);
		run_clients();
		if (one_in(calm))
			(one_in(2) ? faults_inject : strong_inject)();
		if (seed % 3 == 0 && one_in(12))
			membership_inject();
		run_clients();
		if (one_in(8))
			check_node(&sim.node[below(sim.nodes)]);
	}
	faults_heal();
	strong_check_end();
	check_libraries();
	liveness_check();
	liveness_check_majority(&sim.node[below(sim.nodes)]);
	sim_finish();
}

START_TEST(test_strong_is_linearizable_under_faults)
{
	const struct seeds seeds = seeds_begin(SEEDS / SLOWDOWN, LONG_SEEDS);
	uint64_t replies = 0, uncertain = 0, losses = 0, torn = 0;
	for (uint64_t seed = seeds.first; seed < seeds.first + seeds.count; seed++) {
		run_seed(seed);
		replies += strong.replies;
		uncertain += strong.uncertain;
		losses += strong.lost_writes > 0;
		torn += strong.is_torn;
	}
	(void)faults_report();
	(void)membership_report();
	(void)causal_report();
	const uint64_t rarest = strong_report();
	printf("%10" PRIu64 " replies\n%10" PRIu64 " commands without one\n%10" PRIu64
	       " runs with a reported loss, after a majority had lost data\n",
	       replies, uncertain, losses);
	printf("%10" PRIu64 " runs that needed cluster recover\n", torn);
	fflush(stdout);
	if (seeds.count >= SEEDS)
		ck_assert(rarest > 0 && replies > 50 * seeds.count && uncertain > 0 &&
			  torn * 40 <= seeds.count);
}
END_TEST

/* A worker refuses deltas of a partition that gossip has since ordered it to drop. */
START_TEST(test_strong_a_late_refusal_leaves_a_dropped_partition_empty)
{
	run_seed(1049);
	ck_assert_uint_gt(strong.replies, 0);
}
END_TEST

/* ---- scripted cases ---- */

static struct node *const a = &sim.node[0], *const b = &sim.node[1], *const c = &sim.node[2];

static const char *broken_rule; /* planted once the cluster has a primary */

static void prepare(unsigned nodes)
{
	sim_init(1, nodes);
	sim.tags = 4;
	strong_enable();
}

static void start(unsigned nodes)
{
	prepare(nodes);
	sim_start();
	sim_run(2 * SECOND);
	ck_assert_ptr_eq(strong_primary(), a);
	if (broken_rule != NULL)
		sim_plant_bug(broken_rule, "");
}

static void finish(void)
{
	faults_heal();
	strong_check_end();
	sim_finish();
}

/* Writes on every node that takes it. Returns the longest time without an acknowledgement. */
static uint64_t write_for(uint64_t us)
{
	uint64_t longest_us = 0;
	strong.replied_us = sim.now_us;
	for (const uint64_t end_us = sim.now_us + us; sim.now_us < end_us; sim_run(20 * MS)) {
		if (sim.now_us - strong.replied_us > longest_us)
			longest_us = sim.now_us - strong.replied_us;
		EACH_NODE (n) {
			const unsigned tag = below(sim.tags);
			if (strong_accepts(n, tag))
				(void)workload_increment(n, tag);
		}
	}
	return longest_us;
}

static enum mesh_result run_command(struct node *n, const char *line)
{
	enum mesh_result result = membership_command(n, line, 0);
	for (uint64_t ms = 200; result == MESH_PENDING && ms < 20000; ms += 200) {
		(void)write_for(200 * MS);
		result = membership_command(n, line, ms);
	}
	return result;
}

static void isolate(struct node *n)
{
	EACH_NODE (other)
		network_cut(n, other);
}

static uint64_t term_of(const struct node *n)
{
	return node_status(n)->consensus.term;
}

#define assert_says(text, part) ck_assert_msg(strstr(text, part) != NULL, "%s", text)

START_TEST(test_strong_a_write_takes_one_round_trip)
{
	start(3);
	const uint64_t began_us = sim.now_us;
	const unsigned write = workload_increment(a, 0);
	ck_assert(!strong_is_acknowledged(write));
	sim_run(20 * MS);
	ck_assert(strong_is_acknowledged(write));
	ck_assert_uint_lt(strong.replied_us - began_us, 2 * sim.latency_us + 7 * MS);

	const uint64_t index = node_status(a)->consensus.cut.index, replies = strong.replies;
	sim_run(3 * SECOND);
	strong_read(a, TAGS_MAX);
	ck_assert_uint_eq(strong.replies, replies + 1);
	ck_assert_uint_eq(node_status(a)->consensus.cut.index, index);
	finish();
}
END_TEST

START_TEST(test_strong_a_replica_regains_an_idle_partition)
{
	start(3);
	for (unsigned i = 0; i < 8; i++) {
		disk_fsync(c);
		(void)workload_increment(a, 0);
		sim_run(400 * MS);
		disk_reload(node_worker(c, sim.tag[0].partition), LOSE_TAIL, 10 * MS);
		sim_run(3 * SECOND);
		ck_assert(!causal_is_gated(c));
	}
	finish();
}
END_TEST

START_TEST(test_strong_fails_over_in_time)
{
	for (unsigned fault = 0; fault < 4; fault++) {
		start(fault == 3 ? 5 : 3);
		(void)write_for(200 * MS);
		if (fault == 0)
			disk_power_off(a, LOSE_TAIL, 60 * SECOND);
		else if (fault == 1)
			a->resume_us = sim.now_us + 60 * SECOND;
		else if (fault == 2)
			isolate(a);
		else /* it can send, but hears nobody */
			EACH_NODE (n)
				n->blocked_until_us[a->index] = NEVER;
		ck_assert_uint_lt(write_for(4 * SECOND), 3 * SECOND);
		ck_assert_ptr_nonnull(strong_primary());
		ck_assert_ptr_ne(strong_primary(), a);
		finish();
		ck_assert_uint_eq(strong.loss_term, 0);
	}
}
END_TEST

START_TEST(test_strong_uncommitted_writes_are_replaced)
{
	start(3);
	isolate(a);
	const unsigned write = workload_increment(a, 0);
	sim_run(3 * SECOND);
	assert_says(node_status(a)->primary.obstacle, "hears 1 of the 3 voters");
	ck_assert(node_has(a, write));
	faults_heal();
	strong_check_end();
	ck_assert(!node_has(a, write));
	ck_assert_uint_eq(node_status(a)->peer[0].states_received +
				  node_status(a)->peer[1].states_received,
			  1);
	sim_finish();
}
END_TEST

START_TEST(test_strong_uncommitted_writes_that_return_are_replaced_again)
{
	start(3);
	isolate(a);
	const unsigned write = workload_increment(a, 0);
	sim_run(3 * SECOND);
	disk_fsync(a);
	faults_heal();
	for (const uint64_t end_us = sim.now_us + 9 * SECOND; node_has(a, write); sim_run(MS))
		ck_assert_uint_lt(sim.now_us, end_us);
	for (unsigned i = 0; i < 20 && !node_has(a, write); i++)
		disk_reload(node_worker(a, sim.tag[0].partition), LOSE_TAIL, 10 * MS);
	ck_assert(node_has(a, write));
	finish();
}
END_TEST

START_TEST(test_strong_restarts_keep_the_primary)
{
	start(3);
	const uint64_t term = term_of(a);
	worker_kill(a->worker, 5 * MS);
	ck_assert_uint_lt(write_for(SECOND), 100 * MS);
	disk_reload(a->worker, LOSE_NOTHING, 5 * MS);
	ck_assert_uint_lt(write_for(SECOND), 400 * MS);
	network_cut(a, b);
	ck_assert_uint_lt(write_for(8 * SECOND), 100 * MS);
	faults_heal();
	ck_assert_uint_lt(write_for(3 * SECOND), 100 * MS);
	ck_assert_uint_eq(term_of(a), term);

	node_kill_gossip(a, 5 * MS);
	ck_assert_uint_lt(write_for(2 * SECOND), 500 * MS);
	ck_assert_ptr_eq(strong_primary(), a);
	ck_assert_uint_eq(strong.uncertain, 0);
	finish();
}
END_TEST

static void jump(struct node *n)
{
	n->jump_ms = 3600 * 1000;
	n->clock_wrong_until_us = sim.now_us + 400 * MS;
}

/* The node is the primary, or else the preferred successor. If a peer confirms the jump, the node's
 * stamps stay an hour ahead. */
START_TEST(test_strong_outlasts_a_clock_that_jumps)
{
	for (unsigned i = 0; i < 3; i++) {
		struct node *const n = i == 0 ? b : a;
		const bool is_confirmed = i == 2;
		start(5);
		jump(n);
		if (is_confirmed)
			jump(&sim.node[4]);
		(void)write_for(500 * MS);
		if (n != a)
			disk_power_off(a, LOSE_TAIL, 60 * SECOND);
		ck_assert_uint_lt(write_for(6 * SECOND), 3 * SECOND);
		const char *warning = node_status(n)->consensus.warning;
		ck_assert_int_eq(strstr(warning, "clock was set back") != NULL, is_confirmed);
		ck_assert(!is_confirmed || strong_primary() != n);
		if (is_confirmed) {
			disk_power_off(n, LOSE_DISK, 0);
			(void)write_for(3 * SECOND);
			ck_assert_ptr_null(strstr(node_status(n)->consensus.warning, "set back"));
		}
		finish();
	}
}
END_TEST

START_TEST(test_strong_hands_over)
{
	start(3);
	ck_assert_int_eq(membership_command(a, "failover --to 3", 0), MESH_PENDING);
	ck_assert_uint_lt(write_for(SECOND), 200 * MS);
	ck_assert_int_eq(membership_command(a, "failover --to 3", 1000), MESH_DONE);
	ck_assert_ptr_eq(strong_primary(), c);
	ck_assert_int_eq(membership_command(a, "failover --force", 0), MESH_FAILED);

	EACH_NODE (n) {
		strong_stop(n, SECOND);
		ck_assert_uint_lt(write_for(3 * SECOND), 200 * MS);
		ck_assert(n->log.len == 0 || strstr(n->log.data, "has no vote") == NULL);
	}
	finish();
}
END_TEST

START_TEST(test_strong_survives_a_power_failure_of_all)
{
	start(3);
	(void)write_for(1500 * MS);
	EACH_NODE (n)
		disk_power_off(n, LOSE_TAIL, n == a ? 60 * SECOND : SECOND);
	sim_run(6 * SECOND);
	ck_assert_ptr_nonnull(strong_primary());
	finish();
	ck_assert_uint_eq(strong.loss_term, 0);
}
END_TEST

static bool has_logged_loss(void)
{
	return a->log.len > 0 && strstr(a->log.data, "may be missing") != NULL;
}

/* The winner dies before it has saved the possible loss, so the others may not forget theirs. */
START_TEST(test_strong_a_possible_loss_is_reported_by_any_primary)
{
	start(3);
	EACH_NODE (n)
		disk_power_off(n, n == a ? LOSE_TAIL : LOSE_WAL, SECOND);
	for (const uint64_t end_us = sim.now_us + 10 * SECOND; !has_logged_loss(); sim_run(100))
		ck_assert_uint_lt(sim.now_us, end_us);
	a->members.due_us = a->members.slow_until_us = sim.now_us + 5 * SECOND;
	sim_run(SECOND);
	disk_power_off(a, LOSE_TAIL, 60 * SECOND);
	sim_run(5 * SECOND);
	ck_assert_ptr_null(strong_primary());
	finish();
	ck_assert_uint_ne(strong.loss_term, 0);
}
END_TEST

/* ---- hazards: each case loses a write or has two leases if one rule is broken ---- */

/* Afterwards only a and b have the last writes, and a is cut off. */
static void leave_c_behind(void)
{
	start(3);
	isolate(c);
	(void)write_for(200 * MS);
	faults_heal();
	isolate(a);
}

static void expect_no_primary(void)
{
	(void)write_for(8 * SECOND);
	ck_assert_ptr_null(strong_primary());
}

static void only_a_stale_node_can_lead(void)
{
	leave_c_behind();
	primaries.host[b->index].has_no_proxy = true;
	expect_no_primary();
	assert_says(node_status(c)->primary.obstacle, "node 2 has the latest writes");
	primaries.host[b->index].has_no_proxy = false;
}

static void a_voter_forgets(void)
{
	for (enum loss loss = LOSE_WAL; loss <= LOSE_DISK; loss++) {
		if (loss != LOSE_WAL)
			finish();
		leave_c_behind();
		disk_power_off(b, loss, 10 * MS);
		expect_no_primary();
		ck_assert_uint_eq(node_status(b)->consensus.vote, MESH_VOTE_RECOVERING);
	}
}

/* b has helped to replace a, forgets that, and then meets only a. */
static void a_deposed_primary_meets_an_empty_node(void)
{
	start(3);
	isolate(a);
	(void)write_for(7 * SECOND); /* until its links have timed out */
	ck_assert_ptr_nonnull(strong_primary());
	faults_heal();
	isolate(c);
	disk_power_off(b, LOSE_DISK, 10 * MS);
	expect_no_primary();
}

/* Gossip has staged a cut while the primary's worker was down, and does not know of the loss. */
static void a_worker_of_the_primary_loses_a_write(void)
{
	for (unsigned i = 0; i < 12; i++) {
		if (i > 0)
			finish();
		start(3);
		struct worker *const w = node_worker(a, sim.tag[0].partition);
		disk_fsync(a);
		const unsigned write = workload_increment(a, 0);
		sim_run(i / 2 * 50);
		for (unsigned k = 0; k < 20 && node_has(a, write); k++)
			disk_reload(w, LOSE_TAIL, 100 * MS);
		(void)write_for(4 * SECOND);
	}
}

/* c is free to elect, and b has granted a's lease. */
static void a_grantor_restarts(void)
{
	start(3);
	network_cut(a, c);
	sim_run(3 * SECOND);
	network_cut(a, b);
	node_kill_gossip(b, 0);
	(void)write_for(3 * SECOND);
	ck_assert_ptr_nonnull(strong_primary());
}

static void the_power_fails_before_a_sync(void)
{
	start(3);
	EACH_NODE (n)
		n->fsync_us = sim.now_us + SECOND;
	(void)write_for(100 * MS);
	EACH_NODE (n)
		disk_power_off(n, LOSE_TAIL, 10 * MS);
}

static void the_power_fails_before_a_vote_is_saved(void)
{
	start(3);
	isolate(a);
	b->members.slow_until_us = c->members.slow_until_us = sim.now_us + 8 * SECOND;
	(void)write_for(7 * SECOND);
	disk_power_off(b, LOSE_TAIL, 60 * SECOND);
	disk_power_off(c, LOSE_TAIL, 10 * MS);
	c->blocked_until_us[a->index] = a->blocked_until_us[c->index] = 0;
	(void)write_for(8 * SECOND);
}

static void the_primary_is_cut_off(void)
{
	start(3);
	isolate(a);
	(void)write_for(3 * SECOND);
}

/* Its uncommitted write must be gone by then. */
static void a_deposed_primary_leads_again(void)
{
	start(3);
	isolate(a);
	(void)workload_increment(a, 0);
	sim_run(3 * SECOND);
	ck_assert_ptr_nonnull(strong_primary());
	(void)workload_increment(strong_primary(), 0);
	faults_heal();
	sim_run(3 * SECOND);
	sim_require(run_command(a, "failover --to 1") == MESH_DONE, "%s", sim.answer);
}

static const struct hazard {
	void (*run)(void);
	const char *rule;
} hazards[] = {
	{ the_primary_is_cut_off, "strong.majority" },
	{ the_primary_is_cut_off, "strong.grant" },
	{ a_deposed_primary_leads_again, "strong.truncate" },
	{ only_a_stale_node_can_lead, "strong.vote" },
	{ a_voter_forgets, "strong.forget" },
	{ a_deposed_primary_meets_an_empty_node, "strong.regain" },
	{ a_worker_of_the_primary_loses_a_write, "strong.staged" },
	{ a_grantor_restarts, "strong.restart" },
	{ the_power_fails_before_a_sync, "strong.durable" },
	{ the_power_fails_before_a_vote_is_saved, "strong.promise" },
}, *hazard;

static void run_hazard(void)
{
	hazard->run();
	finish();
}

START_TEST(test_strong_withstands_hazards)
{
	for (hazard = hazards; hazard < hazards + COUNT_OF(hazards); hazard++) {
		run_hazard();
		ck_assert_uint_eq(strong.loss_term, 0);
	}
}
END_TEST

/* ---- the operator ---- */

START_TEST(test_strong_keeps_an_odd_number_of_voters)
{
	prepare(5);
	struct node *const d = &sim.node[3], *const e = &sim.node[4];
	EACH_NODE (n)
		n->listed = n->index < 3 ? 7 : 1;
	d->resume_us = 4 * SECOND;
	e->resume_us = 9 * SECOND;
	sim_start();
	sim_run(2 * SECOND);
	ck_assert_int_eq(membership_command(c, "leave", 0), MESH_FAILED);
	ck_assert_uint_lt(write_for(5 * SECOND), 100 * MS);
	ck_assert_str_eq(node_status(d)->consensus.voters, "1,2,3");
	ck_assert_uint_lt(write_for(5 * SECOND), 100 * MS);
	ck_assert_str_eq(node_status(d)->consensus.voters, "1,2,3,4,5");

	ck_assert_int_eq(run_command(a, "leave"), MESH_DONE);
	ck_assert_str_eq(node_status(b)->consensus.voters, "2,3,4");
	disk_power_off(c, LOSE_TAIL, 60 * SECOND);
	(void)write_for(3 * SECOND);
	ck_assert_int_eq(run_command(b, "forget 3"), MESH_DONE);
	ck_assert_uint_lt(write_for(SECOND), 100 * MS);
	ck_assert_str_eq(node_status(b)->consensus.voters, "2,4,5");
	a->members.is_doomed = c->members.is_doomed = true;
	finish();
}
END_TEST

/* It is a member before it learns that its id still has a vote. */
START_TEST(test_strong_a_returned_voter_cannot_leave)
{
	start(3);
	ck_assert_int_eq(run_command(a, "forget 3 --force"), MESH_DONE);
	sim_run(SECOND);
	disk_power_off(a, LOSE_TAIL, 5 * SECOND);
	disk_power_off(c, LOSE_DISK, 10 * MS);
	for (const uint64_t end_us = sim.now_us + 2 * SECOND; sim.now_us < end_us; sim_run(50)) {
		if (c->mesh != NULL)
			ck_assert_int_eq(membership_command(c, "leave", 0), MESH_FAILED);
	}
	assert_says(sim.answer, "needs 3 members");
	finish();
}
END_TEST

START_TEST(test_strong_a_node_leaves_with_uncommitted_writes)
{
	prepare(4);
	struct node *const d = &sim.node[3];
	EACH_NODE (n)
		n->listed = 7;
	d->resume_us = 2 * SECOND;
	sim_start();
	sim_run(5 * SECOND);
	network_cut(a, b);
	network_cut(a, c);
	const unsigned write = workload_increment(a, 0);
	sim_run(100 * MS);
	ck_assert(node_has(d, write));
	disk_power_off(a, LOSE_TAIL, 60 * SECOND);
	ck_assert_int_eq(run_command(d, "leave"), MESH_DONE);
	d->members.is_doomed = true;
	finish();
}
END_TEST

START_TEST(test_strong_recovers_without_the_majority)
{
	start(3);
	(void)write_for(SECOND);
	ck_assert_int_eq(membership_command(c, "recover --accept-data-loss", 0), MESH_FAILED);
	isolate(c);
	(void)write_for(100 * MS);
	disk_power_off(a, LOSE_TAIL, 60 * SECOND);
	disk_power_off(b, LOSE_TAIL, 60 * SECOND);
	sim_run(3 * SECOND);
	ck_assert_int_eq(membership_command(c, "recover --dry-run", 0), MESH_DONE);
	assert_says(sim.answer, "node 2 is forgotten");
	a->members.is_doomed = b->members.is_doomed = true;
	ck_assert_int_eq(run_command(c, "recover --accept-data-loss"), MESH_DONE);
	ck_assert_uint_lt(write_for(SECOND), 100 * MS);
	ck_assert_uint_gt(strong.lost_writes, 0);
	assert_says(node_status(c)->consensus.warning, "no failure is tolerated");
	finish();
}
END_TEST

START_TEST(test_strong_recovery_gives_all_shards_the_same_libraries)
{
	start(3);
	disk_power_off(b, LOSE_TAIL, 60 * SECOND);
	disk_power_off(c, LOSE_TAIL, 60 * SECOND);
	disk_fsync(a);
	workload_library(a, 0, 1);
	disk_reload(a->worker, LOSE_TAIL, 10 * MS);
	ck_assert_uint_ne(worker_library(&a->worker[0], 0), worker_library(&a->worker[1], 0));
	sim_run(3 * SECOND);
	ck_assert_int_eq(run_command(a, "recover --accept-data-loss"), MESH_DONE);
	sim_run(SECOND);
	ck_assert_uint_eq(worker_library(&a->worker[0], 0), worker_library(&a->worker[1], 0));
	b->members.is_doomed = c->members.is_doomed = true;
	finish();
}
END_TEST

static void restart_all(void)
{
	EACH_NODE (n) {
		disk_fsync(n);
		disk_power_off(n, LOSE_NOTHING, 10 * MS);
	}
}

START_TEST(test_strong_is_entered_and_left)
{
	prepare(3);
	sim.is_strong = sim.is_causal = primaries.is_checked = false;
	memset(primaries.writers, 0, sizeof(primaries.writers));
	sim_start();
	sim_run(SECOND);
	isolate(b);
	const unsigned first = workload_increment(a, 0), second = workload_increment(b, 1);
	sim_run(10 * MS);
	for (unsigned attempt = 0; attempt < 2; attempt++) {
		restart_all();
		faults_heal();
		sim.is_strong = sim.is_causal = primaries.is_checked = true;
		sim_run(3 * SECOND);
		ck_assert_int_eq(strong_primary() != NULL, attempt);
		if (attempt == 0)
			assert_says(node_status(a)->primary.obstacle, "once one node has all data");
		else
			ck_assert_uint_lt(write_for(SECOND), 100 * MS);
		sim_run(SECOND);
		restart_all();
		sim.is_strong = sim.is_causal = primaries.is_checked = false;
		check_convergence();
	}
	ck_assert(node_has(c, first) && node_has(c, second));
	sim_finish();
}
END_TEST

/* The cluster goes back in time and reaches the same term again. Then a node is restored from a
 * backup of the abandoned history. */
START_TEST(test_strong_distrusts_the_cut_of_a_restored_node)
{
	prepare(4);
	struct node *const d = &sim.node[3];
	EACH_NODE (n)
		n->listed = 7;
	sim_start();
	sim_run(3 * SECOND);
	for (unsigned i = 0; i < 20; i++, sim_run(20 * MS))
		(void)workload_command(a, 0, "INCR @abandoned", 0);
	ck_assert_str_eq(workload_command(d, 0, "EXISTS @abandoned", 0), ":1\r\n");
	EACH_NODE (n)
		disk_power_off(n, n == d ? LOSE_NOTHING : LOSE_DISK, n == d ? 4 * SECOND : SECOND);
	membership_erase(d);
	(void)write_for(8 * SECOND);
	ck_assert_uint_eq(term_of(d), 1);
	ck_assert_str_eq(workload_command(d, 0, "EXISTS @abandoned", 0), ":0\r\n");
	finish();
}
END_TEST

START_TEST(test_strong_refuses_a_node_with_other_data)
{
	prepare(4);
	struct node *const d = &sim.node[3];
	EACH_NODE (n)
		n->listed = 7;
	d->resume_us = 4 * SECOND;
	sim_start();
	(void)workload_command(d, 0, "SET @own 1", 0);
	sim_run(6 * SECOND);
	assert_says(node_status(d)->primary.obstacle, "never belonged to the cluster");
	ck_assert_str_eq(workload_command(d, 0, "EXISTS @own", 0), ":1\r\n");
	disk_power_off(d, LOSE_DISK, 0);
	sim_run(6 * SECOND);
	ck_assert_ptr_null(strstr(node_status(d)->primary.obstacle, "never belonged"));
	ck_assert_uint_eq(node_status(d)->members, 4);
	ck_assert_str_eq(workload_command(d, 0, "EXISTS @own", 0), ":0\r\n");
	sim_finish();
}
END_TEST

#ifdef BH_FAULT
static uint64_t bug_seed;

static void run_seed_with_bug(void)
{
	sim_plant_bug("strong.majority", "");
	run_seed(bug_seed);
}

static void run_hazard_with_bug(void)
{
	broken_rule = hazard->rule;
	run_hazard();
}

START_TEST(test_strong_catches_planted_bugs)
{
	enum { SEARCH_SEEDS = 200 };
	for (hazard = hazards; hazard < hazards + COUNT_OF(hazards); hazard++) {
		struct child child = { 0 };
		child_run(&child, run_hazard_with_bug);
		/* A plain partition that has forked refuses all writes, so its node is stuck. */
		const char *complaint = hazard->run == a_deposed_primary_leads_again
						? "cannot take over"
					: hazard->run == the_power_fails_before_a_vote_is_saved
						? "does not answer"
						: "not linearizable";
		ck_assert_msg(strstr(child.text, complaint) != NULL, "%s is not caught: %s",
			      hazard->rule, child.text);
	}
	/* The random runs must be able to fail too. Many seeds find this bug. */
	struct child child = { 0 };
	for (bug_seed = 1; strstr(child.text, "not linearizable") == NULL; bug_seed++) {
		ck_assert_msg(bug_seed <= SEARCH_SEEDS, "no random run catches the bug");
		child_run(&child, run_seed_with_bug);
	}
}
END_TEST
#endif

int main(void)
{
	const struct test_entry tests[] = {
		{ "test_strong_is_linearizable_under_faults",
		  test_strong_is_linearizable_under_faults,
		  test_is_long() || getenv("ROUNDS") != NULL ? LONG_LIMIT_S : TEST_SLOW_LIMIT_S },
		TEST_SLOW(test_strong_a_late_refusal_leaves_a_dropped_partition_empty),
		TEST_SLOW(test_strong_a_write_takes_one_round_trip),
		TEST_SLOW(test_strong_a_replica_regains_an_idle_partition),
		TEST_SLOW(test_strong_fails_over_in_time),
		TEST_SLOW(test_strong_uncommitted_writes_are_replaced),
		TEST_SLOW(test_strong_uncommitted_writes_that_return_are_replaced_again),
		TEST_SLOW(test_strong_restarts_keep_the_primary),
		TEST_SLOW(test_strong_outlasts_a_clock_that_jumps),
		TEST_SLOW(test_strong_hands_over),
		TEST_SLOW(test_strong_survives_a_power_failure_of_all),
		TEST_SLOW(test_strong_a_possible_loss_is_reported_by_any_primary),
		TEST_SLOW(test_strong_withstands_hazards),
		TEST_SLOW(test_strong_keeps_an_odd_number_of_voters),
		TEST_SLOW(test_strong_a_returned_voter_cannot_leave),
		TEST_SLOW(test_strong_a_node_leaves_with_uncommitted_writes),
		TEST_SLOW(test_strong_recovers_without_the_majority),
		TEST_SLOW(test_strong_recovery_gives_all_shards_the_same_libraries),
		TEST_SLOW(test_strong_is_entered_and_left),
		TEST_SLOW(test_strong_distrusts_the_cut_of_a_restored_node),
		TEST_SLOW(test_strong_refuses_a_node_with_other_data),
#ifdef BH_FAULT
		TEST_SLOW(test_strong_catches_planted_bugs),
#endif
	};
	mem_keep_freed();
	return run_sim_tests("strong", tests, getenv("SEED") != NULL ? 1 : COUNT_OF(tests));
}
