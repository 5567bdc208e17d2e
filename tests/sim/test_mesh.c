/* The peer protocol in scripted situations. All times are simulated. */
#include "bulkhead/base/mem.h"
#include "bulkhead/crdt/backlog.h"
#include "bulkhead/store/tx.h"
#include "../unit/test_base.h"
#include "hello.h"
#include "primary.h"
#include "sim.h"

/* With 2, 3 and 1 shards. */
static struct node *const a = &sim.node[0], *const b = &sim.node[1], *const c = &sim.node[2];
enum { FIRST_TAG = 0, LAST_TAG = TAGS_MAX - 1, STRANGER = 99 };

/* Addresses are "a", "b", … and "inbound". */
static const struct mesh_peer_status *row(const struct node *n, const char *address)
{
	const struct mesh_status *status = node_status(n);
	for (unsigned i = 0; i < status->peer_count; i++) {
		if (strcmp(status->peer[i].address, address) == 0)
			return &status->peer[i];
	}
	panic("node %u has no row for %s", n->id, address);
}

#define assert_contains(text, part) ck_assert_msg(strstr(text, part), "'%s' lacks '%s'", text, part)

static void assert_row(const struct node *n, const char *address, const char *state,
		       const char *cause)
{
	ck_assert_str_eq(mesh_peer_state_name(row(n, address)->state), state);
	assert_contains(row(n, address)->last_error, cause);
	ck_assert_ptr_nonnull(memmem(n->log.data, n->log.len, cause, strlen(cause)));
}

static void start(void)
{
	sim_start();
	sim_run(2 * SECOND);
}

static void start_healthy(void)
{
	sim_init(1, 3);
	start();
}

static void write_rounds(struct node *n, unsigned rounds)
{
	for (unsigned i = 0; i < rounds * sim.tags; i++) {
		(void)workload_increment(n, i % sim.tags);
		sim_run(MS);
	}
}

/* Sends about a megabyte. */
static void write_bulk(struct node *n, unsigned tag)
{
	static const uint8_t value[256 << 10];
	const char *key = sim.tag[tag].text;
	const struct arg argv[] = { { .ptr = (const uint8_t *)"SET", .len = 3 },
				    { .ptr = (const uint8_t *)key, .len = (uint32_t)strlen(key) },
				    { .ptr = value, .len = sizeof(value) } };
	struct worker *w = node_worker(n, sim.tag[tag].partition);
	for (unsigned i = 0; i < 4; i++)
		ck_assert(harness_run(worker_enter(w), 3, argv));
	worker_leave(w);
}

/* Returns how much heap the node's mesh holds, by killing it. */
static size_t kill_and_weigh(struct node *n)
{
	size_t before = mem_used();
	node_kill_gossip(n, 0);
	return before - mem_used();
}

/* Whether a client is in WAIT. */
static void set_waiting(struct node *n, bool is_waiting)
{
	primaries.host[n->index].awaits_acks = is_waiting;
	n->step_us = n->due_us = sim.now_us;
}

/* ---- a healthy cluster ---- */

START_TEST(test_mesh_idle_cluster_is_quiet_and_current)
{
	start_healthy();
	uint64_t steps = a->steps;
	for (unsigned i = 0; i < 100; i++) {
		sim_run(10 * MS);
		ck_assert_uint_le(node_wall_ms(a) - node_status(a)->received_ms, 200);
	}
	ck_assert_uint_le(a->steps - steps, 100);
	ck_assert_uint_le(node_wall_ms(a) - node_status(a)->stable_ms, 3000);
	EACH_NODE (n) {
		ck_assert_uint_eq(n->sockets, 2);
		ck_assert_msg(n->log.len == 0, "%.*s", (int)n->log.len, n->log.data);
	}
	sim_heal_and_finish();
}
END_TEST

