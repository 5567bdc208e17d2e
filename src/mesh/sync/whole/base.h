#ifndef BULKHEAD_MESH_SYNC_WHOLE_BASE_H
#define BULKHEAD_MESH_SYNC_WHOLE_BASE_H

#include "state/mesh.h"

/* The first four need a file that is idle. */

/* Reads on in the file of an earlier process. Returns true at its end. */
bool base_scan(struct undo *u);
/* Goes on saving the wanted partitions. */
void base_save(struct mesh *m);
/* Goes on restoring the saved ones. Returns true once none has a later write. */
bool base_restore(struct mesh *m);
/* Forgets all partitions, and empties the file durably. */
void base_clear(struct undo *u);

/* Returns true if the primary's copy has replaced the saved one, which had diverged. */
bool base_is_replaced(const struct mesh *m, unsigned p);
/* Ends the copy that is on its way to or from a worker, if any. */
void base_cancel(struct mesh *m);
void base_on_piece(struct mesh *m, const struct worker_channel *channel, struct slice piece);
void base_on_status(struct mesh *m, const struct worker_channel *channel, struct wire *in);

#endif
