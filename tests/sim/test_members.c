/* Membership in scripted situations. All times are simulated. */
#include "../unit/test_base.h"
#include "../unit/test_child.h"
#include "bulkhead/crdt/library.h"
#include "bulkhead/store/replicated.h"
#include "bulkhead/store/scripts.h"
#include "moves.h"
#include "suite.h"

static struct node *const a = &sim.node[0], *const b = &sim.node[1], *const c = &sim.node[2],
			  *const d = &sim.node[3];

#define assert_contains(text, part) ck_assert_msg(strstr(text, part), "'%s' lacks '%s'", text, part)

/* Returns "absent" if the node is not a member. */
static const char *state_of(const struct node *n, const struct node *peer)
{
	const struct mesh_status *status = node_status(n);
	for (unsigned i = 0; i < status->peer_count; i++) {
		if (status->peer[i].node_id == peer->id && status->peer[i].is_member)
			return mesh_peer_state_name(status->peer[i].state);
	}
	return "absent";
}

static bool has_logged(const struct node *n, const char *text)
{
	return memmem(slice_of_buf(&n->log).ptr, n->log.len, text, strlen(text)) != NULL;
}

static bool is_settling(const struct node *n)
{
	return node_wall_ms(n) - node_status(n)->stable_ms < 3000;
}

/* All list only the first; those from `running` on are not started yet. */
static void start(unsigned nodes, unsigned running)
{
	sim_init(1, nodes);
	EACH_NODE (n) {
		n->listed = 1;
		n->has_partial_list = true;
		n->resume_us = n->index < running ? 0 : NEVER;
	}
	sim_start();
	sim_run(3 * SECOND);
}

static void isolate(struct node *x)
{
	EACH_NODE (n)
		network_cut(x, n);
}

/* Repeats the command as the supervisor does, from `elapsed_ms` on, for up to ten seconds. */
static enum mesh_result await_command(struct node *n, const char *line, uint64_t elapsed_ms)
{
	enum mesh_result result = membership_command(n, line, elapsed_ms);
	for (unsigned i = 1; result == MESH_PENDING && i <= 50; i++) {
		sim_run(200 * MS);
		result = membership_command(n, line, elapsed_ms + 200ull * i);
	}
	return result;
}

static void assert_command(struct node *n, const char *line, enum mesh_result result,
			   const char *answer)
{
	ck_assert_msg(await_command(n, line, 0) == result, "%s: %s", line, sim.answer);
	assert_contains(sim.answer, answer);
}

/* ---- the table ---- */

START_TEST(test_members_rows_have_a_total_order)
{
	/* Ascending. */
	static const char lines[] = "member 7 active 0 0 \n"
				    "member 7 active 0 1 a:1\n"
				    "member 7 active 0 1 b:1\n"
				    "member 7 leaving 0 1 a:1\n"
				    "member 7 active 0 2 a:1\n"
				    "member 7 left 5 2 a:1\n"
				    "member 7 forgotten 5 2 a:1\n"
				    "member 7 active 5 0 \n"
				    "member 7 forgotten 6 0 \n";
	struct member rows[9];
	struct buf again = { 0 };
	struct wire in = wire_of((struct slice){ (const uint8_t *)lines, strlen(lines) });
	for (size_t i = 0; i < COUNT_OF(rows); i++) {
		ck_assert(member_decode(&in, &rows[i]));
		member_encode(&rows[i], &again);
		for (size_t j = 0; j <= i; j++)
			ck_assert(member_supersedes(&rows[i], &rows[j]) == (j < i) &&
				  !member_supersedes(&rows[j], &rows[i]));
	}
	ck_assert(again.len == strlen(lines) && memcmp(again.data, lines, again.len) == 0);
	buf_free(&again);
}
END_TEST

START_TEST(test_members_bad_text_is_refused)
{
	static const char *const lines[] = {
		"member 0 active 0 0 \n", "member 4096 active 0 0 \n",
		"member 1 gone 1 0 \n",   "member 1 left 0 0 \n",
		"member 1 active 0 0 a",  "member 1 active 0 0 a b\n",
		"member 1 active -1 0\n", "member 1 active 0 4294967296 \n",
	};
	static struct member_table table;
	for (size_t i = 0; i < COUNT_OF(lines); i++) {
		struct wire in =
			wire_of((struct slice){ (const uint8_t *)lines[i], strlen(lines[i]) });
		ck_assert_msg(!member_decode(&in, table.row), "%s", lines[i]);
	}
	start(3, 3);
	const struct slice file = slice_of_buf(&c->members.on_disk);
	ck_assert(membership_decode(file, &table) && table.rows == 3 && table.seeds == 1);
	for (uint64_t len = 0; len < file.len; len++)
		ck_assert(!membership_decode((struct slice){ file.ptr, len }, &table));
	sim_finish();
}
END_TEST