/* Each sample for garbage or for metadata to fold is a transaction. */
START_TEST(test_mesh_a_shard_without_garbage_rarely_samples)
{
	enum { TICKS = 50, SAMPLES_PER_TICK_MAX = 2 };
	uint64_t samples = 0;
	start_healthy();
	(void)workload_increment(a, FIRST_TAG);
	sim_run(5 * SECOND);
	struct worker *w = node_worker(a, sim.tag[FIRST_TAG].partition);
	for (unsigned i = 0; i < TICKS; i++) {
		const uint64_t before = worker_enter(w)->sh.tx.id;
		(void)replica_maintain(w->replica);
		samples += w->h.sh.tx.id - before;
		worker_leave(w);
		sim_run(100 * MS);
	}
	ck_assert_uint_gt(samples, 0);
	ck_assert_uint_le(samples, TICKS * SAMPLES_PER_TICK_MAX);
	sim_heal_and_finish();
}
END_TEST

START_TEST(test_mesh_writes_arrive_and_are_acknowledged_promptly)
{
	start_healthy();
	EACH_NODE (n)
		set_waiting(n, true);
	unsigned first = workload_publish(a, FIRST_TAG);
	sim_run(sim.latency_us);
	ck_assert(node_has(b, first) && node_has(c, first));
	ck_assert_uint_eq(sim.write[first].delivered, 6);
	for (unsigned i = 1; i < 600; i++) {
		(void)workload_increment(&sim.node[i % 3], below(sim.tags));
		sim_run(MS / 10);
		ck_assert(i < 15 || (node_has(a, i - 15) && node_has(b, i - 15)));
		ck_assert(i < 80 || __builtin_popcount(sim.write[i - 80].acked) == 2);
	}
	sim_heal_and_finish();
}
END_TEST

START_TEST(test_mesh_a_lone_write_wakes_a_peer_once)
{
	enum { WRITES = 250, TICK_STEPS = 150 /* at most, in that second */ };
	start_healthy();
	const uint64_t origin_steps = a->steps, peer_steps = b->steps;
	for (unsigned i = 0; i < WRITES; i++) {
		(void)workload_increment(a, FIRST_TAG);
		sim_run(MS);
		ck_assert(node_has(b, i) && node_has(c, i));
		sim_run(3 * MS);
		ck_assert(i < 26 || sim.write[i - 26].acked == 6);
	}
	ck_assert_uint_le(b->steps - peer_steps, WRITES + TICK_STEPS);
	ck_assert_uint_le(a->steps - origin_steps, 2 * WRITES + TICK_STEPS);
	sim_heal_and_finish();
}
END_TEST

START_TEST(test_mesh_a_late_wait_gets_its_acknowledgements_at_once)
{
	unsigned unacked = 0;
	start_healthy();
	for (unsigned i = 0; i < 10; i++) {
		(void)workload_increment(a, FIRST_TAG);
		sim_run(4 * MS);
		unacked += sim.write[i].acked != 6;
		set_waiting(a, true);
		sim_run(3 * MS);
		ck_assert_uint_eq(sim.write[i].acked, 6);
		set_waiting(a, false);
		sim_run((MESH_URGENT_ACKS_MS + 100) * MS);
	}
	ck_assert_uint_ge(unacked, 3);
	sim_heal_and_finish();
}
END_TEST

START_TEST(test_mesh_a_waiting_client_sits_out_no_timer)
{
	enum { WRITES = 50, STEP_US = 20 };
	uint64_t waited_us = 0;
	start_healthy();
	for (unsigned i = 0; i < WRITES; i++) {
		set_waiting(a, true);
		(void)workload_increment(a, FIRST_TAG);
		for (; sim.write[i].acked == 0 && waited_us < 1000 * MS; waited_us += STEP_US)
			sim_run(STEP_US);
	}
	ck_assert_uint_lt(waited_us / WRITES, MS);
	sim_heal_and_finish();
}
END_TEST

START_TEST(test_mesh_watermarks_follow_the_clock_without_peers)
{
	sim_init(1, 1);
	start();
	ck_assert_uint_le(node_wall_ms(a) - node_status(a)->stable_ms, 50);
	a->listed = 3;
	node_configure(a);
	sim_run(SECOND);
	ck_assert_uint_eq(node_status(a)->stable_ms, 0);
	assert_row(a, "b", "down", "connection refused");
	sim_finish();
}
END_TEST

