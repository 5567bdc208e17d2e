/* The keys of an index, for the coordinator of a transaction on all shards. */
#ifndef BULKHEAD_WORKER_REQUEST_INDEX_KEYS_H
#define BULKHEAD_WORKER_REQUEST_INDEX_KEYS_H

#include "bulkhead/store/catalog.h"

struct exec;
struct schema;

/* Returns a stamp above those of all keys. Storing it puts all later ones above it. */
uint64_t index_keys_next_stamp(const struct exec *x);
/* Deletes keys of the index, and returns true if none is left. Otherwise it has replied with an
 * error, or with the state for its next step (TRAIT_RUNS_IN_STEPS). The node must have all keys. */
bool index_keys_delete(struct exec *x, const struct catalog_entry *index, struct schema *schema);

#endif
