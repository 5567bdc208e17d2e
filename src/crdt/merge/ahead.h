/* Prefetches the keys of deltas that are about to be merged. Worker only. */
#ifndef BULKHEAD_CRDT_MERGE_AHEAD_H
#define BULKHEAD_CRDT_MERGE_AHEAD_H

#include "object/object.h"

/* For one pass over a list of items. */
struct merge_ahead {
	bool has_types; /* each item follows a byte with its type; else all are deltas */
	size_t covered; /* items, from the next one on */
};

/* Call before each item, with the items that are left. Ignores malformed ones. */
void merge_look_ahead(struct merge_ahead *a, const struct replica *r, struct wire items);

#endif
