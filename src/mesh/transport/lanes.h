#ifndef BULKHEAD_MESH_TRANSPORT_LANES_H
#define BULKHEAD_MESH_TRANSPORT_LANES_H

#include "state/mesh.h"

void lanes_close(struct peer_link *l);
/* Passes the messages of link_out() to the connection, as far as flow control allows. */
void lanes_flush(struct peer_link *l);
/* Returns the buffer for a message that may overtake those of link_out(). Returns NULL if the
 * caller has to try again in a later step. */
struct buf *lanes_urgent_out(struct peer_link *l);
/* Keeps urgent messages from overtaking those that are in link_out() now. */
void lanes_put_barrier(struct peer_link *l);
/* Returns true if the fragment completes a message. The caller frees it. */
bool lanes_on_fragment(struct peer_link *l, struct wire *in, struct buf *ret_message);

#endif
