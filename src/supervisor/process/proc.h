/* What the kernel tells about a process. */
#ifndef BULKHEAD_SUPERVISOR_PROCESS_PROC_H
#define BULKHEAD_SUPERVISOR_PROCESS_PROC_H

#include <sys/types.h>

/* The state letter of /proc/PID/stat, as ps(1) shows it: R, S, D, T (stopped), t (traced) …; '?' if
 * it cannot be read. Reads a file of procfs, which does not block. */
char proc_state(pid_t pid);

#endif
