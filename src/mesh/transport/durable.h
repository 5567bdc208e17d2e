#ifndef BULKHEAD_MESH_TRANSPORT_DURABLE_H
#define BULKHEAD_MESH_TRANSPORT_DURABLE_H

#include "state/mesh.h"

/* Asks the peer to confirm when all that it has reported or acknowledged so far is durable. Returns
 * the number of the request. */
uint64_t durable_ask(struct peer_link *l);
/* An answer also stands for all earlier requests. */
static inline bool durable_is_confirmed(const struct peer_link *l, uint64_t request)
{
	return l->durable.confirmed >= request;
}

void durable_on_ask(const struct mesh *m, struct peer_link *l, struct wire *in);
void durable_on_answer(struct peer_link *l, struct wire *in);
/* Answers the peer's request once it can, and reports the syncs that the peer has asked for. */
void durable_step(struct mesh *m, struct peer_link *l);

#endif
