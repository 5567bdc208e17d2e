#ifndef BULKHEAD_CRDT_DIFF_REPEAT_H
#define BULKHEAD_CRDT_DIFF_REPEAT_H

#include "replica-local.h"

/* Repeats the merge that the delta forwards, in the open transaction. `ours` includes the delta's
 * base. REFUSAL_DIVERGED: it would not have the same result here. */
enum refusal repeat_merge(struct replica *r, const struct delta *d, const struct vector *ours);

#endif
