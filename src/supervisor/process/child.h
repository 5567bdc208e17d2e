/* Starts, watches and reaps the auxiliary programs: every child process that has no role slot. */
#ifndef BULKHEAD_SUPERVISOR_PROCESS_CHILD_H
#define BULKHEAD_SUPERVISOR_PROCESS_CHILD_H

#include <ev.h>
#include <signal.h>
#include <stdbool.h>
#include <stdint.h>

#include "bulkhead/base/list.h"

struct helper;
struct supervisor;

/* Which of a child's memory counts against node-memory. */
enum child_memory { CHILD_MEMORY_NONE, CHILD_MEMORY_PRIVATE, CHILD_MEMORY_ALL };

/* Holds one process at a time. The owner zeroes it and sets the first group of members. It must not
 * be moved or freed while a process runs or a retry is pending. */
struct child {
	void *owner; /* the argument of both callbacks */
	/* Runs in the event loop after the process has been reaped, and may restart or free the
	 * child. NULL: the owner calls child_wait(), and no event loop is needed. */
	void (*on_death)(void *owner, const siginfo_t *info);
	void (*on_retry)(void *owner); /* only for child_retry_later() */
	uint32_t timeout_ms;           /* from the start to SIGKILL; needs on_death; 0: none */
	enum child_memory memory;
	uint32_t failures; /* in a row; child_retry_later() counts them, the owner resets them */

	pid_t pid;          /* 0: none is running */
	bool has_timed_out; /* the last process was killed after timeout_ms */

	struct ev_loop *loop;
	struct list link;
	ev_io death;    /* on the pidfd */
	ev_timer timer; /* the timeout while a process runs, and the backoff otherwise */
};

/* Starts a process; none may be running. Returns 0 or a negative errno. */
int child_start(const struct supervisor *sup, struct child *child, const struct helper *helper);

/* Takes over an existing child process that has not been reaped. Returns false and sets errno if it
 * cannot be watched. */
bool child_adopt(const struct supervisor *sup, struct child *child, pid_t pid);

/* Counts a failure and calls on_retry() after the backoff of policy_backoff_ms(). */
void child_retry_later(struct supervisor *sup, struct child *child);

/* Sends a signal to the process, if one is running. */
void child_signal(const struct child *child, int signal);

/* Blocks until the running process has exited and reaps it, without calling on_death(). Returns
 * false if it still runs after `timeout_ms`; -1 waits without a limit. */
bool child_wait(struct child *child, int timeout_ms, siginfo_t *ret_info);

/* Kills and reaps the process, or cancels the pending retry. No callback follows. */
void child_stop(struct child *child);

/* Stops watching the process, if one is running. It is neither killed nor reaped. */
void child_forget(struct child *child);

/* Returns the running child after `previous`, or the first for NULL. Returns NULL at the end. */
const struct child *child_next(const struct child *previous);

#endif
