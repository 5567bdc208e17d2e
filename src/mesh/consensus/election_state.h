#ifndef BULKHEAD_MESH_CONSENSUS_ELECTION_STATE_H
#define BULKHEAD_MESH_CONSENSUS_ELECTION_STATE_H

#include "state/mesh.h"

/* Returns the link to a node that has announced its election state and has lately shown that it
 * hears this one; else NULL. */
struct peer_link *election_state_link(const struct mesh *m, unsigned node_id);
/* Returns true if no lease keeps this node from voting. */
bool election_state_is_free(const struct mesh *m);
/* Returns by how much this node's stamps are ahead of its clock, if that was set back; else 0. Its
 * peers may refuse its writes for so long. */
uint64_t election_state_stamps_ahead_ms(const struct mesh *m);
/* Returns true if this node's data and health allow it to campaign. */
bool election_state_is_healthy(const struct mesh *m);
/* Returns true if, in addition, its stamps are not ahead of its clock. */
bool election_state_can_lead(const struct mesh *m);

void election_state_send(struct mesh *m, struct peer_link *l);
void election_state_on_message(struct mesh *m, struct peer_link *l, struct wire *in);
void election_state_on_base(struct mesh *m, struct peer_link *l, struct wire *in);

/* Returns true if this node could not confirm a write now, or has lagged for seconds. */
bool election_state_is_behind(const struct mesh *m);

#endif
