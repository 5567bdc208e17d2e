#ifndef BULKHEAD_MESH_SYNC_PREFIX_PEER_CUTS_H
#define BULKHEAD_MESH_SYNC_PREFIX_PEER_CUTS_H

#include "state/mesh.h"

/* The peer has sent these writes. */
void peer_cut_add(struct peer_cut *cut, unsigned p, const struct span *span);
void peer_cuts_add_copy(struct mesh *m, struct peer_link *l, unsigned p, const struct vector *v);
/* Writes have arrived out of the order of cuts. */
void peer_cuts_note_repair(struct mesh *m);
void peer_cut_free(struct peer_cut *cut);
/* Returns false if the partition belongs to the cut of another node, which is its only source. */
bool peer_cuts_concern(const struct mesh *m, const struct peer_link *l, unsigned p);
/* Handle PEER_CUT_GET and PEER_CUT_VECTORS. */
void peer_cuts_on_request(const struct mesh *m, struct peer_cut *cut, struct wire *in);
void peer_cuts_on_answer(const struct mesh *m, struct peer_link *l, struct wire *in);
/* Adds the peer's cut to `held.safe` if all of it has arrived. */
void peer_cuts_reach(struct mesh *m, struct peer_link *l);
/* Empties `held.safe`, since writes of those cuts are gone. */
void peer_cuts_forget(struct mesh *m);
/* Returns true if each write that was fed in those partitions is applied or safe. */
bool peer_cuts_are_complete(const struct mesh *m, const struct partset *partitions);
/* Returns true if each is applied, safe, or in the cut of a peer that can send the rest. */
bool peer_cuts_can_complete(const struct mesh *m, const struct partset *partitions);
/* Asks and answers. */
void peer_cuts_step(struct mesh *m);

#endif
