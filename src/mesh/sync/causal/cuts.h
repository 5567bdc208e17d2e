/* Functions named causal_* may be called in either mode, and do nothing in eventual mode. */
#ifndef BULKHEAD_MESH_SYNC_CAUSAL_CUTS_H
#define BULKHEAD_MESH_SYNC_CAUSAL_CUTS_H

#include "state/causal.h"

void causal_open_link(struct mesh *m, struct peer_link *l);
void causal_close_link(struct mesh *m, struct peer_link *l);
void causal_on_cut(const struct mesh *m, struct peer_link *l, struct wire *in);
void causal_on_ask(struct peer_link *l, struct wire *in);
/* Returns true if it has taken the message in place of the worker. */
bool causal_on_publish(struct peer_link *l, struct slice message);
/* Returns true if a message of the peer waits for a cut. */
bool causal_queues_messages(const struct peer_link *l);
/* Returns false if repair must not use the peer now. */
bool causal_is_source(const struct mesh *m, const struct peer_link *l);
/* Looks for cuts that have been reached, and sends the asks that are due. */
void cuts_step(struct mesh *m, struct peer_link *l);
/* Returns true if the peer needs a new cut. */
bool cuts_are_due(const struct mesh *m, const struct peer_link *l);
/* After a round. */
void cuts_send(struct mesh *m, struct peer_link *l, bool is_inconsistent);
void cuts_reset(struct peer_link *l);

#endif
