/* Keeps the indexes within node-memory and maxmemory. */
#ifndef BULKHEAD_LIBEXEC_SEARCHD_CAPACITY_H
#define BULKHEAD_LIBEXEC_SEARCHD_CAPACITY_H

/* Gives up an index that finds no memory, and builds it again once it should fit. */
void capacity_tick(void);
/* Tells the workers how much of maxmemory the indexes take, and the proxies how far the data may
 * grow. */
void capacity_publish(void);

#endif
