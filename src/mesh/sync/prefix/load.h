#ifndef BULKHEAD_MESH_SYNC_PREFIX_LOAD_H
#define BULKHEAD_MESH_SYNC_PREFIX_LOAD_H

#include "state/mesh.h"

/* Takes over a segment that is durable. */
void load_begin(struct mesh *m, struct segment *segment);
/* For each vector that a worker reports. Returns the one that the node goes by. */
const struct vector *load_filter_vector(struct loading *load, unsigned p, const struct vector *v);
/* Returns that vector for a partition in `changed`. */
const struct vector *load_vector(const struct loading *load, unsigned p);
/* Returns false if the refused write was not of the segment. */
bool load_note_refusal(struct loading *load, unsigned p, enum refusal refusal);
/* Strong mode, in LOAD_COMPLETE: all shards have logged the segment's cut. */
void load_note_logged(struct mesh *m);
void load_close_channel(struct loading *load);
void load_step(struct mesh *m);

#endif
