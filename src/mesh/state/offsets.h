/* The state of offsets.c. */
#ifndef BULKHEAD_MESH_STATE_OFFSETS_H
#define BULKHEAD_MESH_STATE_OFFSETS_H

#include "bulkhead/mesh/mesh.h"

struct offsets {
	struct mesh_offset own;
	uint64_t highest; /* of this node and its peers, so far */
	struct mesh_syncs syncs;
};

struct peer_offsets {
	uint64_t value;       /* as it last announced */
	uint64_t current_us;  /* when it last had all writes of this node; 0: never */
	uint64_t states_sent; /* as of the last tick */
};

struct link_offsets {
	uint64_t sent_hash; /* of the last PEER_OFFSET */
	enum { RESYNC_PARTIAL, RESYNC_FULL, RESYNC_DONE } resync;
	uint64_t state_us;       /* when the peer last needed a state */
	uint64_t needs_since_us; /* since when offsets_needs_state() holds; 0: it does not */
	uint16_t client_port;
	char client_host[MESH_HOST_SIZE];
};

#endif
