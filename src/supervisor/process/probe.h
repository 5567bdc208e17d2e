/* Trial runs of a program, before a running process is stopped to make way for it. */
#ifndef BULKHEAD_SUPERVISOR_PROCESS_PROBE_H
#define BULKHEAD_SUPERVISOR_PROCESS_PROBE_H

#include "supervisor.h"

enum { PROBE_MS = 30000 }; /* for one trial run */

/* `error` names the program and the cause, or is NULL. `output` is what the program printed. Both
 * are valid only during the call. */
typedef void (*probe_fn)(struct supervisor *sup, uint64_t tag, const char *error,
			 const char *output);

/* Runs argv[0], a program name or a path, and expects exit status 0. `dir` is as in struct helper.
 * Does not block. Calls `done` once, from the event loop. */
void probe_run(struct supervisor *sup, char *const *argv, const char *dir, probe_fn done,
	       uint64_t tag);

/* The same for the installed program of a role, which must also fit this supervisor's ABI and
 * memory layout. */
void probe_role(struct supervisor *sup, enum role role, probe_fn done, uint64_t tag);

#endif