START_TEST(test_mesh_peer_lists_may_differ_and_change)
{
	sim_init(1, 3);
	a->listed = b->listed = 3;
	start();
	write_rounds(a, 1);
	write_rounds(c, 1);
	check_convergence();
	ck_assert(row(a, "c")->node_id == c->id && !row(a, "c")->is_configured);
	c->listed = 0;
	node_configure(c);
	sim_run(SECOND);
	ck_assert_uint_eq(row(a, "c")->state, MESH_PEER_ONLINE);
	ck_assert_uint_le(node_wall_ms(a) - node_status(a)->received_ms, 200);
	a->listed = b->listed = 7;
	node_configure(a);
	node_configure(b);
	sim_heal_and_finish();
}
END_TEST

START_TEST(test_mesh_cross_shard_parts_leave_together)
{
	start_healthy();
	unsigned first = workload_begin_cross_shard(a, FIRST_TAG, LAST_TAG, 500 * MS);
	for (unsigned ms = 0; !node_has(c, first); ms++) {
		ck_assert_uint_lt(ms, 510);
		sim_run(MS);
	}
	ck_assert(sim.writes == 2 && node_has(c, first + 1));

	unsigned alone = workload_begin_cross_shard(a, FIRST_TAG, LAST_TAG, SECOND);
	struct log_words *log = &a->worker[0].h.sh.page->log;
	log->stable = log->end;
	sim_run(10 * MS);
	ck_assert(node_has(c, alone));
	sim_heal_and_finish();
}
END_TEST

START_TEST(test_mesh_fsync_always_holds_back_deltas_and_states)
{
	sim_init(1, 3);
	a->fsyncs_always = true;
	start();
	a->fsync_us = sim.now_us + 4 * SECOND;
	unsigned as_delta = workload_increment(a, FIRST_TAG);
	a->backlog_bytes /= 2; /* a restart now empties the backlog */
	unsigned as_state = workload_increment(a, LAST_TAG);
	worker_kill(&a->worker[1], 0);
	sim_run(3900 * MS);
	ck_assert(!node_has(c, as_delta) && !node_has(c, as_state));
	sim_heal_and_finish();
	ck_assert_uint_gt(sim.states_merged, 0);
}
END_TEST

/* The second shard runs its part late, when an escrow may hold it. */
START_TEST(test_mesh_escrowed_parts_leave_only_when_durable)
{
	start_healthy();
	struct log_words *prompt = &a->worker[0].h.sh.page->log,
			 *late = &a->worker[1].h.sh.page->log;
	unsigned first = workload_begin_cross_shard(a, FIRST_TAG, LAST_TAG, 100 * MS);
	a->fsync_us = sim.now_us + 4 * SECOND;
	a->escrow_key_bound = prompt->synced_key = late->last_key = a->cross.key;
	prompt->open_key = late->open_key = UINT64_MAX;
	tx_check_reset(&a->worker[1].h.sh);
	sim_run(SECOND);
	ck_assert(sim.writes == 2 && !node_has(c, first + 1));

	late->synced_key = late->open_key = a->cross.key;
	sim_run(SECOND);
	ck_assert(!node_has(c, first + 1));

	late->open_key = UINT64_MAX;
	unsigned later = workload_increment(a, LAST_TAG);
	sim_run(SECOND);
	ck_assert(node_has(c, first + 1) && node_has(c, later) && late->stable < late->end);
	sim_heal_and_finish();
}
END_TEST

/* ---- repair ---- */

START_TEST(test_mesh_restarts_need_no_state_sync)
{
	start_healthy();
	node_kill_gossip(a, 300 * MS);
	write_rounds(a, 2);
	write_rounds(b, 2);
	sim_run(800 * MS);
	ck_assert(node_has(a, sim.writes - 1) && node_has(c, 0));
	b->worker[0].resume_us = NEVER;
	write_rounds(a, 2);
	worker_kill(&b->worker[0], 300 * MS);
	write_rounds(c, 2);
	sim_heal_and_finish();
	ck_assert_uint_eq(sim.states_merged, 0);
}
END_TEST

