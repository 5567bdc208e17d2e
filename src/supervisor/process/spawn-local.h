/* What spawn.c shares with launch.c. */
#ifndef BULKHEAD_SUPERVISOR_PROCESS_SPAWN_LOCAL_H
#define BULKHEAD_SUPERVISOR_PROCESS_SPAWN_LOCAL_H

#include <sys/types.h>

/* What the OOM killer should prefer (PROTOCOLS 6): it counts the arenas, which every role maps,
 * against each process; killing a worker is a pause, killing a proxy loses connections. */
enum { OOM_SCORE_WORKER = 500, OOM_SCORE_PROXY = -300, OOM_SCORE_HELPER = 1000 };

/* In the child, between fork and exec. */
void reset_signals(void);
void set_oom_score(int score);

/* In the supervisor, after fork. */
int open_child(pid_t pid);

#endif
