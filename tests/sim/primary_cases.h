/* What the scripted cases of `writers = primary` share. */
#ifndef BULKHEAD_TESTS_SIM_PRIMARY_CASES_H
#define BULKHEAD_TESTS_SIM_PRIMARY_CASES_H

#include <inttypes.h>
#include <stdio.h>

#include "../unit/test_base.h"
#include "primary.h"

static struct node *const a = &sim.node[0], *const b = &sim.node[1], *const c = &sim.node[2];

static inline bool has_all_primaries(void)
{
	for (unsigned tag = 0; tag < sim.tags; tag++) {
		if (primary_of(tag) == NULL)
			return false;
	}
	return true;
}

static inline void start(unsigned nodes, bool is_cluster, unsigned factor)
{
	sim_init(1, nodes);
	sim.factor = factor;
	sim.tags = 4;
	sim.consistency_wait_ms = 5000;
	primary_enable(is_cluster);
	sim_start();
	sim_run(4 * SECOND);
	ck_assert(has_all_primaries());
}

/* Writes to tag 0 wherever that is accepted, every `step_us`. Returns the longest pause. */
static inline uint64_t write_for(uint64_t us, uint64_t step_us)
{
	uint64_t last_us = sim.now_us, longest_us = 0;
	for (uint64_t end_us = sim.now_us + us; sim.now_us < end_us; sim_run(step_us)) {
		struct node *n = primary_of(0);
		if (n != NULL && worker_is_running(node_worker(n, sim.tag[0].partition))) {
			(void)workload_increment(n, 0);
			last_us = sim.now_us;
		}
		if (sim.now_us - last_us > longest_us)
			longest_us = sim.now_us - last_us;
	}
	return longest_us;
}

static inline enum mesh_result finish_command(struct node *n, const char *line)
{
	enum mesh_result result = MESH_PENDING;
	for (uint64_t ms = 200; result == MESH_PENDING; ms += 200) {
		(void)write_for(200 * MS, 20 * MS);
		result = membership_command(n, line, ms);
	}
	return result;
}

static inline void make_primary(struct node *n)
{
	char line[32];
	snprintf(line, sizeof(line), "failover --to %u", n->id);
	if (membership_command(n, line, 0) == MESH_PENDING)
		ck_assert_int_eq(finish_command(n, line), MESH_DONE);
	ck_assert_ptr_eq(primary_of(0), n);
	primaries.handovers = 0;
}

static inline void start_with_a(unsigned nodes)
{
	start(nodes, false, 0);
	make_primary(a);
}

static inline void isolate(struct node *n)
{
	EACH_NODE (other) {
		if (other != n)
			network_cut(n, other);
	}
}

static inline void finish(uint64_t failovers)
{
	faults_heal();
	(void)write_for(3 * SECOND, 50 * MS);
	sim_require(has_all_primaries(), "no primary");
	sim_require(primaries.failovers == failovers, "%" PRIu64 " failovers", primaries.failovers);
	if (sim.factor == 0)
		check_convergence();
	sim_finish();
}

#endif
