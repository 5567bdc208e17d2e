/* This process' part in node-memory. Only heap_tick() needs the mutex. */
#ifndef BULKHEAD_LIBEXEC_SEARCHD_HEAP_H
#define BULKHEAD_LIBEXEC_SEARCHD_HEAP_H

#include "bulkhead/base/pools.h"

uint64_t heap_bytes(void);
/* Returns the free memory below `percent` of node-memory, less this process' growth since the
 * supervisor measured it. */
uint64_t heap_room(unsigned percent);
uint64_t heap_pool_limit(enum pool pool);
/* Returns the size of the data in all shards. */
uint64_t heap_data_bytes(void);
/* Notes a new measurement. */
void heap_tick(void);
/* Returns freed memory to the kernel if there is much of it. Main thread. */
void heap_trim(void);

#endif
