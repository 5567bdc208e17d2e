/* Saves a large value as commands that either replace its key, or fail and leave it as it was. */
#ifndef BULKHEAD_CRDT_HISTORY_STEPS_H
#define BULKHEAD_CRDT_HISTORY_STEPS_H

#include "bulkhead/crdt/wire.h"

/* Begins as zeros, and is so again after steps_finish() or steps_abandon(). */
struct steps {
	struct buf key;
	struct buf temporary; /* the key that the commands build; empty before steps_begin() */
	struct buf commands;  /* of the next step; the caller appends to them */
	uint64_t count;
};

void steps_begin(struct steps *s, struct slice key);
/* Moves the commands to `out`, as one step. */
void steps_put(struct steps *s, struct buf *out);
/* Appends the last step, which replaces the key. `expire_ms` may be 0. */
void steps_finish(struct steps *s, uint64_t expire_ms, struct buf *out);
/* Appends the removal of what the steps so far build, if there are any. */
void steps_abandon(struct steps *s, struct buf *out);
void steps_free(struct steps *s);

#endif
