/* What the mesh carries between supervisors without interpreting it: their definitions
 * (crdt/definition.h), and admin messages (ADR 122). For the driver of mesh/mesh.h. */
#ifndef BULKHEAD_MESH_MANAGEMENT_H
#define BULKHEAD_MESH_MANAGEMENT_H

#include "bulkhead/crdt/definition.h"

struct mesh;

enum { MESH_ADMIN_BYTES_MAX = 32 << 10 };

/* Before the first step. Without this call, the mesh ignores those definitions. */
void mesh_open_definitions(struct mesh *m, bool replicates_users);
/* Takes a batch that the supervisor holds. An empty one says that it has sent all of that kind. */
void mesh_put_definitions(struct mesh *m, struct slice batch);
/* The batches so far have all changes of users up to that users_changed_us. */
void mesh_note_users_sent(struct mesh *m, uint64_t changed_us);
/* Replaces *out with a batch that the supervisor lacks. Returns false if none is due. */
bool mesh_take_definitions(struct mesh *m, struct buf *out);

/* Sends a message to a member, directly or through one other. It may be lost. */
void mesh_send_admin(struct mesh *m, unsigned to, struct slice message);
/* Passes on the messages that have arrived. They are valid during the call. */
typedef void (*mesh_admin_fn)(void *arg, uint32_t from, struct slice message);
void mesh_deliver_admin(struct mesh *m, mesh_admin_fn deliver, void *arg);

#endif
