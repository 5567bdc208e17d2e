/* This process' entry in the node's ledger (ipc/ledger.h). No function needs searchd's mutex. */
#ifndef BULKHEAD_SEARCH_SEARCHD_HEAP_H
#define BULKHEAD_SEARCH_SEARCHD_HEAP_H

#include "bulkhead/ipc/ledger.h"

/* Before any thread starts: adds each other holder, and then joins the ledger. */
void heap_watch(unsigned holder, const _Atomic uint64_t *booked);
void heap_init(void);

uint64_t heap_bytes(void);
/* Returns the resident memory that the allocator holds beyond heap_bytes(). */
uint64_t heap_unused_bytes(void);
/* Returns the memory below `percent` of node-memory that no process uses or has reserved. */
uint64_t heap_room(unsigned percent);
/* Reserves `bytes` if they fit below `percent`. The caller releases them once it has allocated what
 * it needs, which then stays booked. */
bool heap_reserve(unsigned percent, uint64_t bytes);
void heap_release(uint64_t bytes);
/* Counts the growth of a file in memory, which no measurement shows. */
void heap_add_file(int64_t bytes);
uint64_t heap_pool_limit(enum pool pool);
/* Returns the size of the data in all shards. */
uint64_t heap_data_bytes(void);
/* Measures the process, and books the growth that nobody has reserved. */
void heap_tick(void);
/* Returns freed memory to the kernel if there is much of it. Main thread. */
void heap_trim(void);

#endif