START_TEST(test_mesh_relays_around_a_broken_link)
{
	start_healthy();
	network_cut(a, c);
	sim_run(6 * SECOND);
	assert_row(a, "c", "relayed", "timed out");
	for (unsigned i = 0; i < 3; i++) {
		write_rounds(a, 1);
		sim_run(400 * MS);
		ck_assert(node_has(c, sim.writes - 1));
	}
	ck_assert(row(a, "c")->lag_bytes > 0 && row(a, "c")->lag_ms >= 1200);
	sim_heal_and_finish();
	ck_assert_uint_eq(sim.states_merged, 0);
	ck_assert_uint_eq(sim.write[0].acked, 6);
}
END_TEST

START_TEST(test_mesh_empty_node_gets_each_state_once)
{
	sim_init(1, 3);
	sim.latency_us = 2 * MS;
	a->backlog_bytes = b->backlog_bytes = 4ull * BACKLOG_BYTES_MIN;
	c->resume_us = NEVER;
	start();
	write_rounds(a, 40);
	c->resume_us = 0;
	unsigned progress = 0;
	for (unsigned ms = 0; ms < 500; ms++) {
		if (ms % 5 == 0)
			(void)workload_increment(&sim.node[ms % 2], below(sim.tags));
		sim_run(MS);
		progress += row(c, "a")->state == MESH_PEER_SYNCING && row(c, "a")->sync_done > 0;
	}
	ck_assert(progress > 0 && node_has(c, sim.writes - 1));
	ck_assert_uint_eq(row(c, "a")->states_received + row(c, "b")->states_received, sim.tags);
	sim_heal_and_finish();
}
END_TEST

START_TEST(test_mesh_lag_survives_a_restart)
{
	start_healthy();
	node_kill_gossip(c, 60 * SECOND);
	b->worker[0].pressure = REFUSAL_DISK;
	b->worker[0].pressure_until_us = NEVER;
	(void)workload_increment(a, FIRST_TAG);
	disk_checkpoint(a);
	disk_power_off(a, LOSE_NOTHING, 2 * SECOND);
	sim_run(4 * SECOND);
	ck_assert(row(a, "b")->lag_bytes > 0 && row(a, "b")->lag_ms >= 3900);
	ck_assert(row(a, "c")->lag_bytes > 0 && row(a, "c")->lag_ms >= 3900);
	b->worker[0].pressure_until_us = 0;
	sim_run(5 * SECOND);
	node_kill_gossip(b, 60 * SECOND);
	sim_run(SECOND);
	ck_assert(row(a, "b")->lag_bytes == 0 && row(a, "b")->lag_ms == 0);
	sim_heal_and_finish();
}
END_TEST

START_TEST(test_mesh_peer_is_online_only_once_its_data_is_applied)
{
	for (unsigned by_state = 0; by_state < 2; by_state++) {
		sim_init(1, 2);
		if (by_state)
			a->backlog_bytes = 4ull * BACKLOG_BYTES_MIN;
		b->resume_us = NEVER;
		start();
		write_rounds(a, 40);
		b->resume_us = 0;
		b->worker[0].slow_until_us = NEVER;
		sim_run(MS);
		for (unsigned ms = 0; row(b, "a")->state != MESH_PEER_ONLINE; ms++) {
			ck_assert_uint_lt(ms, 5000);
			sim_run(MS);
		}
		for (unsigned i = 0; i < sim.writes; i++)
			ck_assert(node_has(b, i));
		ck_assert_uint_eq(sim.states_merged > 0, by_state);
		for (unsigned ms = 0; ms < 500; ms++) {
			(void)workload_increment(a, below(sim.tags));
			sim_run(MS);
			ck_assert_uint_eq(row(b, "a")->state, MESH_PEER_ONLINE);
		}
		sim_heal_and_finish();
	}
}
END_TEST

