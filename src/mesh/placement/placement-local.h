/* What the files of src/mesh/placement share. */
#ifndef BULKHEAD_MESH_PLACEMENT_PLACEMENT_LOCAL_H
#define BULKHEAD_MESH_PLACEMENT_PLACEMENT_LOCAL_H

#include "placement/placement.h"
#include "state/mesh.h"

/* ---- balance.c ---- */

/* Adds up, for each member, the weights of the partitions in which it ranks first. */
void placement_loads(const struct placement *pl, const uint64_t weight[BH_PARTITIONS],
		     uint64_t ret_load[ROUTE_NODES_MAX]);
/* Changes pins so that those sums are about equal. */
void placement_balance(struct placement *pl, const uint64_t weight[BH_PARTITIONS], unsigned factor);

/* ---- load.c ---- */

void load_on_rates(struct peer_link *l, struct wire *in);
/* Adopts the primaries' numbers of extra replicas. */
void load_tick(struct mesh *m);
/* Returns the partition's commands per second on all connected nodes. */
uint64_t load_rate(const struct mesh *m, unsigned p);

/* ---- ownership.c ---- */

void ownership_init(struct mesh *m, const struct mesh_config *config);
void ownership_configure(struct mesh *m, const struct mesh_options *options);
void ownership_open(struct mesh *m, struct peer_link *l);
void ownership_tick(struct mesh *m);
void ownership_on_announcement(struct mesh *m, struct peer_link *l, struct wire *in);
void ownership_on_hostname(struct peer_link *l, struct wire *in);
/* A worker has sent its first vectors on a new stream. */
void ownership_on_channel_ready(struct mesh *m, const struct worker_channel *channel);
void ownership_set(struct mesh *m, unsigned p, enum copy_state state);
/* Returns how many nodes should hold the partition. Needs a factor. */
unsigned ownership_copies(const struct mesh *m, unsigned p);
bool ownership_is_owner(const struct mesh *m, unsigned p);
/* Returns true if this node's copy was complete at some time. */
bool ownership_was_complete(const struct mesh *m, unsigned p);
/* Returns true if the peer has announced its partitions and still talks. */
bool ownership_is_up(const struct mesh *m, const struct peer_link *l);
/* Returns true if the peer wants the partition or, while it is away, owns it. */
bool ownership_is_for(const struct mesh *m, const struct peer *peer, unsigned p);
/* Returns true if both nodes hold a complete copy of the partition and keep it current. */
bool ownership_shares(const struct mesh *m, const struct peer_link *l, unsigned p);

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

#endif
