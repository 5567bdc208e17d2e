/* History that is dropped while a member is away or after it has left (ADR 82), and what becomes of
 * the writes that the member made meanwhile. Each case runs with a backlog that reaches back to the
 * absence, and with one that forces a state sync. */
#include <stdio.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/crdt/backlog.h"
#include "bulkhead/store/replicated.h"
#include "bulkhead/store/tx.h"
#include "../unit/test_base.h"
#include "../unit/test_child.h"
#include "moves.h"
#include "primary.h"

static struct node *const a = &sim.node[0], *const b = &sim.node[1], *const c = &sim.node[2];
static bool by_state;

#define GIVE_UP_US (9 * SECOND) /* for the link to time out and the samples to find everything */

static void describe(void)
{
	sim_init(1, 3);
	sim.tags = 2;
	sim.audit_interval_ms = 1000;
	EACH_NODE (n)
		n->backlog_bytes = by_state ? BACKLOG_BYTES_MIN : n->backlog_bytes;
}

static void start(void)
{
	describe();
	sim_start();
	sim_run(4 * SECOND);
}

static void run(struct node *n, const char *line, uint64_t number)
{
	const char *reply = workload_command(n, 0, line, number);
	sim_require(reply[0] != '-', "%s: %s", line, reply);
	sim_run(2 * MS);
}

/* Commands are separated by semicolons. */
static void run_all(struct node *n, const char *lines)
{
	char copy[128], *rest = NULL;
	snprintf(copy, sizeof(copy), "%s", lines);
	for (char *line = strtok_r(copy, ";", &rest); line; line = strtok_r(NULL, ";", &rest))
		run(n, line, 0);
}

/* The reply must end with this string or number. */
static void expect(const char *line, const char *word)
{
	EACH_NODE (n) {
		char reply[64];
		snprintf(reply, sizeof(reply), "%s", workload_command(n, 0, line, 0));
		*strrchr(reply, '\r') = '\0';
		const char *last = strrchr(reply, '\n') != NULL ? strrchr(reply, '\n') + 1 : reply;
		sim_require(strcmp(last + (*last == ':'), word) == 0, "%s on node %u is %s, not %s",
			    line, n->id, last, word);
	}
}

static struct shard *shard_of(struct node *n)
{
	return &node_worker(n, sim.tag[0].partition)->h.sh;
}

static uint64_t hidden_keys(struct node *n, unsigned table)
{
	const struct keyspace *ks =
		keyspace_at(shard_of(n), hidden_db(TRACKED_DB, table), sim.tag[0].partition);
	return ks != NULL ? ks->keys.count + ks->folded : 0;
}

static uint64_t counter_records(struct node *n)
{
	return hidden_keys(n, HIDDEN_META + TYPE_STRING) + hidden_keys(n, HIDDEN_META + TYPE_HASH) +
	       hidden_keys(n, HIDDEN_META + TYPE_ZSET);
}

static uint64_t late_writes(struct node *n)
{
	return shard_of(n)->page->replica.late_writes;
}

static void isolate(struct node *n)
{
	EACH_NODE (other) {
		if (other != n)
			network_cut(n, other);
	}
}

static void run_short_of_memory(uint64_t us)
{
	EACH_NODE (n) {
		EACH_WORKER (w, n)
			w->short_until_us = sim.now_us + us;
	}
	sim_run(us);
}

static void heal(void)
{
	EACH_NODE (n) {
		bool overflows = by_state && (!primaries.is_checked || primary_of(0) == n);
		for (unsigned i = 0; overflows && i < BACKLOG_BYTES_MIN / 16; i++)
			run(n, "SET @filler #", i);
	}
	uint64_t states = sim.states_merged;
	faults_heal();
	check_convergence();
	sim_require(!by_state || sim.states_merged > states, "there was no state sync");
}

static void increment_all(struct node *n, uint64_t by)
{
	run(n, "INCRBY @n #", by);
	run(n, "HINCRBY @h f #", by);
	run(n, "ZINCRBY @z # m", by);
}

static void expect_all(const char *word)
{
	expect("GET @n", word);
	expect("HGET @h f", word);
	expect("ZSCORE @z m", word);
}

/* ---- counters ---- */

static void increments_after_a_dropped_record_count_alone(void)
{
	start();
	increment_all(c, 40);
	isolate(c);
	run(a, "DEL @n @h @z", 0);
	sim_run(GIVE_UP_US);
	sim_require(counter_records(a) == 3, "records went although memory was not short");
	run_short_of_memory(2 * SECOND);
	sim_require(counter_records(a) + counter_records(b) == 0, "records stay");
	increment_all(c, 1);
	heal();
	expect_all("1");
	sim_require(late_writes(a) + late_writes(b) + late_writes(c) == 0, "a loss is reported");
	sim_finish();
}

