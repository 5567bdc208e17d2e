#ifndef BULKHEAD_MESH_CONSENSUS_BALLOT_H
#define BULKHEAD_MESH_CONSENSUS_BALLOT_H

#include "state/mesh.h"

/* The ballot that this node acts on. It may be ahead of consensus.saved. */
static inline const struct ballot *ballot_of(const struct mesh *m)
{
	return &m->members.table.ballot;
}

void ballot_open(struct mesh *m, const struct mesh_config *config);
/* Returns the ballot for a change, which the driver then saves. */
struct ballot *ballot_change(struct mesh *m);
/* Returns true if the epoch and the vote are on disk. */
bool ballot_is_promised(const struct mesh *m);
/* Returns what this node may claim to remember. */
enum recall ballot_recall(const struct mesh *m);
/* Notices what the driver has saved. */
void ballot_note_saved(struct mesh *m);
/* Finds out whether this node has forgotten something, or has made up for it. */
void ballot_review(struct mesh *m);

#endif
