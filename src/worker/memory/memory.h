/* The interface of src/worker/memory, with a section for each file. */
#ifndef BULKHEAD_WORKER_MEMORY_MEMORY_H
#define BULKHEAD_WORKER_MEMORY_MEMORY_H

#include <stdbool.h>

#include "worker.h"

/* ---- budget.c ---- */

/* This shard's share of the node's memory. */

/* Follows the supervisor's last measurement; cheap if there is none since the last call. */
FAULT_FUNCTION void budget_look(struct worker *w);
/* Returns true if maxmemory-policy can make room on some shard. */
bool budget_can_evict(const struct worker *w);
/* Before a request, after eviction. In a cache whose proxies hold back writes when the node is
 * full, grants the room for a small one and returns true (ADR 38). */
bool budget_grant_to_cache(struct worker *w);
/* Clears is_full before the next sample if the arena has released its part of the excess. */
void budget_note_release(struct worker *w);
/* Between the transactions of recovery: fatal(EX_CONFIG) before the data that all shards load
 * reaches the machine's or cgroup's limit. The OOM killer would start the same recovery again. */
void budget_check_load(struct worker *w);
/* Returns false if the data of a starting node has grown too large for `limit` bytes; 0 is no
 * limit. Cheap enough to call after each step. */
bool budget_data_fits(struct worker *w, uint64_t limit);
/* Unread big replies of one link from which on its singles wait. */
uint64_t budget_blob_limit(const struct worker *w);

/* ---- huge_pages.c ---- */

/* Moves the fully resident parts of a large arena to huge pages (ADR 8). */

/* Tells the kernel which pages the arena wants. Before the sandbox, and before any write to it. */
void huge_pages_prepare(struct worker *w);
void huge_pages_tick(struct worker *w);
/* Returns true while a pass over the arena is under way. */
bool huge_pages_need_tick(void);

/* ---- room.c ---- */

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