static void increments_before_the_cut_is_noticed_are_reported(void)
{
	start();
	increment_all(c, 40);
	isolate(c);
	run(a, "DEL @n @h @z", 0);
	increment_all(c, 1);
	run_short_of_memory(GIVE_UP_US);
	increment_all(c, 2);
	heal();
	expect_all("2");
	sim_require(late_writes(a) == 3 || late_writes(b) == 3 || late_writes(c) == 3,
		    "the losses are not reported");
	sim_finish();
}

static void records_of_an_earlier_epoch_go(void)
{
	start();
	increment_all(a, 5);
	isolate(c);
	disk_fsync(a);
	disk_power_off(a, LOSE_NOTHING, 10 * MS);
	sim_run(2 * SECOND);
	run(b, "DEL @n @h @z", 0);
	sim_run(GIVE_UP_US);
	sim_require(counter_records(a) + counter_records(b) == 0, "records stay");
	heal();
	sim_finish();
}

static void records_of_a_node_that_has_left_go(void)
{
	start();
	increment_all(c, 40);
	c->members.is_doomed = true;
	sim_require(membership_command(c, "leave", 0) == MESH_PENDING, "%s", sim.answer);
	sim_run(4 * SECOND);
	sim_require(c->members.has_left, "the node has not left");
	run(a, "DEL @n @h @z", 0);
	sim_run(2 * SECOND);
	sim_require(counter_records(a) + counter_records(b) == 0, "records stay");
	sim_finish();
}

/* The node that joins last takes the place of an owner of some partition. */
static void records_of_a_former_owner_go(void)
{
	describe();
	sim.tags = TAGS_MAX;
	sim.factor = 1;
	a->listed = b->listed = 3;
	c->resume_us = sim.now_us + 8 * SECOND;
	sim_start();
	sim_run(6 * SECOND);
	for (unsigned tag = 0; tag < sim.tags; tag++)
		(void)workload_command(moves_accepts(a, tag) ? a : b, tag, "INCR @n", 0);
	sim_run(3 * SECOND);
	sim_require(sim_run_until(moves_are_over, 30 * SECOND), "the moves do not end");
	for (unsigned tag = 0; tag < sim.tags && !moves_accepts(c, 0); tag++)
		sim.tag[0] = sim.tag[tag];
	sim_require(counter_records(c) == 1, "no counter has moved");
	run(c, "DEL @n", 0);
	sim_run(2 * SECOND);
	sim_require(counter_records(c) == 0, "records stay");
	sim_finish();
}

/* ---- changes in place ---- */

static void heal_without_ranges(void)
{
	sim_run(GIVE_UP_US);
	EACH_NODE (n)
		sim_require(hidden_keys(n, HIDDEN_PATCHES) == 0, "node %u keeps ranges", n->id);
	heal();
}

static void a_member_that_wrote_nothing_merges_exactly(void)
{
	start();
	run_all(c, "BITFIELD @bits SET u8 0 255;SETBIT @bits 8 1");
	sim_run(3 * SECOND);
	isolate(c);
	run(a, "BITFIELD @bits SET u4 0 0", 0);
	run(b, "SETBIT @bits 8 0", 0);
	run(c, "SET @other 1", 0);
	heal_without_ranges();
	expect("BITFIELD @bits GET u16 0", "3840");
	EACH_NODE (n)
		sim_require(late_writes(n) == 0, "node %u reports late writes", n->id);
	sim_finish();
}

static void both_sides_keep_their_changes(void)
{
	start();
	run_all(a, "SETBIT @bits 15 0;SETRANGE @text 5 .");
	isolate(c);
	run_all(c, "SETBIT @bits 1 1;SETBIT @bits 2 1;SETBIT @bits 2 0;SETRANGE @text 0 cc");
	run(a, "SETBIT @bits 3 1", 0);
	run(b, "SETBIT @bits 12 1", 0);
	run(a, "SETRANGE @text 2 aaa", 0);
	heal_without_ranges();
	expect("BITFIELD @bits GET u16 0", "20488");
	expect("GET @text", "ccaaa.");
	sim_require(late_writes(a) + late_writes(c) > 0, "nothing is reported");
	check_reclamation();
	sim_finish();
}

static void both_sides_agree_on_the_same_bytes(void)
{
	start();
	run(a, "SET @text ....", 0);
	isolate(c);
	run(c, "SETRANGE @text 0 ccc", 0);
	run(a, "SETRANGE @text 1 aaa", 0);
	heal_without_ranges();
	sim_finish();
}

static void a_former_primary_undoes_nothing(void)
{
	describe();
	primary_enable(false);
	sim_start();
	sim_run(4 * SECOND);
	struct node *old = primary_of(0);
	run(old, "SET @log >", 0);
	isolate(old);
	run(old, "APPEND @log old", 0);
	sim_run(5 * SECOND);
	run(primary_of(0), "APPEND @log newer", 0);
	heal_without_ranges();
	expect("GET @log", ">newer");
	sim_finish();
}

/* ---- expiry ---- */

