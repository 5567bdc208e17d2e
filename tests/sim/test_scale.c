/* Traffic and convergence by cluster size, as the table in PEER-PROTOCOL.md. Times are simulated,
 * and bytes are those of the peer protocol, without TLS and TCP.
 *
 *   NODES=n    only that size; by default 5 and 25, and in the long run 100 too
 *   FACTOR=n   the replication factor
 */
#include <inttypes.h>
#include <stdio.h>

#include "../unit/test_base.h"
#include "moves.h"

enum { WRITES_PER_SECOND = 100, LOAD_SECONDS = 2, LIMIT_S = 3600 };

static unsigned running;

/* Returns the milliseconds until the condition holds. */
static uint64_t time_until(bool (*condition)(void), uint64_t step_ms)
{
	uint64_t begun_us = sim.now_us;
	while (!condition()) {
		sim_require(sim.now_us - begun_us < 30 * SECOND, "no convergence");
		sim_run(step_ms * MS);
	}
	return (sim.now_us - begun_us) / MS;
}

static unsigned count_peers(const struct node *n, enum mesh_peer_state state)
{
	const struct mesh_status *status = node_status(n);
	unsigned count = 0;
	for (unsigned i = 0; i < status->peer_count; i++)
		count += status->peer[i].state == state;
	return count;
}

static bool are_all_online(void)
{
	for (struct node *n = sim.node; n < sim.node + running; n++) {
		if (n->mesh == NULL || count_peers(n, MESH_PEER_ONLINE) != running - 1)
			return false;
	}
	return true;
}

static bool is_last_down(void)
{
	for (unsigned i = 0; i < sim.nodes - 1; i++) {
		if (count_peers(&sim.node[i], MESH_PEER_DOWN) != 1)
			return false;
	}
	return true;
}

static bool takes(const struct node *n, unsigned tag)
{
	return sim.factor == 0 || moves_serves(n, sim.tag[tag].partition);
}

static bool has_last_write_arrived(void)
{
	EACH_NODE (n) {
		if (takes(n, sim.write[sim.writes - 1].tag) && !node_has(n, sim.writes - 1))
			return false;
	}
	return true;
}

static uint64_t bytes_sent(void)
{
	uint64_t sum = 0;
	EACH_NODE (n) {
		const struct mesh_status *status = node_status(n);
		for (unsigned i = 0; i < status->peer_count; i++)
			sum += status->peer[i].bytes_sent;
	}
	return sum;
}

/* Each node that may take the tag's writes has its turn. */
static void write_next(unsigned tag)
{
	struct node *n = &sim.node[sim.writes / sim.tags % sim.nodes];
	while (!takes(n, tag))
		n = &sim.node[(n->index + 1) % sim.nodes];
	(void)workload_increment(n, tag);
}

/* Returns the kB per second that a node sends. */
static double measure(unsigned writes_per_second)
{
	uint64_t before = bytes_sent();
	for (unsigned i = 0; i < LOAD_SECONDS * writes_per_second; i++) {
		write_next(i % sim.tags);
		sim_run(SECOND / writes_per_second);
	}
	sim_run(writes_per_second == 0 ? LOAD_SECONDS * SECOND : 0);
	return (double)(bytes_sent() - before) / 1000 / LOAD_SECONDS / sim.nodes;
}

static void run_size(unsigned nodes, unsigned factor)
{
	sim_init(1, nodes);
	sim.factor = factor;
	sim.tags = 4;
	EACH_NODE (n) {
		n->listed = 1;
		n->shards = 1;
		n->has_partial_list = true;
	}
	struct node *last = &sim.node[nodes - 1];
	last->resume_us = NEVER;
	sim_start();
	running = nodes - 1;
	uint64_t formed_ms = time_until(are_all_online, 50);
	last->resume_us = 0;
	running = nodes;
	uint64_t joined_ms = time_until(are_all_online, 10);
	sim_run((factor != 0 ? 6 : 1) * SECOND);
	double idle = measure(0);

	/* A delta carries a span for each node that has ever written to its partition. */
	while (sim.writes < nodes * sim.tags) {
		write_next(sim.writes % sim.tags);
		sim_run(MS);
	}
	sim_run(SECOND);
	double busy = measure(WRITES_PER_SECOND);
	write_next(0);
	uint64_t spread_ms = time_until(has_last_write_arrived, 1);
	EACH_NODE (n) {
		ck_assert_uint_le(node_wall_ms(n) - node_status(n)->stable_ms, 4000);
		last->blocked_until_us[n->index] = NEVER;
	}
	uint64_t detected_ms = time_until(is_last_down, 50);
	printf("| %u | %u | %.1f | %.1f | %" PRIu64 " | %" PRIu64 " | %" PRIu64 " | %" PRIu64
	       " |\n",
	       nodes, factor, idle, busy, formed_ms, joined_ms, spread_ms, detected_ms);
	fflush(stdout);
	ck_assert(idle < 15 && joined_ms <= 2000 && spread_ms <= 10 && detected_ms <= 3000);
	sim_finish();
}

START_TEST(test_scale)
{
	const char *nodes = getenv("NODES"), *factor = getenv("FACTOR");
	const unsigned long sizes[] = { nodes != NULL ? strtoul(nodes, NULL, 10) : 5, 25, 100 };
	unsigned count = nodes != NULL ? 1 : test_is_long() ? 3 : 2;
	ck_assert_msg(sizes[0] >= 3 && sizes[0] <= NODES_MAX, "NODES must be 3 to %d", NODES_MAX);
	printf("| nodes | factor | idle kB/s | busy kB/s | form ms | join ms | write ms | "
	       "down ms |\n");
	for (unsigned i = 0; i < count; i++)
		run_size((unsigned)sizes[i],
			 factor != NULL ? (unsigned)strtoul(factor, NULL, 10) : 0);
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = { { "test_scale", test_scale, LIMIT_S } };
	return RUN_TESTS("scale", tests);
}
