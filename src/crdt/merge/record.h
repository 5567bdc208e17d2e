/* Turning local writes into deltas, which consist of operations (object/op.h). */
#ifndef BULKHEAD_CRDT_MERGE_RECORD_H
#define BULKHEAD_CRDT_MERGE_RECORD_H

#include "object/object.h"

void record_attach(struct replica *r);
void record_detach(struct replica *r);
/* Shrinks the backlog some time after its large transactions have been sent. */
void record_maintain(struct replica *r);

/* Issues an empty delta with the span, which fits the vector. It precedes the deltas of the
 * open transaction. */
void record_span(struct replica *r, unsigned partition, const struct span *span);
/* The same to extend this node's span back to `first_ms`. */
void record_merge_epochs(struct replica *r, unsigned partition, uint64_t first_ms);
/* Before the partition's writes are dropped: later ones get a new span. If they extended the old
 * one, peers would take them to have seen and removed those. In the open transaction. */
void record_end_epoch(struct replica *r, unsigned partition);
/* Moves the backlog's end, so that replies wait for the next cut. In the open transaction. */
void record_mark(struct replica *r);

#endif