/* ---- protocol versions ---- */

static void upgrade(struct node *n)
{
	n->protocol_max = NEXT_VERSION;
	node_kill_gossip(n, 0);
	sim_run(3 * SECOND);
}

static void assert_version(struct node *n, unsigned version)
{
	ck_assert_uint_eq(node_status(n)->protocol, version);
	EACH_WORKER (w, n)
		ck_assert(replicated_uses_version_3(&w->h.sh));
}

START_TEST(test_members_new_version_begins_when_the_last_member_speaks_it)
{
	sim_init(1, 3);
	sim_start();
	sim_run(SECOND);
	upgrade(a);
	unsigned write = workload_increment(a, 0);
	isolate(c);
	upgrade(b);
	assert_version(a, PEER_VERSION);
	faults_heal();
	sim_run(3 * SECOND);
	ck_assert(node_has(c, write));
	assert_version(b, PEER_VERSION);
	upgrade(c);
	EACH_NODE (n)
		assert_version(n, NEXT_VERSION);

	isolate(a);
	disk_power_off(a, LOSE_NOTHING, 0);
	sim_run(SECOND);
	assert_version(a, NEXT_VERSION);
	sim_heal_and_finish();
}
END_TEST

START_TEST(test_members_new_version_begins_when_an_old_member_is_forgotten)
{
	sim_init(1, 3);
	a->protocol_max = b->protocol_max = NEXT_VERSION;
	sim_start();
	sim_run(SECOND);
	disk_power_off(c, LOSE_NOTHING, 1000 * SECOND);
	sim_run(5 * SECOND);
	assert_version(a, PEER_VERSION);
	ck_assert(await_command(a, "forget 3", 0) == MESH_DONE);
	sim_run(3 * SECOND);
	assert_version(a, NEXT_VERSION);
	assert_version(b, NEXT_VERSION);
	sim_finish();
}
END_TEST

/* One shard is down while the other sends its pending entries, and then the two become one. */
START_TEST(test_members_pending_entries_are_shared_after_resharding)
{
	sim_init(1, 2);
	b->resume_us = NEVER;
	sim_start();
	disk_reshard(a, 2, 0);
	sim_run(SECOND);
	for (unsigned tag = 0; tag < sim.tags; tag++) {
		(void)workload_command(a, tag, "XGROUP CREATE @jobs g 0 MKSTREAM", 0);
		(void)workload_command(a, tag, "XADD @jobs 1 f v", 0);
		(void)workload_command(a, tag, "XREADGROUP GROUP g c STREAMS @jobs >", 0);
	}
	worker_kill(&a->worker[0], 3600 * SECOND);
	b->resume_us = 0;
	sim_run(6 * SECOND);
	ck_assert(!replicated_uses_version_3(&a->worker[0].h.sh));
	ck_assert(replicated_membership(&a->worker[1].h.sh) & MEMBERSHIP_GROUPS_SHARED);
	disk_reshard(a, 1, 0);
	sim_run(SECOND);
	for (unsigned tag = 0; tag < sim.tags; tag++)
		ck_assert_str_eq(workload_command(b, tag, "XACK @jobs g 1", 0), ":1\r\n");
	sim_heal_and_finish();
}
END_TEST