static bool is_state_sent(void)
{
	return row(a, "b")->bytes_sent > 256 << 10;
}

/* Runs until a is sending b a state of that size. */
static void begin_state_sync(unsigned megabytes, uint64_t latency_us)
{
	sim_init(1, 2);
	sim.latency_us = latency_us;
	a->backlog_bytes = 4 << 20;
	b->resume_us = NEVER;
	start();
	for (unsigned i = 0; i < megabytes; i++)
		(void)workload_command(a, FIRST_TAG, "SETRANGE @large# 1048000 x", i);
	for (unsigned i = 0; i < 5; i++)
		write_bulk(a, FIRST_TAG);
	b->resume_us = 0;
	ck_assert(sim_run_until(is_state_sent, 20 * SECOND));
}

START_TEST(test_mesh_stalled_source_sends_a_state_once)
{
	uint64_t *const stalled[] = { &a->worker[0].resume_us, &a->resume_us };
	for (size_t i = 0; i < COUNT_OF(stalled); i++) {
		begin_state_sync(4, 250 * MS);
		*stalled[i] = sim.now_us + 2500 * MS;
		sim_run(10 * SECOND);
		ck_assert_uint_eq(row(a, "b")->states_sent, 1);
		sim_heal_and_finish();
	}
}
END_TEST

START_TEST(test_mesh_deltas_are_held_for_a_large_state)
{
	begin_state_sync(24, 20 * MS);
	for (unsigned i = 0; i < 20; i++) {
		write_bulk(a, FIRST_TAG);
		sim_run(200 * MS);
	}
	check_convergence();
	ck_assert_uint_eq(row(a, "b")->states_sent, 1);
	ck_assert_ptr_null(strstr(row(b, "a")->last_error, "peer-backlog-size"));
	sim_finish();
}
END_TEST

START_TEST(test_mesh_repeated_state_sync_is_reported)
{
	begin_state_sync(4, 100 * MS);
	for (unsigned burst = 0; burst < 100 && row(b, "a")->last_error[0] == '\0'; burst++) {
		for (unsigned i = 0; i < 5; i++)
			write_bulk(a, FIRST_TAG);
		sim_run((100 + burst * 20) * MS);
	}
	check_convergence();
	assert_row(b, "a", "online", "raise peer-backlog-size");
	sim_finish();
}
END_TEST

START_TEST(test_mesh_state_refused_for_memory_is_retried_rarely)
{
	begin_state_sync(1, 100 * MS);
	b->worker[0].pressure = REFUSAL_MEMORY;
	b->worker[0].pressure_until_us = NEVER;
	sim_run(40 * SECOND);
	uint64_t sent = row(a, "b")->states_sent;
	sim_run(30 * SECOND);
	ck_assert_uint_le(row(a, "b")->states_sent - sent, 1);
	assert_row(b, "a", "paused", "out of memory");
	b->worker[0].pressure_until_us = 0;
	sim_run(30 * SECOND);
	sim_heal_and_finish();
}
END_TEST

START_TEST(test_mesh_refusal_is_visible_and_retried)
{
	start_healthy();
	b->worker[0].pressure = REFUSAL_MEMORY;
	b->worker[0].pressure_until_us = NEVER;
	write_rounds(a, 1);
	for (unsigned i = 0; i < 20; i++) {
		sim_run(330 * MS);
		assert_row(a, "b", "paused", "out of memory");
		assert_row(b, "a", "paused", "out of memory");
	}
	assert_contains(node_status(b)->pause_cause, "out of memory");
	ck_assert(!node_has(b, FIRST_TAG) && node_has(b, LAST_TAG));
	ck_assert_uint_le(sim.refusals, 40);
	sim_heal_and_finish();
	ck_assert_uint_eq(sim.states_merged, 0);
}
END_TEST

