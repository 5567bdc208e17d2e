/* Helper threads of sandboxed processes. They are started before the sandbox and never end. */
#ifndef BULKHEAD_BASE_THREAD_H
#define BULKHEAD_BASE_THREAD_H

/* Starts `run`, which calls thread_ready() once it needs no system call that the sandbox forbids,
 * and waits for that. The thread gets no signal but its own faults. `name` is shown by top(1), up
 * to 15 bytes. Only for the main thread; fatal on failure. */
void thread_start(const char *name, void *(*run)(void *), void *arg);

void thread_ready(void);

/* Returns SCHED_BATCH, or SCHED_IDLE if the caller has that: its priority must not rise. */
int thread_batch_policy(void);

/* Lets event loops that wake up preempt the calling thread, which preempts nobody itself. It keeps
 * its full share of a saturated CPU. Best effort; before the sandbox. */
void thread_run_in_background(void);

#endif
