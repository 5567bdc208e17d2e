/* Keeps the indexes within node-memory and maxmemory. */
#ifndef BULKHEAD_SEARCH_SEARCHD_CAPACITY_H
#define BULKHEAD_SEARCH_SEARCHD_CAPACITY_H

/* Leaves out a document or an index that finds no memory, and adds it once it should fit. */
void capacity_tick(void);
/* Tells the workers how much of maxmemory the indexes take, and the proxies how far the data may
 * grow. */
void capacity_publish(void);

#endif
