#ifndef BULKHEAD_CRDT_MERGE_PRUNE_OPS_H
#define BULKHEAD_CRDT_MERGE_PRUNE_OPS_H

#include "bulkhead/store/compact.h"

/* The `prune` of replica.log. */
uint64_t prune_ops(struct tx_log *log, const struct tx_savepoint *since);

#endif