/* A client works on the group while its list is sent. */
START_TEST(test_members_a_long_pending_list_is_shared_in_pieces)
{
	sim_init(1, 2);
	b->resume_us = NEVER;
	sim_start();
	sim_run(SECOND);
	(void)workload_command(a, 0, "XGROUP CREATE @jobs g 0 MKSTREAM", 0);
	for (unsigned i = 0; i < 50; i++) {
		for (unsigned j = 0; j < 100; j++)
			(void)workload_command(a, 0, "XADD @jobs 1-* f v", 0);
		(void)workload_command(a, 0, "XREADGROUP GROUP g c COUNT 99 STREAMS @jobs >", 0);
		sim_run(10 * MS);
	}
	const struct shard *sh = &node_worker(a, sim.tag[0].partition)->h.sh;
	b->resume_us = 0;
	while (!replicated_uses_version_3(sh))
		sim_run(MS / 10);
	ck_assert(replicated_has_local_groups(sh));
	ck_assert_str_eq(workload_command(a, 0, "XACK @jobs g 1-7 1-4000", 0), ":2\r\n");
	(void)workload_command(a, 0, "XREADGROUP GROUP g c COUNT 10 STREAMS @jobs >", 0);
	sim_run(5 * SECOND);
	ck_assert(!replicated_has_local_groups(sh));
	ck_assert_ptr_nonnull(strstr(workload_command(b, 0, "XPENDING @jobs g", 0), ":4958\r\n"));
	ck_assert_ptr_nonnull(
		strstr(workload_command(b, 0, "XREADGROUP GROUP g c COUNT 1 STREAMS @jobs >", 0),
		       "1-4960"));
	sim_heal_and_finish();
}
END_TEST

START_TEST(test_members_outdated_node_is_refused_until_it_is_upgraded)
{
	start(3, 2);
	upgrade(a);
	upgrade(b);
	assert_version(a, NEXT_VERSION);
	c->resume_us = 0;
	sim_run(SECOND);
	unsigned write = workload_increment(c, 0);
	sim_run(SECOND);
	assert_contains(node_status(a)->last_rejection, "speaks only version 5; upgrade that node");
	ck_assert(has_logged(c, "unsupported peer protocol version 6"));
	ck_assert_str_eq(state_of(a, c), "absent");
	upgrade(c);
	ck_assert(node_has(b, write));
	sim_heal_and_finish();
}
END_TEST

START_TEST(test_members_new_node_joins_an_old_cluster)
{
	sim_init(1, 3);
	c->protocol_max = NEXT_VERSION;
	a->resume_us = b->resume_us = 2 * SECOND;
	sim_start();
	sim_run(5 * SECOND);
	ck_assert_str_eq(state_of(c, a), "online");
	assert_version(c, PEER_VERSION);
	sim_heal_and_finish();
}
END_TEST

/* ---- function libraries ---- */

static void assert_library(unsigned name, unsigned code)
{
	sim_run(3 * SECOND);
	EACH_NODE (n) {
		EACH_WORKER (w, n)
			ck_assert_uint_eq(worker_library(w, name), code);
	}
}

START_TEST(test_members_later_load_wins_and_removal_takes_what_it_saw)
{
	start(3, 3);
	for (unsigned name = 0; name < LIBRARY_NAMES; name++)
		workload_library(a, name, 1);
	assert_library(2, 1);
	isolate(c);
	workload_library(c, 0, 2);
	workload_library(c, 1, 2);
	sim_run(10 * MS);
	workload_library(a, 0, 3);
	workload_library(a, 1, 0);
	workload_library(a, 2, 0);
	sim_run(SECOND);
	EACH_NODE (n) {
		disk_checkpoint(n);
		disk_power_off(n, LOSE_NOTHING, 0);
	}
	faults_heal();
	assert_library(0, 3);
	assert_library(1, 2);
	assert_library(2, 0);

	ck_assert_ptr_nonnull(library_version_find(&b->worker->h.sh, "c", 1));
	EACH_NODE (n)
		n->skew_ms += DEFINITION_REMOVAL_KEPT_MS;
	sim_run(10 * SECOND);
	EACH_NODE (n)
		ck_assert_ptr_null(library_version_find(&n->worker->h.sh, "c", 1));
	assert_library(2, 0);
	sim_finish();
}
END_TEST

/* ---- joining ---- */

START_TEST(test_members_two_join_at_once_through_different_seeds)
{
	start(4, 2);
	d->listed = 2;
	(void)workload_increment(a, 0);
	c->resume_us = d->resume_us = 0;
	sim_run(SECOND);
	ck_assert_str_eq(state_of(c, d), "online");
	ck_assert(node_has(c, 0) && node_has(d, 0));
	sim_heal_and_finish();
}
END_TEST

START_TEST(test_members_one_of_two_with_the_same_id_gets_in)
{
	for (uint64_t gap_ms = 0; gap_ms <= 200; gap_ms += 200) {
		sim_init(1, 4);
		d->id = c->id;
		a->listed = b->listed = c->listed = 1;
		d->listed = 2;
		d->members.is_doomed = true; /* its writes are not expected anywhere */
		d->has_partial_list = true;
		c->resume_us = sim.now_us + SECOND;
		d->resume_us = c->resume_us + gap_ms * MS;
		sim_start();
		sim_run(10 * SECOND);
		unsigned winner = workload_increment(c, 0), loser = workload_increment(d, 1);
		sim_run(5 * SECOND);
		ck_assert(node_has(a, winner) && node_has(b, winner) && is_settling(a));
		ck_assert(!node_has(a, loser) && !node_has(b, loser));
		ck_assert(has_logged(b, "duplicate node-id 3") &&
			  has_logged(d, "duplicate node-id 3"));
		sim_finish();
	}
}
END_TEST

