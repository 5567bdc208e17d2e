/* The state of membership/forms.c: whether partitions are plain or mergeable (crdt/term.h). */
#ifndef BULKHEAD_MESH_STATE_FORMS_H
#define BULKHEAD_MESH_STATE_FORMS_H

#include "bulkhead/mesh/protocol.h"

struct forms {
	uint64_t merge_us; /* when another cluster last asked to merge with this one; 0: never */
	uint64_t retry_us; /* no partition changes its form before this, since one has failed to */
};

struct link_forms {
	enum peer_wish theirs, sent;
};

#endif
