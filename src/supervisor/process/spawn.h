/* What the start of roles (launch.c) and of services (service.c) have in common. */
#ifndef BULKHEAD_SUPERVISOR_PROCESS_SPAWN_H
#define BULKHEAD_SUPERVISOR_PROCESS_SPAWN_H

#include <signal.h>

#include "bulkhead/supervisor/service.h"

#include "process/programs.h"
#include "supervisor.h"

/* "bulkhead-worker" */
const char *spawn_program_name(enum role role);

/* Opens the node's programs. At start: fatal(EX_OSFILE) if the settings need a missing one. */
void spawn_locate(const struct node *node);

/* Starts a process for service_spawn(). `pinned` is a descriptor of its program, or 0 for the
 * node's. Returns a pidfd or a negative errno. The pidfd and *ret_link (or -1) are the caller's. */
int spawn_service(const struct node *node, const struct service_row *row, int pinned,
		  const struct launch *launch, pid_t *ret_pid, int *ret_link);

/* Does with the timer what the policy has decided. */
void spawn_set_timer(struct ev_loop *loop, ev_timer *timer, const struct policy_step *step);

/* What the OOM killer should prefer (PROTOCOLS 6): it counts the arenas, which every role maps,
 * against each process; killing a worker is a pause, killing a proxy loses connections. */
enum { OOM_SCORE_WORKER = 500, OOM_SCORE_PROXY = -300, OOM_SCORE_HELPER = 1000 };

/* In the child, between fork and exec. */
void reset_signals(void);
void set_oom_score(int score);

/* In the supervisor, after fork. */
int open_child(pid_t pid);

/* Has the process of the pidfd ended? Then it is reaped, and *ret says how. */
bool spawn_has_ended(int pidfd, siginfo_t *ret);

#endif
