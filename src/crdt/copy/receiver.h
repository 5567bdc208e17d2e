#ifndef BULKHEAD_CRDT_COPY_RECEIVER_H
#define BULKHEAD_CRDT_COPY_RECEIVER_H

#include "bulkhead/crdt/copy.h"
#include "replica-local.h"

/* Answers WORKER_COPY_ASK, WORKER_COPY_PUT or WORKER_COPY_STEP. */
void receiver_serve(struct replica *r, enum worker_message type, struct wire *in,
		    enum refusal pressure, struct buf *out);
/* Like replica_merge_state(), but a state that names a copy adopts that, or merges that diff. */
enum refusal receiver_merge_state(struct replica *r, struct slice state);
/* Forgets a partition's copy. receiver_maintain() removes its data. */
void receiver_cancel(struct replica *r, unsigned partition);
/* Removes copies that are idle, or that a predecessor has left. */
void receiver_maintain(struct replica *r);

/* Returns why a state cannot be merged under that pressure, as far as is known without trying. */
enum refusal receiver_foresee(const struct replica *r, struct slice state, enum refusal pressure);

/* Returns true if a copy of the partition is staged, whole or in part. */
bool receiver_has_copy(const struct replica *r, unsigned partition, bool *ret_is_plain);
/* For WORKER_LOAD_DROP. */
enum refusal receiver_drop(struct replica *r, unsigned partition, const struct vector *goal,
			   const struct vector *replaced);
/* For WORKER_LOAD_PIECE. After a refusal the copy has to begin again. */
enum refusal receiver_load(struct replica *r, const struct piece *piece, enum refusal pressure);

#endif
