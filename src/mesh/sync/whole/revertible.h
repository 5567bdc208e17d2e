#ifndef BULKHEAD_MESH_SYNC_WHOLE_REVERTIBLE_H
#define BULKHEAD_MESH_SYNC_WHOLE_REVERTIBLE_H

#include "state/mesh.h"

/* Returns true if a rollback would undo these writes. */
bool base_lacks(const struct mesh *m, unsigned p, const struct span *s);
/* Returns true if this node has writes that it would undo, and that the history `v` lacks.
 * It rolls back first, and has then perhaps not diverged. */
bool undo_precedes_replacement(const struct mesh *m, unsigned p, const struct vector *v);

#endif
