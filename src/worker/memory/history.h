/* The history that a replica keeps for absent members gives way to clients' data (ADR 82). */
#ifndef BULKHEAD_WORKER_MEMORY_HISTORY_H
#define BULKHEAD_WORKER_MEMORY_HISTORY_H

#include <stdbool.h>

struct worker;

/* Between transactions. Near a memory limit it lets background work drop that history, and above
 * one it drops some at once. Returns true if there is more, so that no key has to be evicted and no
 * write refused yet. */
bool history_make_room(struct worker *w);

#endif