static void join_during_a_slow_save(void)
{
	start(2, 1);
	unsigned write = workload_increment(a, 0);
	a->members.slow_until_us = sim.now_us + SECOND;
	b->resume_us = 0;
	sim_run(900 * MS);
	sim_require(!node_has(b, write), "data left before the member was saved");
	sim_heal_and_finish();
}

START_TEST(test_members_new_node_gets_no_data_until_its_row_is_saved)
{
	join_during_a_slow_save();
}
END_TEST

START_TEST(test_members_join_names_the_cause_of_a_failure)
{
	sim_init(1, 3);
	a->listed = b->listed = c->listed = 0;
	b->cluster_name = "other";
	c->resume_us = NEVER;
	sim_start();
	sim_run(SECOND);
	assert_command(a, "join b:1", MESH_FAILED, "foreign cluster");
	assert_command(a, "join c:1", MESH_FAILED, "connection refused");
	sim_run(2 * SECOND);
	ck_assert(node_status(a)->members == 1 && is_settling(a));
	c->resume_us = 0;
	assert_command(a, "join c:1", MESH_DONE, "2 members");
	sim_finish();
}
END_TEST

/* The name leads to each node in turn, the asking node included. */
START_TEST(test_members_name_with_several_addresses_leads_to_all)
{
	sim_init(1, 4);
	EACH_NODE (n) {
		n->listed = 0;
		n->lists_all_by_name = n->has_partial_list = true;
	}
	sim_start();
	sim_run(20 * SECOND);
	EACH_NODE (n)
		ck_assert(node_status(n)->members == 4 && is_settling(n));
	sim_heal_and_finish();
}
END_TEST

/* ---- failures ---- */

static void silence_a_member(void)
{
	start(3, 3);
	isolate(c);
	sim_run(1500 * MS);
	ck_assert_str_eq(state_of(a, c), "online");
	sim_run(SECOND);
	ck_assert_str_eq(state_of(a, c), "down");
	ck_assert_str_eq(state_of(b, c), "down");
	node_kill_gossip(b, 0);
	sim_run(700 * SECOND);
	ck_assert_str_eq(state_of(b, c), "down");
	sim_require(!is_settling(a) && !is_settling(b), "watermarks passed a member that is down");
	sim_heal_and_finish();
}

START_TEST(test_members_silent_node_is_down_within_three_seconds_and_stays_a_member)
{
	silence_a_member();
}
END_TEST

START_TEST(test_members_broken_link_is_bridged)
{
	start(3, 3);
	network_cut(a, c);
	for (unsigned i = 0; i < 40; i++) {
		/* For the first second, c still expects the write from a itself. */
		unsigned write = workload_increment(a, i % sim.tags);
		sim_run((i == 0 ? 1200 : 250) * MS);
		ck_assert(node_has(c, write));
		ck_assert_str_ne(state_of(a, c), "down");
	}
	ck_assert_str_eq(state_of(a, c), "relayed");
	assert_command(a, "forget 3", MESH_FAILED, "node 3 is up");
	ck_assert(!is_settling(a) && !is_settling(b) && !is_settling(c));
	ck_assert_uint_le(node_wall_ms(b) - node_status(b)->received_ms, 400);
	sim_heal_and_finish();
}
END_TEST

/* ---- the cluster id ---- */

static uint64_t id_of(const struct node *n)
{
	return strtoull(node_status(n)->cluster_id, NULL, 16);
}

static void assert_one_cluster(void)
{
	EACH_NODE (n) {
		ck_assert_uint_eq(node_status(n)->members, sim.nodes);
		ck_assert(id_of(n) != 0 && id_of(n) == id_of(a));
	}
}

/* a with b, and c with d. A fifth node is not started yet. */
static void start_two_clusters(unsigned nodes)
{
	sim_init(1, nodes);
	EACH_NODE (n) {
		n->listed = n->index < 2 ? 1 : 4;
		n->has_partial_list = true;
		n->resume_us = n->index < 4 ? 0 : NEVER;
	}
	sim_start();
	sim_run(3 * SECOND);
	ck_assert(id_of(a) == id_of(b) && id_of(c) == id_of(d) && id_of(a) != id_of(c));
}

