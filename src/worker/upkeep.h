/* Background maintenance: expiry, eviction, memory, statistics. */
#ifndef BULKHEAD_WORKER_UPKEEP_H
#define BULKHEAD_WORKER_UPKEEP_H

#include "worker.h"

void upkeep_start(struct worker *w);
/* Sees whether CLIENT PAUSE has begun or ended. */
void upkeep_look_at_pause(struct worker *w);
/* Over a memory limit? Then evicts for a moment, unless CLIENT PAUSE lasts, and keeps the
 * pressure word true. */
enum evict_result upkeep_make_room(struct worker *w);
/* Room of the arena that only parts of multis may use, because they cannot be refused. */
uint64_t upkeep_arena_reserve(const struct worker *w);
/* The share of a turn under load that eviction and the allocator's reserve of pages need, or they
 * would never catch up. */
void upkeep_busy_step(struct worker *w);
/* Steps as when idle, for a part of the time that requests have taken. */
void upkeep_take_share(struct worker *w);
/* Small background step between turns; true if there is more to do right now. */
bool upkeep_idle_step(struct worker *w);
/* Memory figures as of now; the allocator's overhead as of the last tick. After each batch. */
void upkeep_publish_memory(struct worker *w);

#endif
