/* Lays a transaction's documents over an index for one match (ADR 141). These run without the
 * mutex, and the job has the index for itself. */
#ifndef BULKHEAD_SEARCH_SEARCHD_OVERLAYS_H
#define BULKHEAD_SEARCH_SEARCHD_OVERLAYS_H

#include "bulkhead/search/changes/overlay.h"
#include "bulkhead/search/engine/engine.h"

/* Starts zeroed. */
struct applied_overlay {
	struct buf undo;
	uint64_t bytes, reserved_bytes;
};

/* Returns false, and changes nothing, if node-memory has no room for the documents. */
bool overlays_apply(struct applied_overlay *a, struct search_index *index, const struct overlay *o);
void overlays_revert(struct applied_overlay *a, struct search_index *index);

#endif
