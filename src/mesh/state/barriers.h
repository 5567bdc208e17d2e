#ifndef BULKHEAD_MESH_STATE_BARRIERS_H
#define BULKHEAD_MESH_STATE_BARRIERS_H

#include "bulkhead/mesh/barrier.h"
#include "util/containers.h"

/* The time at which a barrier began is its number in messages. */
struct barrier {
	uint64_t wanted_us;
	uint64_t began_us, passed_us; /* equal while none runs */
	struct partset missing;
};

/* Of a peer: those of the partitions that it leads, or of all. */
enum goal_need { NEEDS_NO_GOAL, NEEDS_OWN_GOALS, NEEDS_ALL_GOALS };

struct link_read_barrier {
	enum goal_need need, asked;
	uint64_t ask_us; /* when the peer may be asked; UINT64_MAX until it has answered */
	struct partset has_goal;
	struct stored_vector goal[BH_PARTITIONS];
	uint64_t requested;      /* the peer's, to answer once the positions are scanned; 0: none */
	uint64_t relays_from_us; /* when it came, if it is for all partitions; otherwise 0 */
	uint64_t position[BH_SHARDS_MAX];
};

#endif
