#ifndef BULKHEAD_WORKER_MEMORY_ROOM_H
#define BULKHEAD_WORKER_MEMORY_ROOM_H

#include "worker.h"

static inline void set_pressure(struct worker *w, uint32_t bit, bool on)
{
	uint32_t old = atomic_load_explicit(&w->page->pressure, memory_order_relaxed);
	uint32_t new = on ? old | bit : old & ~bit;
	if (new != old)
		atomic_store_explicit(&w->page->pressure, new, memory_order_relaxed);
}

/* Sees whether CLIENT PAUSE has begun or ended, and whether the fence has moved. */
void upkeep_look_at_pause(struct worker *w);
/* Over a memory limit? Then evicts for a moment, unless CLIENT PAUSE lasts, and keeps the
 * pressure word true. */
enum evict_result upkeep_make_room(struct worker *w);
/* Room of the arena that only parts of multis may use, because they cannot be refused. */
uint64_t upkeep_arena_reserve(const struct worker *w);
/* Memory figures as of now; the allocator's overhead as of the last tick. After each batch. */
void upkeep_publish_memory(struct worker *w);

/* Reads the time and the pause that requests are judged by. To be called when the requests have
 * been seen: this process may lose its CPU at any moment, and a key whose time was over when a
 * client asked for it must not be found. */
void serve_look_around(struct worker *w);

#endif
