/* Marks in the WAL, for what a list of unsent writes needs beyond the changes. */
#ifndef BULKHEAD_CRDT_HISTORY_MARKS_H
#define BULKHEAD_CRDT_HISTORY_MARKS_H

#include "replica-local.h"

enum mark_kind { MARK_NONE, MARK_REPLACEMENT, MARK_REQUEST };

struct wal_mark {
	enum mark_kind kind;
	struct slice key; /* that is absent and gets a whole value, in the effect's visible_db() */
	unsigned request; /* that has made the frame's changes since the previous such mark */
};

/* Both do nothing unless partitions have a primary. The second never fails. */
void marks_put_replacement(struct replica *r, unsigned db, const struct key *k);
void marks_put_request(struct replica *r, unsigned number);

struct wal_mark marks_read(const struct effect *e);

#endif
