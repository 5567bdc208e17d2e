#ifndef BULKHEAD_MESH_SYNC_WHOLE_PARTS_H
#define BULKHEAD_MESH_SYNC_WHOLE_PARTS_H

#include "state/mesh.h"

/* Returns true if this node keeps track of parts, and exchanges them with its peers. */
bool parts_apply(const struct mesh *m);
bool parts_are_torn(const struct mesh *m);
/* Returns true if the node is torn, and cannot roll back. */
bool parts_are_stuck(const struct mesh *m);
/* Returns the partitions whose workers may lack a part. */
struct partset parts_lacking(const struct mesh *m);

/* ---- this node's writes ---- */

void parts_note_delta(struct mesh *m, unsigned p, const struct span *span);
/* Any write that these partitions have may be a part. */
void parts_assume(struct mesh *m, unsigned first, unsigned end);
/* The primary's copy has replaced the partition. No peer may wait for the dropped writes, and the
 * node is torn until the `others` that have diverged are replaced too. */
void parts_note_replacement(struct mesh *m, unsigned p, const struct vector *dropped,
			    const struct vector *replacement, const struct partset *others);
/* The node has turned out to be whole. After a rollback, it also no longer knows its parts. */
void parts_forgive(struct mesh *m);
void parts_start_over(struct mesh *m);
/* `fed` of the partition may have shrunk. */
void parts_recheck(struct mesh *m, unsigned p);

/* ---- a peer's writes ---- */

void parts_on_part(struct peer_link *l, const struct delta *delta);
/* The peer's next writes do not end at a cut, or some are missing. */
void parts_note_disorder(struct peer_link *l);
bool parts_may_include(const struct peer_link *l, const struct delta *delta);
/* Returns true if `fed` has all parts of the cuts of which the peer has sent one. */
bool parts_have_arrived(const struct mesh *m, const struct peer_link *l);
/* Returns true if the peer has named all parts that it has sent; and if the workers also have those
 * of all other partitions than `p`. */
bool parts_are_named(const struct peer_link *l);
bool parts_are_confined(const struct mesh *m, const struct peer_link *l, unsigned p);
/* What happens to the deferred writes: those of one peer are whole; all go to the workers; all
 * are dropped. */
void parts_stage(struct mesh *m, struct peer_link *l);
void parts_commit(struct mesh *m);
void parts_abort(struct mesh *m);
/* Returns true if the shards have every staged part already. */
bool parts_are_merged(const struct mesh *m);

void parts_on_ask(const struct mesh *m, struct peer_link *l, struct wire *in);
void parts_on_answer(struct mesh *m, struct peer_link *l, struct wire *in);
/* `may_answer`: the workers have no write that is only staged. */
void parts_step(struct mesh *m, bool may_answer);
void parts_close_link(struct mesh *m, struct peer_link *l);
void parts_free(struct mesh *m);

#endif
