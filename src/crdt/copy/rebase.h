/* Adds the writes that only this node has to the staged copy of a partition. */
#ifndef BULKHEAD_CRDT_COPY_REBASE_H
#define BULKHEAD_CRDT_COPY_REBASE_H

#include "replica-local.h"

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

#endif
