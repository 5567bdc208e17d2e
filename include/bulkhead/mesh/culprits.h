/* The driver's interface for requests that have crashed a worker (ipc/culprit.h). */
#ifndef BULKHEAD_MESH_CULPRITS_H
#define BULKHEAD_MESH_CULPRITS_H

#include <stddef.h>

#include "bulkhead/ipc/culprit.h"

struct mesh;

/* Replaces this node's list, of at most CULPRITS_MAX. Every peer gets it, now and on new links. */
void mesh_set_culprits(struct mesh *m, const struct culprit *list, size_t count);
/* Returns how many the peers have reported and the driver has not confirmed, oldest first in
 * *ret_list. Until then clients are held, for a limited time. */
size_t mesh_peer_culprits(const struct mesh *m, const struct culprit **ret_list);
/* Confirms that the proxies refuse the first `count` of those. */
void mesh_confirm_culprits(struct mesh *m, size_t count);

#endif
