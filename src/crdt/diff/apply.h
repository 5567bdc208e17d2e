#ifndef BULKHEAD_CRDT_DIFF_APPLY_H
#define BULKHEAD_CRDT_DIFF_APPLY_H

#include "replica-local.h"

/* Merges the whole sections at the start of `diff` and consumes them, in the open transaction. With
 * `only_removes`, it merges just the removals that need no other state. It adds each
 * TASK_RESTART to `restarts`, which must be complete before the other states are merged. */
enum refusal diff_merge(struct replica *r, unsigned partition, struct wire *diff, bool only_removes,
			struct buf *restarts);
/* Adds the source's vector in the open transaction, and removes a mark that it covers. */
enum refusal diff_finish(struct replica *r, unsigned partition, const struct vector *theirs);
/* Merges the diff of a comparison in DIFF_HELD, in one transaction, and ends the comparison. */
enum refusal diff_merge_held(struct replica *r, unsigned partition, uint64_t id);

#endif
