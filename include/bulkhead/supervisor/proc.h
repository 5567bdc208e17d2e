/* What the kernel tells about a process. */
#ifndef BULKHEAD_SUPERVISOR_PROC_H
#define BULKHEAD_SUPERVISOR_PROC_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

/* The state letter of /proc/PID/stat, as ps(1) shows it: R, S, D, T (stopped), t (traced) …; '?' if
 * it cannot be read. Reads a file of procfs, which does not block. */
char proc_state(pid_t pid);
/* Returns true if a signal has stopped the child `pid`. Far cheaper than proc_state(), but does not
 * see a debugger. */
bool proc_is_stopped_by_signal(pid_t pid);

/* Returns true if every thread of `pid`, an unreaped child, is exiting and has left its address
 * space: then none runs program code or a system call again. *ret_status is as from waitpid(2).
 * False also if /proc does not tell. */
bool proc_has_exited(pid_t pid, int *ret_status);

/* Returns true if `pid`, an unreaped child, has exited except for threads in an uninterruptible
 * system call. Those never run program code again, but their calls may still take effect.
 * *ret_status is as above. */
bool proc_is_stuck_exiting(pid_t pid, int *ret_status);
/* The same for a killed child whose main thread is one of those. *ret_status says SIGKILL. */
bool proc_is_stuck_killed(pid_t pid, int *ret_status);

/* Returns true if `pid`, an unreaped child, has begun to dump core, and all its threads have taken
 * the fatal signal: then none runs program code or a system call again. */
bool proc_is_dumping_core(pid_t pid);

/* Lowers the CPU priority of all threads of `pid`, an unreaped child. Ignores errors. */
void proc_lower_priority(pid_t pid);

struct process_memory {
	uint64_t private_bytes, shared_bytes, table_bytes; /* resident; 0 if there is no process */
};

/* What /proc tells about a process; some 30 us. */
struct process_memory memory_of_process(pid_t pid);

#endif
