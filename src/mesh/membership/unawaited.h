/* Notices data that the stable watermark did not wait for. */
#ifndef BULKHEAD_MESH_MEMBERSHIP_UNAWAITED_H
#define BULKHEAD_MESH_MEMBERSHIP_UNAWAITED_H

#include "bulkhead/crdt/delta.h"
#include "state/mesh.h"

/* Takes the members of the saved table as the awaited ones. */
void unawaited_init(struct mesh *m);
/* Records that the shard's stable watermark has advanced. */
void unawaited_note_stable(struct mesh *m, const struct worker_channel *channel);
/* Returns true if every shard's watermark has advanced with the present member table. */
bool unawaited_has_settled(const struct mesh *m);
/* Compares a vector of the worker with the partition's `applied`, which it is about to replace. */
void unawaited_note_vector(struct mesh *m, unsigned p, const struct vector *v);
/* Takes an epoch of this node that a peer has more of. */
void unawaited_note_lost_epoch(struct mesh *m, uint64_t epoch_start_ms);
/* Judges a node by the HELLO of its first link. */
enum acquaintance unawaited_judge(const struct mesh *m, const struct mesh_stream *s);
/* Reports the next unknown member that a watermark has passed. Returns its id, or 0. */
unsigned unawaited_report_member(struct mesh *m);

/* Return true if the partition must be saved before it takes that vector, delta, or any peer's. */
bool unawaited_blocks_vector(const struct mesh *m, unsigned p, const struct vector *v);
bool unawaited_blocks_delta(const struct mesh *m, const struct delta *delta);
bool unawaited_must_save(const struct mesh *m, unsigned p);
/* Records that the partition's keys are in durable files. */
void unawaited_note_saved(struct mesh *m, unsigned p);

#endif
