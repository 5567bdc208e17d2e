/* Background maintenance: expiry, eviction, memory, statistics. */
#ifndef BULKHEAD_WORKER_UPKEEP_H
#define BULKHEAD_WORKER_UPKEEP_H

#include "worker.h"

void upkeep_start(struct worker *w);
/* The share of a turn under load that eviction and the allocator's reserve of pages need, or they
 * would never catch up. */
void upkeep_busy_step(struct worker *w);
/* Steps as when idle, for a part of the time that requests have taken. */
void upkeep_take_share(struct worker *w);
/* Small background step between turns; true if there is more to do right now. */
bool upkeep_idle_step(struct worker *w);

#endif
