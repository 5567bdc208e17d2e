/* The state of placement/: which partitions a node holds, and how they move. */
#ifndef BULKHEAD_MESH_STATE_PLACEMENT_H
#define BULKHEAD_MESH_STATE_PLACEMENT_H

#include "placement/placement.h"
#include "util/containers.h"

enum copy_state {
	COPY_NONE,
	COPY_INCOMING,  /* receives writes; its copy may be incomplete */
	COPY_RETURNING, /* receives writes; its copy is complete, but may be old */
	COPY_SERVING,   /* receives writes and takes clients' commands */
	COPY_RETIRING,  /* receives writes while the last commands drain */
	COPY_RELEASING, /* waits until the owners have its copy on disk */
	COPY_DROPPING,  /* waits for the worker */
};

struct ownership {
	unsigned factor;
	bool is_enabled; /* else it wants everything and announces nothing */
	struct placement placement;
	uint64_t placed_us; /* when the placement last changed */
	uint8_t state[BH_PARTITIONS];
	uint64_t since_us[BH_PARTITIONS];
	struct partset wants, serves;
	struct partset complete; /* has been served since its copy was made */
	struct partset frozen;   /* has a copy that receives no writes */
	struct mesh_endpoint endpoint;
	bool is_announced; /* nothing of PEER_OWNERSHIP has changed since */
};

/* What the peer has announced. */
struct link_ownership {
	bool has_arrived;
	struct partset wants, serves;
	struct mesh_endpoint endpoint;
	uint8_t extra[BH_PARTITIONS];
	struct partset reached; /* this node has caught up with the peer since it wanted them */
};

/* This node's request to drop its copy, or a peer's. */
struct release {
	uint64_t round; /* 0: none */
	struct stored_vector vector;
	uint64_t lsn; /* a peer's: the WAL has the vector up to here; 0: not applied yet */
};

struct link_release {
	struct partset asked, confirmed; /* in this node's current rounds */
	struct partset pending;          /* the peer's requests */
	struct release request[BH_PARTITIONS];
};

struct routing {
	struct mesh_routes routes;
	uint64_t version;
	bool is_current;
};

struct load {
	unsigned factor_max;
	uint64_t hot_rate;
	uint64_t sampled_us, commands[BH_PARTITIONS];
	uint32_t rate[BH_PARTITIONS]; /* commands per second on this node, smoothed */
	uint8_t extra[BH_PARTITIONS]; /* replicas beyond the factor */
	int8_t trend[BH_PARTITIONS];  /* samples in a row that call for more (> 0) or fewer */
};

#endif
