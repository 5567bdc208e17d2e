/* Marks in the WAL, for what a list of unsent writes needs beyond the changes. */
#ifndef BULKHEAD_CRDT_HISTORY_MARKS_H
#define BULKHEAD_CRDT_HISTORY_MARKS_H

#include "replica-local.h"

enum mark_kind { MARK_NONE, MARK_REPLACEMENT, MARK_REQUEST, MARK_PATCH, MARK_FORWARD };

struct wal_mark {
	enum mark_kind kind;
	struct slice key; /* that is absent and gets a whole value, in the effect's visible_db() */
	unsigned request; /* that has made the frame's changes since the previous such mark */
	/* What the preceding write to `key` has meant: these bits, or with 0 bits an APPEND or the
	 * creation of a group. */
	uint64_t first_bit;
	unsigned bits;
};

/* They do nothing unless partitions have a primary. The last never fails. */
void marks_put_replacement(struct replica *r, unsigned db, const struct key *k);
void marks_put_patch(struct replica *r, unsigned db, const struct key *k, uint64_t first_bit,
		     unsigned bits);
/* The partition's next span only forwards the merge that precedes it. */
void marks_put_forward(struct replica *r, unsigned partition);
void marks_put_request(struct replica *r, unsigned number);

struct wal_mark marks_read(const struct effect *e);

#endif