START_TEST(test_members_of_two_clusters_unite_only_on_request)
{
	start_two_clusters(4);
	unsigned write = workload_increment(a, 0);
	b->listed |= 4;
	node_kill_gossip(b, 0);
	node_kill_gossip(c, 0);
	sim_run(5 * SECOND);
	ck_assert(has_logged(b, "foreign cluster with id") && !node_has(c, write));
	EACH_NODE (n)
		ck_assert_uint_eq(node_status(n)->members, 2);
	b->merge_data = true;
	node_configure(b);
	sim_run(5 * SECOND);
	assert_one_cluster();
	ck_assert(node_has(d, write));
	sim_finish();
}
END_TEST

START_TEST(test_members_new_node_does_not_bridge_two_clusters)
{
	struct node *e = &sim.node[4];
	start_two_clusters(5);
	e->listed = 1 | 4;
	e->resume_us = sim.now_us;
	sim_run(5 * SECOND);
	ck_assert(id_of(a) != id_of(c) && (id_of(e) == id_of(a) || id_of(e) == id_of(c)));
	ck_assert_uint_eq(node_status(a)->members + node_status(c)->members, 5);
	sim_finish();
}
END_TEST

START_TEST(test_members_that_first_meet_in_two_groups_get_one_id)
{
	for (uint64_t seed = 1; seed <= 20; seed++) {
		sim_init(seed, 4);
		EACH_NODE (n) {
			n->lists_all_by_name = n->has_partial_list = seed > 1;
			n->listed = seed > 1 ? 0 : 15;
			network_cut(n, n->index < 2 ? c : a);
			network_cut(n, n->index < 2 ? d : b);
		}
		sim_start();
		sim_run(10 * SECOND);
		ck_assert(id_of(a) == 0 && id_of(c) == 0);
		faults_heal();
		sim_run(20 * SECOND);
		assert_one_cluster();
		sim_finish();
	}
}
END_TEST

START_TEST(test_members_forgotten_while_the_id_spreads_learns_of_it)
{
	for (uint64_t linked_us = 400 * MS; linked_us < 1500 * MS; linked_us += 25 * MS) {
		sim_init(1, 3);
		sim.latency_us = 40 * MS;
		c->phase_us = 20 * MS;
		sim_start();
		sim_run(linked_us);
		isolate(c);
		sim_run(6 * SECOND);
		if (node_status(a)->members == 3) {
			assert_command(a, "forget 3", MESH_DONE, "no longer a member");
			sim_run(3 * SECOND);
			faults_heal();
			sim_run(5 * SECOND);
			ck_assert(c->members.is_read_only);
		}
		sim_finish();
	}
}
END_TEST

START_TEST(test_members_get_one_id_while_gossip_restarts)
{
	for (uint64_t seed = 1; seed <= 20; seed++) {
		sim_init(seed, 4);
		sim_start();
		for (unsigned i = 0; i < 8; i++) {
			sim_run(below(400 * MS));
			node_kill_gossip(&sim.node[below(4)], 0);
		}
		sim_run(5 * SECOND);
		assert_one_cluster();
		sim_finish();
	}
}
END_TEST

/* ---- leaving ---- */

START_TEST(test_members_leave_waits_when_its_receivers_die)
{
	start(3, 3);
	a->fsync_us = b->fsync_us = sim.now_us + 60 * SECOND;
	unsigned write = workload_increment(c, 0);
	assert_command(c, "leave", MESH_PENDING, "0 of 2 peers have all writes on disk");
	ck_assert(c->members.is_read_only && node_has(a, write));
	disk_power_off(a, LOSE_DISK, 15 * SECOND);
	disk_power_off(b, LOSE_DISK, 1000 * SECOND);
	disk_checkpoint(c);
	disk_power_off(c, LOSE_NOTHING, 0);
	sim_run(SECOND);
	ck_assert(await_command(c, "leave", 1) == MESH_PENDING && c->members.is_read_only);
	assert_contains(sim.answer, "no active member is connected");
	a->fsync_us = NEVER;
	ck_assert(await_command(c, "leave", 1) == MESH_DONE && node_has(a, write));

	/* The member that was away learns of it. */
	faults_heal();
	sim_run(4 * SECOND);
	ck_assert(node_status(b)->members == 2 && node_has(b, write) && is_settling(b));
	sim_finish();
}
END_TEST

