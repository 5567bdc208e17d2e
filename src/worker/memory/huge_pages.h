/* Moves the fully resident parts of a large arena to huge pages (ADR 8). */
#ifndef BULKHEAD_WORKER_MEMORY_HUGE_PAGES_H
#define BULKHEAD_WORKER_MEMORY_HUGE_PAGES_H

#include <stdbool.h>

struct worker;

/* Tells the kernel which pages the arena wants. Before the sandbox, and before any write to it. */
void huge_pages_prepare(struct worker *w);
void huge_pages_tick(struct worker *w);
/* Returns true while a pass over the arena is under way. */
bool huge_pages_need_tick(void);

#endif
