/* Restarts that an operator asked for, step by step. */
#ifndef BULKHEAD_SUPERVISOR_PROCESS_RESTART_H
#define BULKHEAD_SUPERVISOR_PROCESS_RESTART_H

#include "process/programs.h"
#include "supervisor.h"

enum restart_step {
	RESTART_STOPPED, /* the process was reaped */
	RESTART_STARTED, /* the next generation was spawned */
	RESTART_READY,
	RESTART_TROUBLE, /* the slot is in BACKOFF or HELD */
};

struct admin_client;

/* One bulkheadctl's restart; it belongs to its connection and ends with it. */
struct restart_job {
	struct admin_client *client;
	struct slot *slots[SLOTS_MAX]; /* one after the other */
	uint32_t n, at;
	uint32_t shards; /* when the slots were chosen */
	bool is_now, is_rolling, has_dropped_clients;
	bool has_probed;          /* the trial run has succeeded */
	struct program_id probed; /* the installed program, before its trial run */
	uint64_t asked_ns;        /* 0: the present slot's program is still being checked */
};

/* Starts a job over `n` slots; is_now does not wait for the request at hand. The steps and the
 * exit code go to the client. */
void restart_begin(struct admin_client *client, struct slot *const *slots, uint32_t n, bool is_now);

/* The same for all slots. */
void restart_begin_rolling(struct admin_client *client);

/* Whatever waits for this slot hears of it. */
void restart_observe(struct slot *slot, enum restart_step step);

#endif
