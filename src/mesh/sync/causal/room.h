#ifndef BULKHEAD_MESH_SYNC_CAUSAL_ROOM_H
#define BULKHEAD_MESH_SYNC_CAUSAL_ROOM_H

#include "state/causal.h"

/* These two may be called in any mode, and return false outside strong mode. */

/* The worker lacks memory for the partition's new data. Returns true if its old data will be
 * dropped, after which repair starts again. */
bool room_request(struct mesh *m, unsigned p);
/* Returns true until that has been ordered. */
bool room_is_awaited(const struct mesh *m, unsigned p);

/* Between rounds: has the workers discard the copies that can no longer be adopted. */
void room_step(struct mesh *m);
/* Drops the partitions that were requested. The gate is closed, and no item is pending. */
void room_make(struct mesh *m);
/* Has the worker drop one partition. The gate is closed. */
void room_vacate(struct mesh *m, unsigned p);

#endif
