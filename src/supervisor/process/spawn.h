/* Starting an auxiliary program. */
#ifndef BULKHEAD_SUPERVISOR_PROCESS_SPAWN_H
#define BULKHEAD_SUPERVISOR_PROCESS_SPAWN_H

#include <signal.h>

#include "process/programs.h"
#include "supervisor.h"

/* "bulkhead-worker" */
const char *spawn_program_name(enum role role);

/* Opens the node's programs. At start: fatal(EX_OSFILE) if the settings need a missing one. */
void spawn_locate(const struct supervisor *sup);

/* A program that is no role: it does one thing and ends. */
struct helper {
	char *const *argv;   /* its name first, NULL last */
	int program;         /* by spawn_pin(); 0: the node's program of that name */
	const char *path;    /* a file to execute instead, for a trial run; NULL: none */
	int in, out, hold;   /* copies of them are its descriptors 0, 1 and 3; 2 is the log */
	int nice;            /* more than the roles have */
	const char *dir;     /* its working directory, if that exists; NULL: the supervisor's */
	bool reads_settings; /* it inherits the variables that hold secret settings */
};

/* A descriptor of the program, which stays the same when the node adopts another one. At start:
 * fatal(EX_OSFILE) if it is not there. */
int spawn_pin(const struct supervisor *sup, const char *name);

/* Returns a socket from which a program can read one CONTROL_LISTENER for each descriptor, or a
 * negative errno. */
int spawn_queue_listeners(const int *fds, uint32_t count);

/* Starts it, for child_start(). Returns a pidfd, which is the caller's, or a negative errno. */
int spawn_helper(const struct helper *helper, pid_t *ret_pid);

/* Has the process of the pidfd ended? Then it is reaped, and *ret says how. */
bool spawn_has_ended(int pidfd, siginfo_t *ret);

#endif
