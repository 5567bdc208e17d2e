/* Keeps the workers of back-to-back cross-shard transactions on different CPUs (ADR 48). */
#ifndef BULKHEAD_WORKER_CROSSSHARD_CPU_SHARING_H
#define BULKHEAD_WORKER_CROSSSHARD_CPU_SHARING_H

#include <stdbool.h>
#include <stdint.h>

/* All zero at first. */
struct cpu_sharing {
	unsigned count;    /* consecutive calls on the coordinator's CPU */
	uint64_t since_ns; /* the first of them */
	uint64_t moved_ns, pause_ns;
};

/* Call as a participant after each transaction. True: it is worth changing the CPU. */
bool cpu_sharing_note(struct cpu_sharing *s, bool is_shared, uint64_t now_ns);

/* Moves this thread to another of its CPUs, if there is one. The set of its CPUs stays the same. */
void cpu_leave(int cpu);

#endif
