/* A node recovers with its clock behind the stamps that it has lost. All times are simulated. */
#include "bulkhead/base/mem.h"
#include "bulkhead/store/replicated.h"
#include "../unit/test_base.h"
#include "sim.h"

static struct node *const a = &sim.node[0], *const b = &sim.node[1], *const c = &sim.node[2];
enum { TAG = 0, HOUR_MS = 3600 * 1000 };

static void write_for(struct node *n, uint64_t us)
{
	for (const uint64_t end_us = sim.now_us + us; sim.now_us < end_us; sim_run(100 * MS)) {
		n->fsync_us = NEVER - 1;
		(void)workload_increment(n, TAG);
	}
}

/* The peers get some seconds of writes that the first node has not synced. */
static void start_with_unsynced_writes(void)
{
	sim_init(1, 3);
	sim_start();
	sim_run(3 * SECOND);
	write_for(a, SECOND);
	disk_fsync(a);
	write_for(a, 4 * SECOND);
	EACH_WORKER (w, a)
		w->disk.cross_shard_lsn = w->h.sh.page->log.stable; /* all of them will be lost */
}

static void recover(enum loss loss, int64_t skew_ms)
{
	disk_power_off(a, loss, 100 * MS);
	a->skew_ms = skew_ms;
	ck_assert(!node_has(a, sim.writes - 1));
}

static void isolate(struct node *n)
{
	EACH_NODE (other)
		network_cut(n, other);
}

static void await_serving(void)
{
	for (unsigned i = 0; i == 0 || a->catch_up == MESH_SYNCING; i++) {
		ck_assert_uint_lt(i, 2000);
		sim_run(10 * MS);
	}
}

/* Writes are no longer delayed either. */
static void finish(void)
{
	faults_heal();
	check_convergence();
	const unsigned write = workload_increment(a, TAG);
	sim_run(SECOND);
	ck_assert(node_has(b, write) && node_has(c, write));
	check_reclamation();
	sim_finish();
}

/* The clock is behind all data, or only behind the lost writes. */
START_TEST(test_epochs_no_client_writes_while_a_peer_shows_the_clock_behind)
{
	static const int64_t skews_ms[] = { -3000, -60000, -HOUR_MS };
	for (unsigned i = 0; i < 2 * COUNT_OF(skews_ms); i++) {
		start_with_unsynced_writes();
		recover(i % 2 != 0 ? LOSE_DISK : LOSE_TAIL, skews_ms[i / 2]);
		sim_run(20 * SECOND);
		ck_assert_int_eq(a->catch_up, MESH_SYNCING);
		a->skew_ms = 0;
		await_serving();
		write_for(a, SECOND);
		finish();
	}
}
END_TEST

/* The clock is corrected, and the only peer that has the lost writes returns afterwards. */
START_TEST(test_epochs_begin_again_when_a_peer_confirms_a_later_time)
{
	for (unsigned i = 0; i < 2; i++) {
		sim_init(1, 3);
		sim_start();
		sim_run(3 * SECOND);
		isolate(b);
		write_for(a, 5 * SECOND);
		EACH_WORKER (w, a)
			w->disk.cross_shard_lsn = w->h.sh.page->log.stable;
		isolate(c);
		recover(i != 0 ? LOSE_DISK : LOSE_TAIL, -4000);
		sim_run(SECOND);
		a->skew_ms = 0;
		a->blocked_until_us[b->index] = b->blocked_until_us[a->index] = 0;
		sim_run(3 * SECOND);
		await_serving();
		write_for(a, SECOND);
		finish();
	}
}
END_TEST

START_TEST(test_epochs_of_a_lone_writer_leave_room_for_its_lost_writes)
{
	start_with_unsynced_writes();
	isolate(a);
	recover(LOSE_TAIL, -HOUR_MS);
	await_serving();
	write_for(a, SECOND);
	a->skew_ms = 0;
	finish();
}
END_TEST

START_TEST(test_epochs_of_an_emptied_node_stay_when_its_clock_steps_back)
{
	start_with_unsynced_writes();
	isolate(a);
	a->serves_while_syncing = true; /* or else it waits for its cluster */
	recover(LOSE_DISK, 0);
	sim_run(SECOND);
	a->skew_ms = -30000;
	await_serving();
	write_for(a, SECOND);
	a->skew_ms = 0;
	finish();
}
END_TEST

/* No clock shows anything, since all were set back together. */
START_TEST(test_epochs_begin_above_the_stamps_that_peers_report)
{
	for (unsigned i = 0; i < 2; i++) {
		start_with_unsynced_writes();
		b->skew_ms = c->skew_ms = -HOUR_MS;
		recover(i != 0 ? LOSE_DISK : LOSE_TAIL, -HOUR_MS);
		await_serving();
		ck_assert_int_eq(a->catch_up, MESH_CAUGHT_UP);
		write_for(a, SECOND);
		sim_heal_and_finish();
	}
}
END_TEST

START_TEST(test_epochs_of_a_lost_disk_stay_apart_although_the_clock_was_behind)
{
	start_with_unsynced_writes();
	a->skew_ms = -HOUR_MS;
	recover(LOSE_DISK, -HOUR_MS);
	sim_run(SECOND);
	a->skew_ms = 0;
	await_serving();
	write_for(a, 10 * SECOND);
	const unsigned p = sim.tag[TAG].partition;
	ck_assert_uint_eq(replicated_vector(&node_worker(b, p)->h.sh, p)->count, 2);
	sim_heal_and_finish();
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST_SLOW(test_epochs_no_client_writes_while_a_peer_shows_the_clock_behind),
		TEST_SLOW(test_epochs_begin_again_when_a_peer_confirms_a_later_time),
		TEST_SLOW(test_epochs_of_a_lone_writer_leave_room_for_its_lost_writes),
		TEST_SLOW(test_epochs_of_an_emptied_node_stay_when_its_clock_steps_back),
		TEST_SLOW(test_epochs_begin_above_the_stamps_that_peers_report),
		TEST_SLOW(test_epochs_of_a_lost_disk_stay_apart_although_the_clock_was_behind),
	};
	mem_keep_freed();
	return run_tests("epochs", tests, COUNT_OF(tests));
}
