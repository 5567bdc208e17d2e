/* The server's part of `bulkheadctl cluster restore` (ipc/staged_restore.h). */
#ifndef BULKHEAD_JOBS_WAL_RESTORE_H
#define BULKHEAD_JOBS_WAL_RESTORE_H

#include "supervisor.h"

/* Installs a pending restore, if there is one, and drops the memory of the previous instance. Fatal
 * on failure. Once, at start, before any file of the data or the cluster is read. */
void restore_install(struct supervisor *sup);

/* Returns the directory with the files that this start has replaced, or NULL. */
const char *restore_kept_dir(void);

/* Returns true if this start has installed a restore without data. */
bool restore_was_empty(void);

/* Returns why the cluster cannot be restored while this node runs, or NULL. */
const char *restore_obstacle(const struct supervisor *sup);

#endif
