/* Writes the statistics of the indexes and the process to the search page. */
#ifndef BULKHEAD_LIBEXEC_SEARCHD_PUBLISH_H
#define BULKHEAD_LIBEXEC_SEARCHD_PUBLISH_H

void publish_statistics(void);

#endif
