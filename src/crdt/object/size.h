/* Tells in bounded time whether data is too large to be handled element by element at once. */
#ifndef BULKHEAD_CRDT_OBJECT_SIZE_H
#define BULKHEAD_CRDT_OBJECT_SIZE_H

#include "replica-local.h"

/* Returns true if the partition is too large to be sent or merged as one state. */
bool size_needs_copy(const struct replica *r, unsigned partition);
/* Return true if a peer's removal of a database's part, or of a value, should not visit it. */
bool size_is_large_db(const struct replica *r, unsigned db, unsigned partition);
bool size_is_large_value(const struct replica *r, const struct entry *e);
/* Estimates the memory of a partition from the first few thousand keys of each table. */
uint64_t size_estimate(const struct replica *r, unsigned partition);
/* Returns the bytes of the largest value among those keys that cannot be merged in pieces. */
uint64_t size_largest_whole(const struct replica *r, unsigned partition);

#endif
