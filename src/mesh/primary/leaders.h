#ifndef BULKHEAD_MESH_PRIMARY_LEADERS_H
#define BULKHEAD_MESH_PRIMARY_LEADERS_H

#include "state/mesh.h"

static inline const struct leadership_record *leader_of(const struct mesh *m, unsigned p)
{
	return &m->members.table.primary[p];
}

/* The record in the routes and the status. A successor that has not received its record would
 * refuse clients or send them back, so until then they wait on its predecessor. */
static inline const struct leadership_record *leader_for_clients(const struct mesh *m, unsigned p)
{
	return partset_has(&m->primary.unconfirmed, p) ? &m->primary.shown[p] : leader_of(m, p);
}

/* Takes the next term of a partition for this node or a connected one. */
void leaders_appoint(struct mesh *m, unsigned p, unsigned node_id, enum primary_reason reason);
/* Replaces a record. This node stops leading the partition, even if the record names it. */
void leaders_store(struct mesh *m, unsigned p, const struct leadership_record *record);
/* Returns true if a peer could still lead under an earlier record, with this node's agreement. */
bool leaders_have_open_agreement(const struct mesh *m, unsigned p);
/* Takes partitions from the workers. They are `unfenced` until the workers have noticed. */
void leaders_revoke(struct mesh *m, const struct partset *partitions);
/* Ends `unfenced` where the workers have answered. */
void leaders_confirm_fence(struct mesh *m);
/* Ends `unconfirmed` where the successor has announced the record, or waiting is of no use. */
void leaders_confirm_successors(struct mesh *m);
/* Returns true while this node is the predecessor in an unconfirmed partition. */
bool leaders_await_successor(const struct mesh *m);
struct primary_share leaders_share(const struct mesh *m, unsigned node_id);
/* Returns a peer that is named as a partition's primary and does not take its writes, or NULL. */
const struct peer_link *leaders_idle_primary(const struct mesh *m);

#endif
