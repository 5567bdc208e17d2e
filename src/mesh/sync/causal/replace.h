#ifndef BULKHEAD_MESH_SYNC_CAUSAL_REPLACE_H
#define BULKHEAD_MESH_SYNC_CAUSAL_REPLACE_H

#include "state/causal.h"

/* These four may be called in any mode. */

/* Returns true if the partition can take no delta before a state. */
bool replace_blocks(const struct mesh *m, unsigned p);
/* Returns true if that state is to be fetched now. */
bool replace_is_due(const struct mesh *m, unsigned p);
/* Returns true if the worker's vector may name uncommitted writes. */
bool replace_is_unfinished(const struct mesh *m, unsigned p);
/* The partition's copy is in the redo file. */
void replace_note_copy(struct mesh *m, unsigned p);

/* Between rounds: finds the partitions to replace, once the primary's base has arrived. */
void replace_plan(struct mesh *m);
/* Returns true if every copy that is needed has arrived. */
bool replace_is_fed(const struct mesh *m);
/* The pending items are dropped, and `fed` starts over. */
void replace_reset(struct mesh *m);
/* The shards may be back at their uncommitted writes, after a recovery from files or a
 * failed load. */
void replace_note_loss(struct mesh *m);

#endif
