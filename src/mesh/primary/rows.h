#ifndef BULKHEAD_MESH_PRIMARY_ROWS_H
#define BULKHEAD_MESH_PRIMARY_ROWS_H

#include "state/mesh.h"

static inline const struct primary_row *row_of(const struct mesh *m, unsigned p)
{
	return &m->members.table.primary[p];
}

/* The row in the routes and the status. A successor that has not received its row would refuse
 * clients or send them back, so until then they wait on its predecessor. */
static inline const struct primary_row *row_for_clients(const struct mesh *m, unsigned p)
{
	return partset_has(&m->primary.unconfirmed, p) ? &m->primary.shown[p] : row_of(m, p);
}

/* Takes the next epoch of a partition for this node or a connected one. */
void rows_appoint(struct mesh *m, unsigned p, unsigned node_id, enum primary_reason reason);
/* Replaces a row. This node stops leading the partition, even if the row names it. */
void rows_store(struct mesh *m, unsigned p, const struct primary_row *row);
/* Returns true if a peer could still lead under an earlier row, with this node's agreement. */
bool rows_has_open_agreement(const struct mesh *m, unsigned p);
/* Takes partitions from the workers. They are `unfenced` until the workers have noticed. */
void rows_revoke(struct mesh *m, const struct partset *partitions);
/* Ends `unfenced` where the workers have answered. */
void rows_confirm_fence(struct mesh *m);
/* Ends `unconfirmed` where the successor has announced the row, or waiting is of no use. */
void rows_confirm_successors(struct mesh *m);
/* Returns true while this node is the predecessor in an unconfirmed partition. */
bool rows_await_successor(const struct mesh *m);
struct primary_share rows_share(const struct mesh *m, unsigned node_id);

#endif
