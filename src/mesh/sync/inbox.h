#ifndef BULKHEAD_MESH_SYNC_INBOX_H
#define BULKHEAD_MESH_SYNC_INBOX_H

#include "state/mesh.h"

void inbox_on_batch(struct mesh *m, struct peer_link *l, struct wire *in);
void inbox_step(struct mesh *m);
/* Before the link is destroyed. */
void inbox_close(struct mesh *m, struct peer_link *l);
void inbox_discard(struct peer_link *l, unsigned p);
/* Returns true if a held delta waits only for the worker. */
bool inbox_is_flowing(const struct mesh *m, unsigned p);
/* Returns true if stubs may still follow the pieces that the workers have. */
bool inbox_expects_stubs(const struct mesh *m);

#endif
