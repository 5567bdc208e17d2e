/* Writes the statistics of the indexes and the process to the search page. */
#ifndef BULKHEAD_SEARCH_SEARCHD_PUBLISH_H
#define BULKHEAD_SEARCH_SEARCHD_PUBLISH_H

/* Publishes what the writers have reported. */
void publish_after_task(void);
/* Measures and publishes everything; for the tick. */
void publish_statistics(void);

#endif
