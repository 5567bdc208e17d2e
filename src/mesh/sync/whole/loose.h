#ifndef BULKHEAD_MESH_SYNC_WHOLE_LOOSE_H
#define BULKHEAD_MESH_SYNC_WHOLE_LOOSE_H

#include "state/mesh.h"

/* After the member table has been opened. */
void loose_open(struct mesh *m);
/* Returns true if these partitions may get parts outside a round now. Otherwise their bases or the
 * member table are being saved, and the caller asks again in each step. */
bool loose_permits(struct mesh *m, const struct partset *partitions);
/* They have got such writes. */
void loose_note(struct mesh *m, const struct partset *partitions);
/* After parts_step(). */
void loose_step(struct mesh *m);

#endif
