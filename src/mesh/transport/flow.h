#ifndef BULKHEAD_MESH_TRANSPORT_FLOW_H
#define BULKHEAD_MESH_TRANSPORT_FLOW_H

#include "state/mesh.h"

void flow_open(const struct mesh *m, struct peer_link *l);
void flow_on_received(const struct mesh *m, struct peer_link *l, struct wire *in);
/* Before the link's output of a step: confirms its input, and grants credit. */
void flow_confirm(const struct mesh *m, struct peer_link *l);
/* Returns true if only a confirmation shows that the peer reads, not a successful write. */
bool flow_awaits_confirmation(const struct peer_link *l);
/* Returns how many bytes of deltas or states the link takes now, at most WINDOW_BYTES. */
uint64_t flow_room(const struct peer_link *l);
/* Returns how many queued bytes may enter the stream now, at most WINDOW_BYTES. */
uint64_t flow_stream_room(const struct peer_link *l);
/* Returns true if the peer had credit for the message at the head of the link's input. */
bool flow_admits_input(const struct peer_link *l);
/* After a step, if deltas or states are still waiting for the link. */
void flow_note_backlog(const struct mesh *m, struct peer_link *l);
/* Returns true if the link has capacity to spare for messages that may be lost. */
bool flow_takes_hints(const struct mesh *m, const struct peer_link *l);
/* Says what keeps the link's writes waiting, if anything does. */
void flow_describe(const struct mesh *m, const struct peer_link *l, char ret[MESH_ERROR_SIZE]);

#endif
