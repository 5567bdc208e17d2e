/* Suspends SCHED_BATCH while other programs keep the worker from its CPU (ADR 107). */
#ifndef BULKHEAD_WORKER_SCHEDULING_H
#define BULKHEAD_WORKER_SCHEDULING_H

#include <stdbool.h>
#include <stdint.h>

/* The totals of /proc/PID/schedstat. */
struct schedstat {
	uint64_t running_ns, waiting_ns, slices;
};

/* All zero at first. */
struct batch_policy {
	struct schedstat before;
	uint64_t pause_ms, paused_until_ms;
	bool is_paused;
};

/* Returns true if the worker is to run with SCHED_BATCH until the next call. */
bool batch_policy_decide(struct batch_policy *b, const struct schedstat *totals, uint64_t now_ms);

/* Call before entering the sandbox. */
void scheduling_prepare(void);
void scheduling_tick(void);
/* For a worker that sleeps outside its event loop, where no ticks arrive. */
void scheduling_tick_if_overdue(void);

#endif
