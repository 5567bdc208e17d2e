#ifndef BULKHEAD_MESH_CONSENSUS_VOTE_STATE_H
#define BULKHEAD_MESH_CONSENSUS_VOTE_STATE_H

#include "state/mesh.h"

/* The vote state that this node acts on. It may be ahead of consensus.saved. */
static inline const struct vote_state *vote_state_of(const struct mesh *m)
{
	return &m->members.table.vote_state;
}

void vote_state_open(struct mesh *m, const struct mesh_config *config);
/* Returns the vote state for a change, which the driver then saves. */
struct vote_state *vote_state_change(struct mesh *m);
/* Returns true if the term and the vote are on disk. */
bool vote_state_is_promised(const struct mesh *m);
/* Returns the recovery state that this node may announce. */
enum recovery_state vote_state_recovery(const struct mesh *m);
/* Takes the node's vote away until it has caught up, because a shard gives up its files. */
void vote_state_note_loss(struct mesh *m);
/* Notices what the driver has saved. */
void vote_state_note_saved(struct mesh *m);
/* Marks this node as recovering if it has lost state, and as recovered once it has caught up. */
void vote_state_review(struct mesh *m);

#endif
