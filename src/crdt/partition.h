#ifndef BULKHEAD_CRDT_PARTITION_H
#define BULKHEAD_CRDT_PARTITION_H

#include "replica-local.h"

/* See WORKER_CLAIM and WORKER_DROP. The latter returns false if the copy stays. */
void replica_claim(struct replica *r, unsigned partition);
bool replica_drop(struct replica *r, unsigned partition, const struct vector *safe);
/* See WORKER_TERM. Returns why the partition could not change its form. */
enum refusal replica_mark_term(struct replica *r, unsigned partition, uint64_t term);

#endif
