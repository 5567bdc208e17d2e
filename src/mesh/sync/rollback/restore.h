/* For rollback.c. */
#ifndef BULKHEAD_MESH_SYNC_ROLLBACK_RESTORE_H
#define BULKHEAD_MESH_SYNC_ROLLBACK_RESTORE_H

#include "state/causal.h"

/* Returns the partitions that are not as they were at the saved cut. */
struct partset restore_find_changed(const struct mesh *m);
/* Takes the fields of WORKER_COPY_STATUS that follow the attempt. */
void restore_on_status(struct mesh *m, struct wire *in);

/* These three are called between rounds, while neither the file nor a worker owes an answer. */

/* Stops taking the primary's writes. */
void restore_begin(struct mesh *m);
/* Sets `is_restored` when nothing is left to do. */
void restore_step(struct mesh *m);
/* Takes the primary's writes again. The file stays valid, however far the restore has got. */
void restore_end(struct mesh *m);

#endif
