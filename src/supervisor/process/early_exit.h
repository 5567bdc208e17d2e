/* Finds out that a worker has ended before the kernel has freed its page tables, which takes
 * longer the larger the shard is (ADR 41). Supervisor only; nothing blocks but early_exit_finish().
 */
#ifndef BULKHEAD_SUPERVISOR_PROCESS_EARLY_EXIT_H
#define BULKHEAD_SUPERVISOR_PROCESS_EARLY_EXIT_H

#include <ev.h>
#include <signal.h>

struct slot;

struct early_exit {
	ev_io pipe; /* fd -1: none */
	ev_timer poll;
	/* No thread of the process can run again. The slot must forget it; it is reaped later. */
	void (*on_ended)(struct slot *slot, const siginfo_t *info);
};

void early_exit_init(struct slot *slot, void (*on_ended)(struct slot *slot, const siginfo_t *info));

/* Sends the worker its exit pipe, before GO. On failure, its death is only noticed later. */
void early_exit_watch(struct slot *worker);

/* Call when the slot forgets its process. */
void early_exit_forget(struct slot *slot);

/* Waits until the processes that were reported early are gone, for up to KILL_MS each. */
void early_exit_finish(void);

#endif
