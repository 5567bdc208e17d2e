/* Notices data that the stable watermark did not wait for. */
#ifndef BULKHEAD_MESH_MEMBERSHIP_UNAWAITED_H
#define BULKHEAD_MESH_MEMBERSHIP_UNAWAITED_H

#include "state/mesh.h"

/* Takes the members of the saved table as the awaited ones. */
void unawaited_init(struct mesh *m);
/* Records that the shard's stable watermark has advanced. */
void unawaited_note_stable(struct mesh *m, const struct worker_channel *channel);
/* Returns true if every shard's watermark has advanced with the present member table. */
bool unawaited_has_settled(const struct mesh *m);
/* Compares a vector of the worker with the partition's `applied`, which it is about to replace. */
void unawaited_note_vector(struct mesh *m, unsigned p, const struct vector *v);
/* Returns true if the stream's node is not awaited, but its HELLO shows writes of a known node. */
bool unawaited_is_stranger(const struct mesh *m, const struct mesh_stream *s);
/* Reports the next stranger that a watermark has passed. Returns its id, or 0 if there is none. */
unsigned unawaited_report_stranger(struct mesh *m);
/* Returns true if the shard has writes that this node made before its data directory was new. */
bool unawaited_follows_lost_disk(const struct mesh *m, const struct worker_channel *channel);

#endif