START_TEST(test_mesh_stopped_worker_blocks_no_other)
{
	sim_init(1, 2);
	a->backlog_bytes = 64 << 20;
	start();
	b->worker[0].resume_us = NEVER;
	for (unsigned i = 0; i < 40; i++) {
		write_bulk(a, FIRST_TAG);
		sim_run(20 * MS);
	}
	unsigned write = workload_increment(a, LAST_TAG);
	sim_run(5 * MS);
	ck_assert(node_has(b, write));
	ck_assert_uint_lt(kill_and_weigh(b), 24 << 20);
	sim_heal_and_finish();
	ck_assert_uint_eq(sim.states_merged, 0);
}
END_TEST

START_TEST(test_mesh_overload_sends_nothing_twice)
{
	enum { MEGABYTES = 20 };
	sim_init(1, 3);
	a->backlog_bytes = b->backlog_bytes = 64 << 20;
	start();
	c->worker[0].slow_until_us = NEVER;
	for (unsigned i = 0; i < MEGABYTES; i++) {
		write_bulk(a, i % 2);
		write_bulk(b, i % 2);
		sim_run(20 * MS);
	}
	ck_assert_uint_gt(row(a, "c")->lag_bytes, 10 << 20);
	check_convergence();
	ck_assert_uint_eq(row(c, "a")->bytes_received >> 20, MEGABYTES);
	ck_assert_uint_eq(row(c, "b")->bytes_received >> 20, MEGABYTES);
	sim_heal_and_finish();
}
END_TEST

/* Nobody reports the write, but it is still on its way to c. */
START_TEST(test_mesh_lost_write_in_a_buffer_is_not_stable)
{
	start_healthy();
	b->worker[0].resume_us = c->worker[0].resume_us = NEVER;
	unsigned write = workload_increment(a, FIRST_TAG);
	sim_run(10 * MS);
	worker_kill(&b->worker[0], 0);
	disk_reload(&a->worker[0], LOSE_WAL, 0);
	sim_run(4 * SECOND);
	c->worker[0].resume_us = 0;
	check_convergence();
	ck_assert(node_has(a, write));
	check_reclamation();
	sim_finish();
}
END_TEST

START_TEST(test_mesh_stops_waiting_for_a_write_that_nobody_has)
{
	sim_init(1, 2);
	start();
	disk_checkpoint(a);
	b->worker[0].pressure = REFUSAL_DISK;
	b->worker[0].pressure_until_us = sim.now_us + 500 * MS;
	unsigned write = workload_increment(a, FIRST_TAG);
	sim_run(450 * MS);
	disk_reload(&a->worker[0], LOSE_WAL, 0);
	check_convergence();
	check_reclamation();
	ck_assert(!node_has(b, write));
	sim_finish();
}
END_TEST

/* ---- refused peers ---- */

START_TEST(test_mesh_refuses_a_foreign_cluster)
{
	sim_init(1, 2);
	b->cluster_name = "other\n";
	start();
	size_t logged = a->log.len;
	write_rounds(b, 1);
	sim_run(5 * SECOND);
	assert_row(a, "b", "refused", "foreign cluster 'other?'");
	ck_assert(!node_has(a, 0));
	ck_assert_uint_eq(a->log.len, logged);
	sim_finish();
}
END_TEST

START_TEST(test_mesh_refuses_a_duplicate_node_id)
{
	sim_init(1, 3);
	c->id = b->id;
	c->resume_us = sim.now_us + SECOND;
	start();
	sim_run(2 * SECOND);
	assert_row(a, "c", "refused", "duplicate node-id 2");
	assert_row(b, "c", "refused", "duplicate node-id 2");
	assert_row(c, "a", "refused", "duplicate node-id 2");
	ck_assert_uint_eq(row(a, "b")->state, MESH_PEER_ONLINE);
	ck_assert_str_eq(row(a, "b")->last_error, "");
	c->id = 3;
	disk_power_off(c, LOSE_DISK, 0);
	sim_heal_and_finish();
}
END_TEST

START_TEST(test_mesh_refuses_a_clock_far_ahead)
{
	start_healthy();
	c->skew_ms = 5000;
	sim_run(SECOND);
	write_rounds(c, 1);
	sim_run(2 * SECOND);
	assert_row(a, "c", "refused", "clock of node 3 is about 5 s ahead");
	assert_row(c, "a", "refused", "clock of node 3 is about 5 s ahead");
	ck_assert(!node_has(a, 0));
	c->skew_ms = 0;
	sim_heal_and_finish();
}
END_TEST