static void leave_to_a_full_node(void)
{
	start(2, 2);
	a->worker[0].pressure = REFUSAL_MEMORY;
	a->worker[0].pressure_until_us = NEVER;
	unsigned write = workload_increment(b, 0);
	assert_command(b, "leave", MESH_PENDING, "node 1 lacks writes in 1 partitions (");
	assert_contains(sim.answer, "out of memory");
	faults_heal();
	ck_assert(await_command(b, "leave", 1) == MESH_DONE && node_has(a, write));
	sim_finish();
}

START_TEST(test_members_leave_waits_for_a_receiver_that_cannot_merge)
{
	leave_to_a_full_node();
}
END_TEST

/* Some of these restarts make the node leave between its HELLO and the peer's WELCOME. */
START_TEST(test_members_leave_during_a_handshake_is_no_error)
{
	for (uint64_t away_us = 0; away_us < 3 * SECOND; away_us += 40 * MS) {
		start(3, 3);
		sim.latency_us = 100 * MS;
		node_kill_gossip(a, away_us);
		assert_command(c, "leave", MESH_DONE, "safe to stop");
		sim_run(4 * SECOND);
		ck_assert_uint_eq(node_status(a)->members, 2);
		EACH_NODE (n)
			ck_assert(!has_logged(n, "malformed"));
		sim_finish();
	}
}
END_TEST

START_TEST(test_members_last_two_cannot_both_leave)
{
	start(2, 2);
	unsigned write = workload_increment(b, 0);
	ck_assert(membership_command(a, "leave", 0) == MESH_PENDING);
	assert_command(b, "leave", MESH_PENDING, "leave --cancel");
	assert_command(a, "leave --cancel", MESH_DONE, "accepts writes");
	ck_assert(await_command(a, "leave", 1) == MESH_FAILED && !a->members.is_read_only);
	ck_assert(await_command(b, "leave", 1) == MESH_DONE && node_has(a, write));
	assert_command(b, "leave --cancel", MESH_FAILED, "removed from the cluster");
	assert_command(a, "leave", MESH_FAILED, "no active member");
	sim_finish();
}
END_TEST

START_TEST(test_members_leave_moves_partitions_first)
{
	sim_init(1, 3);
	sim.factor = 1;
	sim_start();
	sim_run(5 * SECOND);
	unsigned held = 0;
	for (unsigned tag = 0; tag < sim.tags; tag++) {
		if (moves_serves(c, sim.tag[tag].partition))
			held = workload_increment(c, tag) + 1;
	}
	ck_assert_uint_gt(held, 0);
	assert_command(c, "leave", MESH_DONE, "safe to stop");
	for (unsigned i = 0; i < held; i++)
		ck_assert(node_has(a, i) || node_has(b, i));
	moves.absent = 1u << c->index;
	moves_check_convergence();
	sim_finish();
}
END_TEST

START_TEST(test_members_last_active_node_takes_over_all_partitions)
{
	sim_init(1, 2);
	sim.factor = 1;
	sim_start();
	sim_run(5 * SECOND);
	assert_command(b, "leave", MESH_DONE, "safe to stop");
	for (unsigned p = 0; p < BH_PARTITIONS; p++)
		ck_assert(moves_serves(a, p));
	sim_finish();
}
END_TEST

/* ---- forgetting ---- */

START_TEST(test_members_forget_keeps_writes_that_reached_any_member)
{
	start(3, 3);
	network_cut(a, c);
	network_cut(a, b);
	unsigned reached = workload_increment(c, 0);
	sim_run(100 * MS);
	isolate(c);
	unsigned stranded = workload_increment(c, 0);
	sim_run(3 * SECOND);
	assert_command(a, "forget 3 --dry-run", MESH_DONE, "last heard 3 s ago");
	assert_contains(sim.answer, "1 other member is down too");
	c->members.is_doomed = true;
	assert_command(a, "forget 3", MESH_DONE, "no longer a member");
	a->blocked_until_us[b->index] = b->blocked_until_us[a->index] = 0;
	sim_run(6 * SECOND);
	ck_assert(node_has(a, reached) && is_settling(a) && is_settling(b));

	faults_heal();
	sim_run(3 * SECOND);
	ck_assert(c->members.is_read_only && node_has(c, stranded) && !node_has(b, stranded));
	ck_assert(has_logged(c, "rejoin only with an empty data directory"));
	sim_heal_and_finish();
}
END_TEST

