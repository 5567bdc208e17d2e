/* The scheduler: always runs the node that is due first. */
#include "sim.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "../unit/test_base.h"
#include "invariants.h"
#include "moves.h"
#include "primary.h"

struct sim sim;
static bool checks_invariants = true;

/* An exemption is for a rare combination of faults. One that applies often hides a bug. Each may
 * apply in that share of the runs, and in a few more, so that a short series passes. */
enum { EXEMPT_RUNS_SPARE = 3 };
static struct {
	const char *name;
	unsigned percent_max, runs;
} exemptions[EXEMPT__COUNT] = {
	[EXEMPT_SECOND_FIRST_ELECTION] = { "a first election in each half", 2, 0 },
};
static unsigned runs;

bool sim_exempt(enum exemption exemption)
{
	if (!sim.is_exempt[exemption])
		sim_trace("EXEMPT: %s", exemptions[exemption].name);
	sim.is_exempt[exemption] = true;
	return true;
}

static void count_exemptions(void)
{
	runs++;
	for (unsigned i = 0; i < EXEMPT__COUNT; i++) {
		exemptions[i].runs += sim.is_exempt[i];
		sim_require(exemptions[i].runs <=
				    EXEMPT_RUNS_SPARE + runs * exemptions[i].percent_max / 100,
			    "too many exemptions: %u of %u runs excuse %s", exemptions[i].runs,
			    runs, exemptions[i].name);
	}
}

void sim_report_exemptions(void)
{
	for (unsigned i = 0; i < EXEMPT__COUNT; i++)
		printf("%10u runs excuse %s\n", exemptions[i].runs, exemptions[i].name);
}

void sim_init(uint64_t seed, unsigned nodes)
{
	/* The undo check of every transaction would take two thirds of the time. */
	if (!test_is_long())
		(void)setenv("BULKHEAD_UNDO_CHECK_EVERY", "32", 0);
	memset(&sim, 0, sizeof(sim));
	memset(&moves, 0, sizeof(moves));
	memset(&primaries, 0, sizeof(primaries));
	sim.seed = seed;
	sim.now_us = SECOND;
	sim.is_verbose = getenv("VERBOSE_SIM") != NULL;
	sim.latency_us = 200;
	sim.pipe_bytes = 256 << 10;
	sim.consistency_wait_ms = 5000;
	sim.expire_hold_ms = 3000;
	sim.nodes = nodes;
	sim.tags = TAGS_MAX;
	rng_seed(&sim.rng, seed);
	for (unsigned i = 0; i < nodes; i++) {
		struct node *n = &sim.node[i];
		n->index = i;
		n->id = i + 1;
		n->shards = 1 + (i + 1) % 3;
		n->cluster_name = "sim";
		n->listed = nodes <= LISTED_MAX ? (1u << nodes) - 1 : 1;
		n->backlog_bytes = 1 << 20;
	}
}

void sim_start(void)
{
	workload_init();
	EACH_NODE (n)
		disk_format(n);
}

void sim_finish(void)
{
	count_exemptions();
	EACH_NODE (n) {
		node_kill_gossip(n, 0);
		EACH_WORKER (w, n) {
			worker_kill(w, 0);
			harness_verify(&w->h);
			sim.late_writes += w->h.sh.page->replica.late_writes;
		}
		disk_close(n);
		membership_erase(n);
		buf_free(&n->log);
	}
}

void sim_heal_and_finish(void)
{
	faults_heal();
	check_convergence();
	sim_finish();
}

void sim_run(uint64_t us)
{
	enum { SPINS_MAX = 100000 };
	uint64_t end_us = sim.now_us + us;
	EACH_NODE (n)
		n->due_us = sim.now_us; /* the caller may have changed anything */
	for (unsigned spins = 0;; spins++) {
		struct node *next = sim.node;
		EACH_NODE (n)
			next = n->due_us < next->due_us ? n : next;
		if (next->due_us > end_us)
			break;
		if (next->due_us > sim.now_us) {
			sim.now_us = next->due_us;
			spins = 0;
		}
		sim_require(spins < SPINS_MAX, "node %u never sleeps", next->id);
		node_run(next);
	}
	sim.now_us = end_us;
}

bool sim_run_until(bool (*condition)(void), uint64_t limit_us)
{
	for (uint64_t end_us = sim.now_us + limit_us; sim.now_us < end_us;) {
		sim_run(250 * MS);
		if (condition())
			return true;
	}
	return false;
}

void sim_plant_bug(const char *rule, const char *complaint)
{
	setenv("BULKHEAD_BREAK", rule, 1);
	checks_invariants = strstr(complaint, "broken invariant") != NULL;
}

void sim_check_invariants(const struct node *n)
{
	const char *rule = checks_invariants ? mesh_check(n->mesh) : NULL;
	sim_require(rule == NULL, "node %u has a broken invariant: %s", n->id, rule);
}

uint64_t sim_option(const char *variable, uint64_t otherwise)
{
	const char *given = getenv(variable);
	return given != NULL ? strtoull(given, NULL, 10) : otherwise;
}

void sim_trace(const char *fmt, ...)
{
	if (!sim.is_verbose)
		return;
	va_list args;
	va_start(args, fmt);
	fprintf(stderr, "%9.3f ", (double)sim.now_us / MS);
	vfprintf(stderr, fmt, args);
	fputc('\n', stderr);
	va_end(args);
}
