/* The interface of src/crdt/copy, with a section for each file. */
#ifndef BULKHEAD_CRDT_COPY_COPY_H
#define BULKHEAD_CRDT_COPY_COPY_H

#include "bulkhead/crdt/copy.h"
#include "replica-local.h"

/* ---- rebase.c ---- */

/* Adds the writes that only this node has to the staged copy of a partition. */

struct rebase {
	unsigned partition;
	struct vector base; /* the writes that all staged keys have */
	struct vector
		reached;   /* those that the keys behind the walk have; without a walk, `base` */
	uint64_t position; /* in the backlog */
	unsigned depth;    /* how often the replay has begun again further back */
	bool is_walking;
	unsigned db;
	uint64_t cursor; /* a dict_position() */
	/* The large values behind the walk that it has yet to merge: type u8 and name, each. */
	struct buf large;
	struct merge_cursor piece; /* in the first */
};

void rebase_init(struct replica *r, struct rebase *b, unsigned partition,
		 const struct vector *theirs);
void rebase_fini(struct rebase *b);
/* Returns true if the copy has all that the partition has now. */
bool rebase_is_done(const struct replica *r, const struct rebase *b);
/* One bounded step. After a refusal the copy must be discarded. */
enum refusal rebase_step(struct replica *r, struct rebase *b);
/* Adds the writes since rebase_is_done() last held. REFUSAL_GAP: the backlog lacks some. */
enum refusal rebase_finish(struct replica *r, struct rebase *b);

/* ---- receiver.c ---- */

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

/* ---- source.c ---- */

/* Answers WORKER_COPY_GET. Returns false, without an answer, if the partition is small enough to be
 * sent as one state. */
bool source_serve_get(struct replica *r, struct wire *in, struct buf *out);
void source_serve_end(struct replica *r, struct wire *in);
/* Ends the copies of a partition. */
void source_cancel(struct replica *r, unsigned partition);
/* Ends the copies that nobody has asked for in a while. */
void source_maintain(struct replica *r);

#endif