static void assert_datasets_are_apart(void)
{
	sim_run(3 * SECOND);
	ck_assert_str_eq(workload_command(c, FIRST_TAG, "LLEN @list", 0), ":1\r\n");
	ck_assert_str_eq(workload_command(b, FIRST_TAG, "LLEN @list", 0), ":1\r\n");
	assert_row(b, "c", "refused", "cluster-merge-data");
}

START_TEST(test_mesh_merges_standalone_data_only_on_request)
{
	sim_init(1, 3);
	b->resume_us = sim.now_us + SECOND;
	sim_start();
	(void)workload_command(a, FIRST_TAG, "RPUSH @list x", 0);
	(void)workload_command(b, FIRST_TAG, "RPUSH @list x", 0);
	b->worker[0].resume_us = sim.now_us + 3500 * MS; /* a long conversion */
	assert_datasets_are_apart();
	assert_datasets_are_apart();
	assert_row(a, "b", "refused", "both had standalone data");
	node_kill_gossip(a, 60 * SECOND);
	node_kill_gossip(c, 0);
	assert_datasets_are_apart();

	b->merge_data = true;
	node_configure(b);
	faults_heal();
	check_convergence();
	ck_assert_str_eq(workload_command(a, FIRST_TAG, "LLEN @list", 0), ":2\r\n");
	b->merge_data = false;
	EACH_NODE (n)
		node_kill_gossip(n, 0);
	sim_heal_and_finish();
}
END_TEST

static struct socket *connect_stranger(unsigned version, const char *more, size_t len)
{
	struct buf bytes = { 0 };
	struct socket *s = socket_open_raw(a);
	hello_put(&bytes, (struct hello){ version, "sim", STRANGER, node_wall_ms(a) });
	buf_append(&bytes, more, len);
	ck_assert_uint_eq(socket_write(s, slice_of_buf(&bytes)), bytes.len);
	buf_free(&bytes);
	sim_run(100 * MS);
	return s;
}

START_TEST(test_mesh_names_bad_messages)
{
	static const struct {
		char bytes[7];
		const char *cause;
	} cases[] = {
		{ { 0, 0, 0, 64 }, "oversized message" },
		{ { 9, 0, 0, 0, PEER_BATCH }, "truncated message" },
		{ { 3, 0, 0, 0, PEER_BATCH, PEER_ITEM_DELTA, 5 }, "malformed message of type 6" },
		{ { 3, 0, 0, 0, PEER_STATE_CHUNK, 0, 0 }, "malformed message of type 12" },
		{ { 3, 0, 0, 0, 77 }, "malformed message of type 77" },
		{ { 2, 0, 0, 0, PEER_FRAGMENT, 1 }, "malformed or oversized fragment" },
		{ { 3, 0, 0, 0, PEER_FRAGMENT, 1, 78 }, "malformed message of type 78" },
		{ { 3, 0, 0, 0, PEER_FRAGMENT, 1, PEER_FRAGMENT }, "malformed message of type 43" },
	};
	start_healthy();
	socket_close(connect_stranger(PEER_VERSION + 1, NULL, 0), NULL);
	assert_contains(node_status(a)->last_rejection, "protocol version 6");
	for (size_t i = 0; i < COUNT_OF(cases); i++) {
		socket_close(connect_stranger(PEER_VERSION, cases[i].bytes, sizeof(cases[i].bytes)),
			     NULL);
		sim_run(100 * MS);
		assert_row(a, "inbound", "down", cases[i].cause);
	}
	sim_finish();
}
END_TEST

