#ifndef BULKHEAD_MESH_MEMBERSHIP_VERSION_H
#define BULKHEAD_MESH_MEMBERSHIP_VERSION_H

#include "state/mesh.h"

/* Returns true if the cluster uses that version, so that its features have begun. It then holds
 * for every link, and after a restart. A node that has never had a peer uses the oldest. */
static inline bool version_is_in_use(const struct mesh *m, unsigned version)
{
	return m->members.saved_protocol >= version;
}

/* Returns false, and ends the connection, if the two nodes have no version to share. */
bool version_check(struct mesh *m, struct mesh_stream *s);
/* A member says that the cluster uses that version. */
void version_adopt(struct mesh *m, unsigned version);
void version_tick(struct mesh *m);

#endif
