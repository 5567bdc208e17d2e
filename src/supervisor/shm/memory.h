/* How much memory the node uses, by the kernel's books. */
#ifndef BULKHEAD_SUPERVISOR_SHM_MEMORY_H
#define BULKHEAD_SUPERVISOR_SHM_MEMORY_H

#include "bulkhead/supervisor/shards.h"

#include "supervisor.h"

/* Finds out what pages the kernel gives for arenas now, and logs it if it is news. At start, and
 * with each worker that is started. */
void memory_probe_pages(struct supervisor *sup);

/* The memory that recovery must not exceed: the machine's or cgroup's, unless node-memory allows
 * more. 0: no limit. A dataset above a lower node-memory still loads, and can then only shrink. */
uint64_t memory_load_limit(const struct supervisor *sup);

#endif
