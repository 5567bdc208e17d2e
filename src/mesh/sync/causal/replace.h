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
/* A state is now pending. */
void replace_note_state(struct mesh *m, unsigned p);

/* Between rounds: finds the partitions to replace, once the primary's base has arrived. */
void replace_plan(struct mesh *m);
/* Makes a partition due, whose data is being dropped. No item may be pending. */
void replace_add(struct mesh *m, unsigned p);
/* Returns true if every state that is needed is at least pending. */
bool replace_is_fed(const struct mesh *m);
/* The pending states have gone to the workers, except those of the `spared` shards. */
void replace_note_sent(struct mesh *m, uint64_t spared);
void replace_begin_round(struct mesh *m);
void replace_end_round(struct mesh *m, bool has_reached_cut);
/* The pending items are dropped, and `fed` starts over. */
void replace_reset(struct mesh *m);
/* The shards may be back at their uncommitted writes, after a recovery from files or a rollback. */
void replace_note_loss(struct mesh *m);

#endif
