#ifndef BULKHEAD_CRDT_MERGE_MERGE_H
#define BULKHEAD_CRDT_MERGE_MERGE_H

#include "bulkhead/crdt/delta.h"
#include "object/object.h"

enum { MERGE_COPIES = 3 }; /* in memory at once: the delta, its data, and its WAL frame */

/* Like replica_merge_delta(), but refuses with `pressure` unless that is REFUSAL_NONE. */
enum refusal merge_delta(struct replica *r, struct slice delta, enum refusal pressure);

/* Appends the key's name and state. */
void merge_dump_key(struct replica *r, unsigned db, const struct key *k, struct buf *out);
/* Stores such a state, without the name, under a key that has no object. In the open transaction.
 * Returns false if it is malformed. */
bool merge_load_key(struct replica *r, unsigned db, const struct key *k, const struct vector *seen,
		    struct wire *state);

/* Returns why a state with that vector cannot be merged now. */
enum refusal merge_check_vector(struct replica *r, unsigned partition, const struct vector *theirs);
/* Adds it to the partition's. In the open transaction. Returns false if that is full. */
bool merge_add_vector(struct replica *r, unsigned partition, const struct vector *theirs);

/* ---- into the staged databases; in the open transaction; false: malformed ---- */

struct key_filter {
	bool (*takes)(const void *context, unsigned db, const struct key *k);
	const void *context;
};

/* Applies a delta to the staged keys that the filter takes, which have the writes in `ours`. Adds
 * its span to its context. */
bool merge_staged_delta(struct replica *r, struct delta *d, const struct vector *ours,
			const struct key_filter *filter);

#endif
