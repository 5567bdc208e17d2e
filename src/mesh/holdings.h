/* Which partitions a node holds, and how they move. Included by core.h.
 *
 *   holdings.c  the state of each partition on this node, and its announcement to peers
 *   release.c   the handshake that lets a node drop a copy
 *   routes.c    what clients are told
 *   heat.c      load per partition, and extra replicas
 *   rebalance.c the operator's command
 */
#ifndef BULKHEAD_MESH_HOLDINGS_H
#define BULKHEAD_MESH_HOLDINGS_H

#include "containers.h"
#include "placement.h"

struct link;
struct peer;
struct port;

enum holding {
	HOLD_NONE,
	HOLD_INCOMING,  /* receives writes; its copy may be incomplete */
	HOLD_SERVING,   /* receives writes and takes clients' commands */
	HOLD_RETIRING,  /* receives writes while the last commands drain */
	HOLD_RELEASING, /* waits until the owners have its copy on disk */
	HOLD_DROPPING,  /* waits for the worker */
};

struct holdings {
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
	bool is_announced; /* nothing of PEER_HOLDINGS has changed since */
};

/* What the peer has announced. */
struct link_holdings {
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

struct heat {
	unsigned factor_max;
	uint64_t hot_rate;
	uint64_t sampled_us, commands[BH_PARTITIONS];
	uint32_t rate[BH_PARTITIONS]; /* commands per second on this node, smoothed */
	uint8_t extra[BH_PARTITIONS]; /* replicas beyond the factor */
	int8_t trend[BH_PARTITIONS];  /* samples in a row that call for more (> 0) or fewer */
};

/* ---- holdings.c ---- */
void holdings_init(struct mesh *m, const struct mesh_config *config);
void holdings_configure(struct mesh *m, const struct mesh_options *options);
void holdings_open(struct mesh *m, struct link *l);
void holdings_tick(struct mesh *m);
void holdings_on_holdings(struct mesh *m, struct link *l, struct wire *in);
/* A worker has sent its first vectors on a new stream. */
void holdings_on_port_ready(struct mesh *m, const struct port *port);
void holdings_set(struct mesh *m, unsigned p, enum holding state);
/* Returns how many nodes should hold the partition. Needs a factor. */
unsigned holdings_copies(const struct mesh *m, unsigned p);
bool holdings_owns(const struct mesh *m, unsigned p);
/* Returns true if the peer has announced its partitions and still talks. */
bool holdings_is_up(const struct mesh *m, const struct link *l);
/* Returns true if the peer wants the partition or, while it is away, owns it. */
bool holdings_is_for(const struct mesh *m, const struct peer *peer, unsigned p);
/* Returns true if both nodes hold a complete copy of the partition and keep it current. */
bool holdings_shares(const struct mesh *m, const struct link *l, unsigned p);
/* Returns false while a node with a replication factor has a partition left to hand over. */
bool holdings_is_empty(const struct mesh *m);

/* ---- release.c ---- */
/* Asks the owners, and drops the copy once all have confirmed. */
void release_step(struct mesh *m, unsigned p);
void release_cancel(struct mesh *m, unsigned p);
/* Confirms those of the peer's requests that are safe by now. */
void release_answer(struct mesh *m, struct link *l);
void release_on_release(struct link *l, struct wire *in);
void release_on_released(const struct mesh *m, struct link *l, struct wire *in);
void release_on_dropped(struct mesh *m, struct port *port, struct wire *in);

/* ---- routes.c ---- */
void routes_tick(struct mesh *m);
/* Returns the id of the partition's primary, or 0. */
unsigned routes_primary(const struct mesh *m, unsigned p);
void routes_status(const struct mesh *m, struct mesh_placement_status *ret);
/* Returns how many partitions the node owns that no node which is up serves. */
unsigned routes_held_only_by(const struct mesh *m, unsigned node_id);

/* ---- heat.c ---- */
void heat_on_load(struct link *l, struct wire *in);
/* Adopts the primaries' numbers of extra replicas. */
void heat_tick(struct mesh *m);
/* Returns the partition's commands per second on all connected nodes. */
uint64_t heat_rate(const struct mesh *m, unsigned p);

/* ---- rebalance.c ---- */
enum mesh_result rebalance_run(struct mesh *m, const struct mesh_command *c);

#endif
