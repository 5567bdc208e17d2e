/* The state of the WAL, for the layers below logswitch.c, which alone changes it. */
#ifndef BULKHEAD_JOBS_WAL_LOGSWITCH_STATE_H
#define BULKHEAD_JOBS_WAL_LOGSWITCH_STATE_H

#include "supervisor.h"

/* Is a worker that starts now given a log? */
bool logswitch_is_on(const struct supervisor *sup);
/* Does the data come back from the files if the server starts anew, or, for a worker, its shard's
 * if that crashes? */
bool logswitch_has_all(const struct supervisor *sup);
bool logswitch_has_shard(const struct slot *worker);

/* Returns the name of the workers' WAL directory below sup->node.dir. Only for jobs of the queue
 * DISK_DATA, because other jobs there rename it. */
const char *logswitch_dir(void);
/* Only for logswitch.c. */
void logswitch_set_dir(const char *name);

#endif