static void keys_expire_in_time_without_the_member(void)
{
	start();
	isolate(c);
	sim_run(GIVE_UP_US);
	run(a, "SET @brief v PX 100", 0);
	sim_run(SECOND);
	sim_require(keyspace_count(shard_of(a), TRACKED_DB) == 0, "the expired key is held");
	sim_require(shard_of(a)->page->replica.is_dropping_history, "status does not tell");
	heal();
	sim_run(4 * SECOND);
	sim_require(!shard_of(a)->page->replica.is_dropping_history, "status still tells");
	sim_finish();
}

/* ---- clocks ---- */

enum { HOUR_MS = 3600 * 1000 };

static void a_clock_that_jumps_and_returns_delays_nothing(void)
{
	start();
	run(a, "SET @session v EX 600", 0);
	c->jump_ms = HOUR_MS;
	c->clock_wrong_until_us = NEVER;
	run(c, "SET @k first", 0);
	sim_run(GIVE_UP_US);
	EACH_WORKER (w, c)
		worker_kill(w, 0);
	sim_run(SECOND);
	run(c, "SET @k second", 0);
	run(a, "SET @k third", 0);
	run(c, "INCR @n", 0);
	heal();
	expect("GET @k", "third");
	expect("GET @n", "1");
	expect("GET @session", "v");
	sim_run(4 * SECOND);
	EACH_NODE (n)
		sim_require(node_status(n)->stable_ms + 4000 > node_wall_ms(n),
			    "the watermarks of node %u stand still", n->id);
	sim_finish();
}

static void stamps_follow_a_step_of_all_clocks(void)
{
	start();
	EACH_NODE (n)
		n->skew_ms += HOUR_MS;
	sim_run(3 * SECOND);
	run(c, "SET @k v", 0);
	EACH_NODE (n)
		sim_require(tx_stamp_ms(shard_of(n)->page->hlc) + 1000 > node_wall_ms(n),
			    "the stamps of node %u lag", n->id);
	check_convergence();
	sim_finish();
}

static void (*const cases[])(void) = {
	increments_after_a_dropped_record_count_alone,
	increments_before_the_cut_is_noticed_are_reported,
	records_of_an_earlier_epoch_go,
	records_of_a_node_that_has_left_go,
	records_of_a_former_owner_go,
	a_member_that_wrote_nothing_merges_exactly,
	both_sides_keep_their_changes,
	both_sides_agree_on_the_same_bytes,
	a_former_primary_undoes_nothing,
	keys_expire_in_time_without_the_member,
	a_clock_that_jumps_and_returns_delays_nothing,
	stamps_follow_a_step_of_all_clocks,
};

static void run_cases(void)
{
	for (size_t i = 0; i < COUNT_OF(cases); i++) {
		sim_trace("case %zu", i);
		cases[i]();
	}
}

START_TEST(test_return_by_deltas)
{
	by_state = false;
	run_cases();
}
END_TEST

START_TEST(test_return_by_state)
{
	by_state = true;
	run_cases();
}
END_TEST

/* Two members restart so often while they are apart that no vector holds the epochs of both. */
START_TEST(test_a_full_version_vector_shrinks_once_the_peers_are_connected)
{
	by_state = false;
	start();
	isolate(a);
	for (unsigned i = 0; i <= VECTOR_SPANS_MAX / 2; i++) {
		EACH_NODE (n) {
			if (n != c) {
				run(n, "INCR @n", 0);
				disk_fsync(n);
				disk_power_off(n, LOSE_NOTHING, 0);
			}
		}
		sim_run(200 * MS);
	}
	faults_heal();
	sim_run(5 * SECOND);
	ck_assert_ptr_nonnull(strstr(node_status(a)->pause_cause, "reconnect all peers"));
	sim_run(90 * SECOND);
	expect("GET @n", "256");
	sim_finish();
}
END_TEST

#ifdef BH_FAULT
static const struct planted {
	const char *rule, *complaint;
	void (*run)(void);
	bool by_state;
} planted[] = {
	{ "retention.same_part", "not 1", increments_after_a_dropped_record_count_alone, false },
	{ "patch.late", "differ in string", both_sides_agree_on_the_same_bytes, false },
	{ "patch.witnesses", "not 20488", both_sides_keep_their_changes, true },
}, *bug;

static void run_with_bug(void)
{
	sim_plant_bug(bug->rule, bug->complaint);
	by_state = bug->by_state;
	bug->run();
}

START_TEST(test_planted_bugs_are_caught)
{
	for (bug = planted; bug < planted + COUNT_OF(planted); bug++) {
		struct child child = { 0 };
		child_run(&child, run_with_bug);
		ck_assert_msg(strstr(child.text, bug->complaint) != NULL, "%s is not caught: %s",
			      bug->rule, child.text);
	}
}
END_TEST
#endif

int main(void)
{
	const struct test_entry tests[] = {
		TEST_SLOW(test_return_by_deltas),
		TEST_SLOW(test_return_by_state),
		TEST_SLOW(test_a_full_version_vector_shrinks_once_the_peers_are_connected),
#ifdef BH_FAULT
		TEST_SLOW(test_planted_bugs_are_caught),
#endif
	};
	mem_keep_freed();
	return RUN_TESTS("absence", tests);
}
