#ifndef BULKHEAD_CRDT_OBJECT_SCRATCH_H
#define BULKHEAD_CRDT_OBJECT_SCRATCH_H

#include "object/object.h"

/* Returns an empty buffer that lives until the object_type function returns, or until
 * replica_release() with a mark taken earlier. A loop takes its buffers first, or releases them. */
struct buf *replica_buffer(struct replica *r);
/* Returns three such buffers. */
struct part_dump part_dump_make(struct replica *r);
unsigned replica_mark(const struct replica *r);
void replica_release(struct replica *r, unsigned mark);

/* Returns how much a step of a long task should handle. */
uint64_t replica_piece_bytes(const struct replica *r);

#endif
