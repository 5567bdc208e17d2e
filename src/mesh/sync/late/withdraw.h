#ifndef BULKHEAD_MESH_SYNC_LATE_WITHDRAW_H
#define BULKHEAD_MESH_SYNC_LATE_WITHDRAW_H

#include "state/mesh.h"

/* ---- the primary, in a case (case.c) ---- */

/* Rejects all of the partition's transactions; or all, if the list may lack some. */
void withdraw_request(struct mesh *m, unsigned p);
/* Does so, but saves nothing, where the peer only has writes that their origin has withdrawn. */
void withdraw_repeated(struct mesh *m);
/* For a peer that may have half of a transaction. Does so everywhere, unless its list can show all
 * transactions. */
void withdraw_parts(struct mesh *m);
/* Does so where the files lack a rejected write. Returns true if that is news. */
bool withdraw_unsaved(struct mesh *m);
/* Returns true while the partition's pause may be a short one. */
bool withdraw_is_patient(const struct mesh *m, unsigned p);
/* Withdraws each partition whose merge is refused for its size. Returns true if the peer is to be
 * told, once the rejected transactions are durable. */
bool withdraw_review(struct mesh *m);
void withdraw_tell(struct mesh *m);
/* Returns true if the peer has got unsent writes since it was told. */
bool withdraw_is_outdated(const struct mesh *m);
void withdraw_end_case(struct mesh *m);

/* ---- the late node ---- */

void withdraw_on_saved(struct mesh *m, struct peer_link *l, struct wire *in);
/* For each vector that a worker reports, before it is noted. */
void withdraw_note_vector(struct mesh *m, unsigned p, const struct vector *v);
/* Returns true once, after the last partition was replaced. The node must then reconnect. */
bool withdraw_has_ended(struct mesh *m);
void withdraw_close_link(struct peer_link *l);

#endif
