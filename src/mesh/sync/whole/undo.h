#ifndef BULKHEAD_MESH_SYNC_WHOLE_UNDO_H
#define BULKHEAD_MESH_SYNC_WHOLE_UNDO_H

#include "state/mesh.h"

/* For a node that has all writes of the peers that it hears. Returns true once it is whole and its
 * file is closed. */
bool undo_permits_leading(struct mesh *m);

/* Returns false if the message of a worker is not for the file. */
bool undo_on_answer(struct mesh *m, const struct worker_channel *channel, enum worker_message type,
		    struct wire *in);
void undo_close_channel(struct mesh *m, const struct worker_channel *channel);
/* After group_step(). Returns true once, after a rollback. The node must then reconnect. */
bool undo_step(struct mesh *m, bool is_tick);
void undo_free(struct undo *u);

#endif
