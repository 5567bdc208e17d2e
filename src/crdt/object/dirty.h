#ifndef BULKHEAD_CRDT_OBJECT_DIRTY_H
#define BULKHEAD_CRDT_OBJECT_DIRTY_H

#include "bulkhead/crdt/audit.h"
#include "object/digest.h"

struct audit {
	unsigned partition;
	uint64_t round;
	struct buckets dirty, wanted;
	bool is_listing;
	/* the walk */
	unsigned table, names_table;
	uint64_t cursor;
	struct buf names; /* of one bucket of the table */
	size_t next_name;
	struct digest digest; /* of that name, while it has types left */
	/* results */
	uint64_t keys;
	struct buf list;
	uint64_t sum[AUDIT_BUCKETS];
};

/* A local or merged operation names the key. */
void audit_note_write(struct replica *r, unsigned db, const struct key *k);
/* Ends the partition's audit, if any: keys are about to change without operations. */
void audit_cancel(struct replica *r, unsigned partition);
void audit_cancel_all(struct replica *r);

uint64_t audit_name_hash(const struct audit *a, unsigned db, const struct key *k);
unsigned audit_bucket_of(const struct audit *a, unsigned db, const struct key *k);

#endif
