/* One sample of the search for metadata that is no longer needed. */
#ifndef BULKHEAD_CRDT_OBJECT_SWEEP_H
#define BULKHEAD_CRDT_OBJECT_SWEEP_H

#include <stdint.h>

struct sweep {
	uint64_t random; /* where to begin inside a large value */
	uint64_t seen, removed;
	uint64_t rewritten_bits;
};

#endif
