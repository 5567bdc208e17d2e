#ifndef BULKHEAD_MESH_SYNC_MANAGEMENT_H
#define BULKHEAD_MESH_SYNC_MANAGEMENT_H

#include "state/mesh.h"

void management_on_admin(struct mesh *m, const struct peer_link *l, struct wire *in);
/* Returns true while the proxies are about to get changes of users that a peer has. */
bool management_awaits_users(const struct mesh *m);

#endif
