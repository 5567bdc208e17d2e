/* The state of sync/accesses.c. */
#ifndef BULKHEAD_MESH_STATE_ACCESSES_H
#define BULKHEAD_MESH_STATE_ACCESSES_H

#include "bulkhead/crdt/accesses.h"
#include "bulkhead/mesh/partset.h"

struct accesses {
	bool is_wanted;       /* the policy is LRU or LFU */
	struct partset known; /* the workers know how these partitions' keys were used */
	struct partset due;   /* they do not, and have the keys; as of the last tick */
	/* The copy that is under way. */
	struct access_position position;
	unsigned source_id; /* the node that the position belongs to; 0: none */
	unsigned tried;     /* links, for this partition */
	uint64_t asked_us;  /* 0: no answer is outstanding */
};

#endif
