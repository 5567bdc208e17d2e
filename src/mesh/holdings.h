/* Which partitions a node holds, and how they move. Included by core.h.
 *
 *   holdings.c  the state of each partition on this node, and its announcement to peers
 *   release.c   the handshake that lets a node drop a copy
 *   routes.c    what clients are told
 *   load.c      load per partition, and extra replicas
 *   rebalance.c the operator's command
 */
#ifndef BULKHEAD_MESH_HOLDINGS_H
#define BULKHEAD_MESH_HOLDINGS_H

#include "containers.h"
#include "placement.h"

struct peer_link;
struct peer;
struct worker_channel;

enum copy_state {
	COPY_NONE,
	COPY_INCOMING,  /* receives writes; its copy may be incomplete */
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

/* ---- holdings.c ---- */
void ownership_init(struct mesh *m, const struct mesh_config *config);
void ownership_configure(struct mesh *m, const struct mesh_options *options);
void ownership_open(struct mesh *m, struct peer_link *l);
void ownership_tick(struct mesh *m);
void ownership_on_announcement(struct mesh *m, struct peer_link *l, struct wire *in);
/* A worker has sent its first vectors on a new stream. */
void ownership_on_channel_ready(struct mesh *m, const struct worker_channel *channel);
void ownership_set(struct mesh *m, unsigned p, enum copy_state state);
/* Returns how many nodes should hold the partition. Needs a factor. */
unsigned ownership_copies(const struct mesh *m, unsigned p);
bool ownership_is_owner(const struct mesh *m, unsigned p);
/* Returns true if the peer has announced its partitions and still talks. */
bool ownership_is_up(const struct mesh *m, const struct peer_link *l);
/* Returns true if the peer wants the partition or, while it is away, owns it. */
bool ownership_is_for(const struct mesh *m, const struct peer *peer, unsigned p);
/* Returns true if both nodes hold a complete copy of the partition and keep it current. */
bool ownership_shares(const struct mesh *m, const struct peer_link *l, unsigned p);
/* Returns false while a node with a replication factor has a partition left to hand over. */
bool ownership_is_empty(const struct mesh *m);

/* ---- release.c ---- */
/* Asks the owners, and drops the copy once all have confirmed. */
void release_step(struct mesh *m, unsigned p);
void release_cancel(struct mesh *m, unsigned p);
/* Confirms those of the peer's requests that are safe by now. */
void release_answer(struct mesh *m, struct peer_link *l);
void release_on_release(struct peer_link *l, struct wire *in);
void release_on_released(const struct mesh *m, struct peer_link *l, struct wire *in);
void release_on_dropped(struct mesh *m, struct worker_channel *channel, struct wire *in);

/* ---- routes.c ---- */
void routes_tick(struct mesh *m);
/* Returns the id of the partition's primary, or 0. */
unsigned routes_primary(const struct mesh *m, unsigned p);
void routes_status(const struct mesh *m, struct mesh_placement_status *ret);
/* Returns how many partitions the node owns that no node which is up serves. */
unsigned routes_held_only_by(const struct mesh *m, unsigned node_id);

/* ---- load.c ---- */
void load_on_rates(struct peer_link *l, struct wire *in);
/* Adopts the primaries' numbers of extra replicas. */
void load_tick(struct mesh *m);
/* Returns the partition's commands per second on all connected nodes. */
uint64_t load_rate(const struct mesh *m, unsigned p);

/* ---- rebalance.c ---- */
enum mesh_result rebalance_run(struct mesh *m, const struct mesh_command *c);

#endif
