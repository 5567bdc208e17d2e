/* Stores the effects of a peer's copy (crdt/copy.h) in a partition's staged databases. */
#ifndef BULKHEAD_CRDT_MERGE_STAGED_H
#define BULKHEAD_CRDT_MERGE_STAGED_H

#include "replica-local.h"

/* Empties the staged counterpart of a database, or of EFFECT_ALL_DBS. In the open transaction. */
void staged_flush(struct shard *sh, unsigned partition, unsigned flushed);
/* Returns why the encoded effects cannot belong to a copy of the partition. Changes nothing. */
enum refusal staged_check(const struct replica *r, unsigned partition, struct slice effects);
/* Checks and applies them, in the open transaction. */
enum refusal staged_store(struct replica *r, unsigned partition, struct slice effects);

#endif
