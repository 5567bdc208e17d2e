/* Decides when a worker that waits for another changes its CPU or yields it (ADR 106). */
#ifndef BULKHEAD_WORKER_CROSSSHARD_CPU_SHARING_H
#define BULKHEAD_WORKER_CROSSSHARD_CPU_SHARING_H

#include <stdbool.h>
#include <stdint.h>

/* All zero at first. */
struct cpu_sharing {
	uint64_t since_ns;      /* the start of the current period */
	unsigned waits, shared; /* in that period: all, and those on another worker's CPU */
	uint64_t gap_before_ns; /* mean time between waits before the move on trial; 0: no trial */
	uint64_t transaction;   /* of the trial's last wait */
	unsigned shared_in_transaction;
	bool has_repeated; /* the move, in this trial */
	uint64_t pause_ns, moves_paused_until_ns, yields_paused_until_ns;
};

/* Call as a participant before each wait. True: it is worth changing the CPU. */
bool cpu_sharing_note(struct cpu_sharing *s, uint64_t transaction, bool is_shared, uint64_t now_ns);

/* False: other programs occupy the CPUs, so sleep instead of yielding. */
bool cpu_sharing_may_yield(const struct cpu_sharing *s, uint64_t now_ns);
void cpu_sharing_note_yield(struct cpu_sharing *s, uint64_t before_ns, uint64_t after_ns);

/* Moves this thread to another of its CPUs, if there is one. The set of its CPUs stays the same. */
void cpu_leave(int cpu);

#endif
