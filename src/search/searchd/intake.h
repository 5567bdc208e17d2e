/* Limits the queues of the indexes, so that one that lags delays no search of another (ADR 163). */
#ifndef BULKHEAD_SEARCH_SEARCHD_INTAKE_H
#define BULKHEAD_SEARCH_SEARCHD_INTAKE_H

#include "bulkhead/search/changes/reader.h"

/* Returns what the queues have room for. */
enum changes_intake intake_level(void);
/* For struct changes_host, in the step that follows. */
bool intake_may_scan(const void *index);
/* Tells proxies and workers which indexes' writes have to wait. */
void intake_publish_holds(void);

#endif
