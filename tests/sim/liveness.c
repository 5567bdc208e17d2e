/* Once the faults have stopped, a client that keeps trying gets a write through to every tag. */
#include <inttypes.h>
#include <stdio.h>

#include "invariants.h"
#include "primary.h"
#include "strong.h"

#define LIVENESS_LIMIT_US (60 * SECOND)
#define CLIENT_TIMEOUT_US (2 * SECOND)
#define POLL_US (20 * MS)

static bool try_write(struct node *n, unsigned tag)
{
	if (!workload_admits(n, tag) || (!sim.is_strong && n->catch_up == MESH_SYNCING))
		return false;
	const unsigned write = workload_increment(n, tag);
	const uint64_t end_us = sim.now_us + CLIENT_TIMEOUT_US;
	while (sim.is_strong && !strong_is_acknowledged(write)) {
		if (sim.now_us >= end_us)
			return false;
		sim_run(POLL_US);
	}
	return true;
}

static bool try_each_node(unsigned tag)
{
	EACH_NODE (n) {
		if (try_write(n, tag))
			return true;
	}
	return false;
}

void liveness_describe(void)
{
	EACH_NODE (n) {
		if (n->mesh == NULL)
			continue;
		const struct mesh_status *s = node_status(n);
		fprintf(stderr,
			"node %u: %s of %s, cut %" PRIu64 ".%" PRIu64 ", %s, %" PRIu64
			" of %" PRIu64 " KiB: %s\n",
			n->id, mesh_vote_name(s->consensus.vote), s->consensus.voters,
			s->consensus.cut.term, s->consensus.cut.index, mesh_gate_name(s->gate),
			node_data_bytes(n) >> 10, n->memory_bytes >> 10, s->primary.obstacle);
		mesh_describe(n->mesh);
	}
}

static void require_writes(const char *nodes)
{
	const uint64_t end_us = sim.now_us + LIVENESS_LIMIT_US;
	for (unsigned tag = 0; tag < sim.tags; tag++) {
		while (!try_each_node(tag)) {
			if (sim.now_us >= end_us)
				liveness_describe();
			sim_require(sim.now_us < end_us, "no write succeeds with %s up", nodes);
			sim_run(POLL_US);
		}
	}
}

void liveness_check(void)
{
	faults_heal();
	require_writes("all nodes");
}

void liveness_check_majority(struct node *first)
{
	faults_heal();
	for (unsigned i = 0; i < (sim.nodes - 1) / 2; i++) {
		struct node *n = &sim.node[(first->index + i) % sim.nodes];
		sim_trace("node %u stays down", n->id);
		disk_power_off(n, LOSE_TAIL, 2 * LIVENESS_LIMIT_US);
	}
	require_writes("a majority");
}
