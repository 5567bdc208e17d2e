/* Finds the recent deltas of a partition in the shard's own backlog. */
#ifndef BULKHEAD_CRDT_OBJECT_RECENT_H
#define BULKHEAD_CRDT_OBJECT_RECENT_H

#include "replica-local.h"

/* Notes the end of the backlog. Between transactions. */
void recent_note(struct replica *r);
/* Returns the position of a record. It lies about twice as far back with each depth. */
uint64_t recent_position(const struct replica *r, unsigned depth);
bool recent_is_oldest(const struct replica *r, unsigned depth);

struct recent_reading {
	unsigned partition;
	const struct vector *seen;
	uint64_t bytes;  /* about how many to read */
	unsigned copies; /* of a large delta that have to fit in memory */
};

/* Like backlog_read(), but first moves *position past large records, up to one that recent_next()
 * would return and that fits in memory. */
bool recent_read(struct replica *r, const struct recent_reading *reading, uint64_t *position,
		 struct buf *out);
/* Reads on to the partition's next delta that `seen` lacks. Returns false at the end. */
bool recent_next(struct wire *records, unsigned partition, const struct vector *seen,
		 struct delta *ret);

struct recent_search {
	unsigned partition;
	uint64_t bytes_max; /* how far back it goes */
	void (*visit)(const struct delta *d, void *arg);
	void *arg;
};

/* Visits the deltas that `ours` has and `seen` lacks. Returns false if they are not all recent.
 * Takes buffers from replica_buffer(). Before the open transaction has appended to the backlog. */
bool recent_visit(struct replica *r, const struct recent_search *search, const struct vector *ours,
		  const struct vector *seen);

enum { RECENT_FLUSH = UINT8_MAX };

struct written_key {
	unsigned db; /* or RECENT_FLUSH, without a name */
	struct slice name;
};

/* Lists, each once, the keys of the writes that `ours` has and `seen` lacks, in buffers from
 * replica_buffer(). Returns NULL if those writes are not all recent. Before the open transaction
 * has appended to the backlog. */
const struct written_key *recent_keys(struct replica *r, unsigned partition,
				      const struct vector *ours, const struct vector *seen,
				      size_t *ret_count);

#endif
