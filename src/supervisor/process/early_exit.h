/* Finds out that a role has ended before the kernel has freed its page tables, which takes
 * longer the larger the shard is (ADR 41). Supervisor only; nothing blocks but early_exit_finish().
 */
#ifndef BULKHEAD_SUPERVISOR_PROCESS_EARLY_EXIT_H
#define BULKHEAD_SUPERVISOR_PROCESS_EARLY_EXIT_H

#include <ev.h>
#include <signal.h>

struct slot;
struct supervisor;

struct early_exit {
	ev_io pipe; /* fd -1: none */
	ev_timer poll;
	pid_t stuck_pid; /* a predecessor that early_exit_check_stuck() has found; 0: none */
	/* No thread of the process can run again. The slot must forget it; it is reaped later. */
	void (*on_ended)(struct slot *slot, const siginfo_t *info);
};

void early_exit_init(struct slot *slot, void (*on_ended)(struct slot *slot, const siginfo_t *info));

/* Sends the worker its exit pipe, before GO. On failure, its death is only noticed later. */
void early_exit_watch(struct slot *worker);

/* For a proxy, which closes its control socket just before a clean exit. */
void early_exit_watch_channel(struct slot *slot);

/* Reports the end of a process that only a stalled disk or its core dump keeps from exiting. Call
 * while it has no heartbeat, or a panic mark. */
void early_exit_check_stuck(struct slot *slot);

/* Reaps such a child of the supervisor that executed this one. */
void early_exit_adopt(struct supervisor *sup, pid_t pid);

/* Call when the slot forgets its process. */
void early_exit_forget(struct slot *slot);

/* Waits until the processes that were reported early are gone, for up to KILL_MS each. */
void early_exit_finish(void);

#endif
