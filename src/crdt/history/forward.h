/* A primary forwards its merge of a late state to the replicas, as a delta (ADR 219). */
#ifndef BULKHEAD_CRDT_HISTORY_FORWARD_H
#define BULKHEAD_CRDT_HISTORY_FORWARD_H

#include "replica-local.h"

/* The highest cost of a diff that is forwarded, in pieces. A replica merges it in one
 * transaction. */
enum { FORWARD_PIECES = 128 };

struct forward {
	enum { FORWARD_NOTHING, FORWARD_STATE, FORWARD_DIFF } form;
	struct slice bytes;    /* a state's databases, or a diff's sections */
	struct slice restarts; /* of the diff, as for diff_merge() */
};

/* A function that merges a state or a diff in the open transaction. */
struct state_merge {
	unsigned partition;
	const struct vector *theirs;
	enum refusal (*run)(struct replica *r, void *arg);
	void *arg;
	struct forward forward; /* what it merges */
};

/* Returns true if a state with that vector is merged only by a ruling. */
bool forward_is_due(const struct replica *r, unsigned partition, const struct vector *theirs);
/* For replica_transact(): runs a struct state_merge, and forwards it if that is due and there is
 * memory. The transaction must have no earlier operation in the partition. */
enum refusal forward_run(struct replica *r, void *merge);

#endif
