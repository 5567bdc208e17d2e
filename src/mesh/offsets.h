#ifndef BULKHEAD_MESH_OFFSETS_H
#define BULKHEAD_MESH_OFFSETS_H

#include "state/mesh.h"

/* The writes of this node that a peer has not acknowledged, and how long it has lacked them. */
struct lag {
	uint64_t bytes, ms;
};

/* `peer` is NULL for a node that has never connected. */
struct lag offsets_lag(const struct mesh *m, const struct peer *peer);
/* Returns true while the peer takes states from this node, or has partitions to catch up on. */
bool offsets_needs_state(const struct mesh *m, const struct peer_link *l);
/* Returns how long that has lasted. Such a peer lags even if this node has written nothing. */
uint64_t offsets_state_lag_ms(const struct mesh *m, const struct peer_link *l);

void offsets_tick(struct mesh *m);
void offsets_send(const struct mesh *m, struct peer_link *l);
void offsets_on_offset(struct mesh *m, struct peer_link *l, struct wire *in);

#endif
