/* How bulkheadctl finds the server that conf/bulkhead.service.in runs. */
#ifndef BULKHEAD_IPC_SERVICE_H
#define BULKHEAD_IPC_SERVICE_H

#include "bulkhead/ipc/admin.h"

/* The unit's User=. */
#define SERVICE_USER "bulkhead"

/* The unit's StateDirectory= and WorkingDirectory=, and so its default data directory. */
#define SERVICE_STATE_DIR "/var/lib/bulkhead"

/* In the state directory while `dir` is elsewhere: a symbolic link to the data directory. */
#define SERVICE_DIR_LINK "bulkhead.dir"

#endif
