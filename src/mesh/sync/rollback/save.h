/* For rollback.c, while neither the file nor a worker owes an answer. */
#ifndef BULKHEAD_MESH_SYNC_ROLLBACK_SAVE_H
#define BULKHEAD_MESH_SYNC_ROLLBACK_SAVE_H

#include "state/causal.h"

/* Reads what an earlier mesh has saved. Returns true at the end; the cut is 0 if there is none. */
bool save_scan(struct rollback *r);
/* Starts the file with the cut that the shards hold. */
void save_begin(struct mesh *m, bool is_torn);
/* Returns true once the partitions are saved and durable. */
bool save_step(struct mesh *m, const struct partset *partitions);
/* Frees the worker's copy of the partition that was being saved, if any. */
void save_end_copy(struct mesh *m);

#endif
