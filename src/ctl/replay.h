/* The requests of a connection that the server has not executed yet, so that they can be sent to
 * another one. These are the unanswered ones, and those that an open MULTI has only queued. No
 * I/O. */
#ifndef BULKHEAD_CTL_REPLAY_H
#define BULKHEAD_CTL_REPLAY_H

#include <stdbool.h>
#include <stdint.h>

#include "bulkhead/base/buf.h"

/* Begins as zero. The owner appends to `bytes`, advances `sent`, and frees `bytes`. */
struct replay {
	struct buf bytes;
	size_t executed, answered, sent; /* offsets */
	uint64_t db, next_db;            /* selected at `executed`, and at `answered` */
	bool is_in_transaction;          /* at `answered` */
	uint64_t queued;                 /* requests between `executed` and `answered` */
	uint64_t repeated;               /* replies that are yet to come for the second time */
};

/* Notes the next reply. Returns false if an earlier connection has delivered it already. */
bool replay_note_reply(struct replay *r, bool is_error);
/* Starts over for a new connection, on which `db` is selected. */
void replay_rewind(struct replay *r);

#endif
