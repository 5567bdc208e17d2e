/* The threads that serve the sockets and run tasks, and those that build graphs. */
#ifndef BULKHEAD_SEARCH_SEARCHD_POOL_H
#define BULKHEAD_SEARCH_SEARCHD_POOL_H

/* Starts them. Call it before the sandbox, without the mutex. */
void pool_start(void);

#endif
