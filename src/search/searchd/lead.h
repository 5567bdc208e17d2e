/* Keeps room for the documents that are written but not indexed yet. */
#ifndef BULKHEAD_SEARCH_SEARCHD_LEAD_H
#define BULKHEAD_SEARCH_SEARCHD_LEAD_H

#include <stdint.h>

void lead_tick(void);
/* Publishes searchpage.data_bytes_max, for data and indexes of these sizes. Returns the size of the
 * data that the indexes reflect. */
uint64_t lead_publish(uint64_t data_bytes, uint64_t index_bytes);

#endif
