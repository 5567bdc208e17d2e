/* Under `consistency = strong`, replies and messages wait in the reply rings for a majority. */
#ifndef BULKHEAD_WORKER_REQUEST_HOLD_H
#define BULKHEAD_WORKER_REQUEST_HOLD_H

#include <stdbool.h>
#include <stdint.h>

struct link;
struct worker;

struct hold {
	bool is_on;
	uint64_t cut_position;     /* of the backlog at the last round */
	uint64_t committed;        /* the commit position when it was last read */
	uint64_t stalled_since_ms; /* 0: the majority keeps up */
};

/* Before requests run, and outside a transaction: gives up the replies of an earlier leadership
 * period. */
void hold_follow_leadership(struct worker *w);
/* Lowers the link's positions to those that may be shown. Returns false if none is new. */
bool hold_shows(struct worker *w, struct link *l, uint64_t *applied, uint64_t *reply_tail);

#endif