/* The new node's only seed is the forgotten one, which reaches no member. */
START_TEST(test_members_new_node_takes_nothing_from_a_forgotten_one)
{
	for (unsigned reaches_members = 0; reaches_members < 2; reaches_members++) {
		start(4, 3);
		sim.has_diverged = !reaches_members;
		network_cut(a, c);
		network_cut(b, c);
		unsigned stranded = workload_increment(c, 0);
		sim_run(3 * SECOND);
		c->members.is_doomed = true;
		assert_command(a, "forget 3", MESH_DONE, "no longer a member");
		for (struct node *n = a; n <= b; n++)
			n->blocked_until_us[d->index] = d->blocked_until_us[n->index] =
				reaches_members ? sim.now_us + 700 * MS : NEVER;
		d->listed = 1u << c->index;
		d->members.is_doomed = !reaches_members;
		d->resume_us = 0;
		sim_run(6 * SECOND);
		ck_assert(node_has(d, stranded) == !reaches_members);
		if (reaches_members) {
			ck_assert_str_eq(state_of(a, d), "online");
		} else {
			b->members.is_doomed = a->members.is_doomed = true;
			faults_heal();
			sim_run(3 * SECOND);
		}
		ck_assert(has_logged(d, "copied data from node 3") == !reaches_members);
		ck_assert_uint_eq(node_status(d)->revived_id, reaches_members ? 0 : 3);
		sim_finish();
	}
}
END_TEST

/* The new node restarts, and so cannot tell any more where its data came from. The write is older
 * than the members' stable watermark, or younger. */
START_TEST(test_members_report_the_writes_of_a_forgotten_node)
{
	for (unsigned is_recent = 0; is_recent < 2; is_recent++) {
		start(4, 3);
		sim.has_diverged = true;
		for (struct node *n = a; n <= b; n++) {
			network_cut(n, c);
			network_cut(n, d);
		}
		unsigned stranded = workload_increment(c, 0);
		sim_run(3 * SECOND);
		c->members.is_doomed = d->members.is_doomed = true;
		assert_command(a, "forget 3", MESH_DONE, "no longer a member");
		d->listed = 1u << c->index;
		d->resume_us = 0;
		sim_run(6 * SECOND);
		if (is_recent)
			stranded = workload_increment(c, 0);
		sim_run(10 * MS);
		node_kill_gossip(c, 1000 * SECOND);
		node_kill_gossip(d, 0);
		for (struct node *n = a; n <= b; n++)
			n->blocked_until_us[d->index] = d->blocked_until_us[n->index] = 0;
		sim_run(5 * SECOND);
		for (struct node *n = a; n <= b; n++) {
			ck_assert(node_has(n, stranded) && node_status(n)->revived_id != 0);
			ck_assert(has_logged(n, "writes of node 3 have arrived"));
		}
		sim_finish();
	}
}
END_TEST

/* Node c joins long after its first write, and later loses its disk. Node d joins without b. */
START_TEST(test_members_report_nothing_of_ordinary_joins)
{
	start(4, 2);
	(void)workload_increment(a, 0);
	c->listed = 0;
	c->resume_us = 0;
	sim_run(SECOND);
	(void)workload_command(c, 0, "SET @early v", 0);
	sim_run(10 * SECOND);
	assert_command(c, "join a:1", MESH_DONE, "3 members");
	sim_run(5 * SECOND);
	node_kill_gossip(b, 10 * SECOND);
	d->resume_us = 0;
	sim_run(15 * SECOND);
	disk_power_off(c, LOSE_DISK, 0);
	sim_run(10 * SECOND);
	ck_assert_str_eq(workload_command(c, 0, "EXISTS @early", 0), ":1\r\n");
	EACH_NODE (n)
		ck_assert_uint_eq(node_status(n)->revived_id, 0);
	sim_finish();
}
END_TEST

/* Neither may talk the other out of serving. */
START_TEST(test_members_that_forgot_each_other_stay_apart)
{
	start(2, 2);
	network_cut(a, b);
	sim_run(6 * SECOND);
	assert_command(a, "forget 2", MESH_DONE, "no longer a member");
	assert_command(b, "forget 1", MESH_DONE, "no longer a member");
	faults_heal();
	sim_run(10 * SECOND);
	EACH_NODE (n)
		ck_assert(!n->members.is_read_only &&
			  has_logged(n, "was removed from the cluster"));
	sim_finish();
}
END_TEST

