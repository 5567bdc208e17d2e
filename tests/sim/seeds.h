/* Which seeds a random test of the simulator runs. */
#ifndef BULKHEAD_TESTS_SIM_SEEDS_H
#define BULKHEAD_TESTS_SIM_SEEDS_H

#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

#include "bulkhead/base/rand.h"
#include "../unit/test_base.h"
#include "sim.h"

/* A seed takes about that many times as long as in the default variant. */
#if defined(BH_UNDO_CHECK) || defined(__SANITIZE_ADDRESS__)
enum { SLOWDOWN = 10 };
#else
enum { SLOWDOWN = 1 };
#endif

struct seeds {
	uint64_t first, count;
};

static inline void seeds_print_current(int signal_number)
{
	/* NOLINTNEXTLINE(bugprone-signal-handler): the process is about to die */
	fprintf(stderr, "replay with SEED=%" PRIu64 " VERBOSE_SIM=1\n", sim.seed);
	signal(signal_number, SIG_DFL);
}

/*
 * The short run starts at 1. The long run starts at a random seed, and a slower variant
 * takes fewer. SEED and ROUNDS override both. From here on, a panic or crash prints its seed.
 */
static inline struct seeds seeds_begin(uint64_t short_count, uint64_t long_count)
{
	struct seeds seeds = { 1, short_count };

	if (test_is_long()) {
		uint32_t first;

		rand_bytes(&first, sizeof(first));
		seeds = (struct seeds){ first, long_count / SLOWDOWN };
	}
	seeds.first = sim_option("SEED", seeds.first);
	seeds.count = sim_option("ROUNDS", getenv("SEED") != NULL ? 1 : seeds.count);
	printf("%" PRIu64 " seeds from %" PRIu64 "\n", seeds.count, seeds.first);
	fflush(stdout);
	signal(SIGABRT, seeds_print_current);
	signal(SIGSEGV, seeds_print_current);
	return seeds;
}

#endif
