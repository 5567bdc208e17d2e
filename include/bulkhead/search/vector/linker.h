/*
 * Background work for all HNSW indexes of the process: linking new vectors, repairing the graph
 * around deleted ones, and freeing their memory. The host provides the threads, and holds none of
 * its own locks for them. Indexes take turns, and several threads can work on one index.
 */
#ifndef BULKHEAD_SEARCH_VECTOR_LINKER_H
#define BULKHEAD_SEARCH_VECTOR_LINKER_H

#include <stdbool.h>

/* Does one step, usually in less than a millisecond. Returns false if no index asked for one. */
bool vector_linker_step(void);

/* Does steps for ever, and sleeps while there are none. Needs only futexes and memory mappings. */
_Noreturn void vector_linker_run(void);

#endif