START_TEST(test_mesh_drops_a_peer_that_exceeds_its_credit)
{
	static const uint8_t empty_batch[] = { 1, 0, 0, 0, PEER_BATCH };
	struct buf bytes = { 0 };
	start_healthy();
	struct socket *s = connect_stranger(PEER_VERSION, NULL, 0);
	while (bytes.len < 64 << 10)
		buf_append(&bytes, empty_batch, sizeof(empty_batch));
	ck_assert_uint_eq(socket_write(s, slice_of_buf(&bytes)), bytes.len);
	sim_run(100 * MS);
	assert_row(a, "inbound", "down", "malformed message of type 6");
	buf_free(&bytes);
	socket_close(s, NULL);
	sim_finish();
}
END_TEST

START_TEST(test_mesh_drops_a_peer_that_never_reads)
{
	static const uint8_t sign_of_life[] = { 1, 0, 0, 0, PEER_BATCH };
	sim_init(1, 1);
	a->backlog_bytes = 4 << 20;
	start();
	struct socket *s = connect_stranger(PEER_VERSION, NULL, 0);
	for (unsigned i = 0; s->other != NULL; i++) {
		ck_assert_uint_lt(i, 20);
		ck_assert_uint_lt(mesh_output(s->other->stream).len, 1 << 20);
		(void)socket_write(s, (struct slice){ sign_of_life, sizeof(sign_of_life) });
		write_bulk(a, FIRST_TAG);
		sim_run(500 * MS);
	}
	assert_row(a, "inbound", "down", "has not read");
	socket_close(s, NULL);
	sim_finish();
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST_SLOW(test_mesh_idle_cluster_is_quiet_and_current),
		TEST_SLOW(test_mesh_a_shard_without_garbage_rarely_samples),
		TEST_SLOW(test_mesh_writes_arrive_and_are_acknowledged_promptly),
		TEST_SLOW(test_mesh_a_lone_write_wakes_a_peer_once),
		TEST_SLOW(test_mesh_a_late_wait_gets_its_acknowledgements_at_once),
		TEST_SLOW(test_mesh_a_waiting_client_sits_out_no_timer),
		TEST_SLOW(test_mesh_watermarks_follow_the_clock_without_peers),
		TEST_SLOW(test_mesh_peer_lists_may_differ_and_change),
		TEST_SLOW(test_mesh_cross_shard_parts_leave_together),
		TEST_SLOW(test_mesh_fsync_always_holds_back_deltas_and_states),
		TEST_SLOW(test_mesh_escrowed_parts_leave_only_when_durable),
		TEST_SLOW(test_mesh_restarts_need_no_state_sync),
		TEST_SLOW(test_mesh_relays_around_a_broken_link),
		TEST_SLOW(test_mesh_empty_node_gets_each_state_once),
		TEST_SLOW(test_mesh_lag_survives_a_restart),
		TEST_SLOW(test_mesh_peer_is_online_only_once_its_data_is_applied),
		TEST_SLOW(test_mesh_stalled_source_sends_a_state_once),
		TEST_SLOW(test_mesh_deltas_are_held_for_a_large_state),
		TEST_SLOW(test_mesh_repeated_state_sync_is_reported),
		TEST_SLOW(test_mesh_state_refused_for_memory_is_retried_rarely),
		TEST_SLOW(test_mesh_refusal_is_visible_and_retried),
		TEST_SLOW(test_mesh_stopped_worker_blocks_no_other),
		TEST_SLOW(test_mesh_overload_sends_nothing_twice),
		TEST_SLOW(test_mesh_lost_write_in_a_buffer_is_not_stable),
		TEST_SLOW(test_mesh_stops_waiting_for_a_write_that_nobody_has),
		TEST_SLOW(test_mesh_refuses_a_foreign_cluster),
		TEST_SLOW(test_mesh_refuses_a_duplicate_node_id),
		TEST_SLOW(test_mesh_refuses_a_clock_far_ahead),
		TEST_SLOW(test_mesh_merges_standalone_data_only_on_request),
		TEST_SLOW(test_mesh_names_bad_messages),
		TEST_SLOW(test_mesh_drops_a_peer_that_exceeds_its_credit),
		TEST_SLOW(test_mesh_drops_a_peer_that_never_reads),
	};
	return RUN_TESTS("mesh", tests);
}