START_TEST(test_members_seed_of_a_removed_node_holds_nothing_up)
{
	start(3, 3);
	assert_command(a, "leave", MESH_DONE, "safe to stop");
	node_kill_gossip(a, 1000 * SECOND);
	node_kill_gossip(b, 0);
	c->listed = 3;
	disk_power_off(c, LOSE_DISK, 0);
	sim_run(5 * SECOND);
	ck_assert(is_settling(b) && is_settling(c) && node_status(c)->peer_count == 1);
	sim_finish();
}
END_TEST

#ifdef BH_FAULT
static const struct planted {
	const char *rule, *complaint;
	void (*scenario)(void);
} planted[] = {
	{ "members.saved", "before the member was saved", join_during_a_slow_save },
	{ "members.handover", "without handing over", leave_to_a_full_node },
	{ "members.down", "member that is down", silence_a_member },
	{ "members.down", "broken invariant: the membership hash", silence_a_member },
}, *bug;

static void run_with_bug(void)
{
	sim_plant_bug(bug->rule, bug->complaint);
	bug->scenario();
}

START_TEST(test_members_catch_planted_bugs)
{
	for (bug = planted; bug < planted + COUNT_OF(planted); bug++) {
		struct child child = { 0 };
		child_run(&child, run_with_bug);
		assert_contains(child.text, bug->complaint);
	}
}
END_TEST
#endif

int main(void)
{
	const struct test_entry tests[] = {
		TEST_SLOW(test_members_rows_have_a_total_order),
		TEST_SLOW(test_members_bad_text_is_refused),
		TEST_SLOW(test_members_new_version_begins_when_the_last_member_speaks_it),
		TEST_SLOW(test_members_new_version_begins_when_an_old_member_is_forgotten),
		TEST_SLOW(test_members_pending_entries_are_shared_after_resharding),
		TEST_SLOW(test_members_a_long_pending_list_is_shared_in_pieces),
		TEST_SLOW(test_members_outdated_node_is_refused_until_it_is_upgraded),
		TEST_SLOW(test_members_new_node_joins_an_old_cluster),
		TEST_SLOW(test_members_later_load_wins_and_removal_takes_what_it_saw),
		TEST_SLOW(test_members_two_join_at_once_through_different_seeds),
		TEST_SLOW(test_members_one_of_two_with_the_same_id_gets_in),
		TEST_SLOW(test_members_new_node_gets_no_data_until_its_row_is_saved),
		TEST_SLOW(test_members_join_names_the_cause_of_a_failure),
		TEST_SLOW(test_members_name_with_several_addresses_leads_to_all),
		TEST_SLOW(test_members_silent_node_is_down_within_three_seconds_and_stays_a_member),
		TEST_SLOW(test_members_broken_link_is_bridged),
		TEST_SLOW(test_members_of_two_clusters_unite_only_on_request),
		TEST_SLOW(test_members_new_node_does_not_bridge_two_clusters),
		TEST_SLOW(test_members_that_first_meet_in_two_groups_get_one_id),
		TEST_SLOW(test_members_forgotten_while_the_id_spreads_learns_of_it),
		TEST_SLOW(test_members_get_one_id_while_gossip_restarts),
		TEST_SLOW(test_members_leave_waits_when_its_receivers_die),
		TEST_SLOW(test_members_leave_waits_for_a_receiver_that_cannot_merge),
		TEST_SLOW(test_members_leave_during_a_handshake_is_no_error),
		TEST_SLOW(test_members_last_two_cannot_both_leave),
		TEST_SLOW(test_members_leave_moves_partitions_first),
		TEST_SLOW(test_members_last_active_node_takes_over_all_partitions),
		TEST_SLOW(test_members_forget_keeps_writes_that_reached_any_member),
		TEST_SLOW(test_members_new_node_takes_nothing_from_a_forgotten_one),
		TEST_SLOW(test_members_report_the_writes_of_a_forgotten_node),
		TEST_SLOW(test_members_report_nothing_of_ordinary_joins),
		TEST_SLOW(test_members_that_forgot_each_other_stay_apart),
		TEST_SLOW(test_members_seed_of_a_removed_node_holds_nothing_up),
#ifdef BH_FAULT
		TEST_SLOW(test_members_catch_planted_bugs),
#endif
	};
	return run_sim_tests("members", tests, COUNT_OF(tests));
}
