/* Decides when each request runs, and with how much memory. */
#ifndef BULKHEAD_SEARCH_SEARCHD_JOBS_H
#define BULKHEAD_SEARCH_SEARCHD_JOBS_H

#include "searchd.h"

/* Returns false if the request is malformed. */
bool jobs_add(unsigned proxy, uint64_t id, struct arg payload);
/* Ends a request of that proxy without a reply; with NULL, all of them. */
void jobs_cancel(unsigned proxy, const uint64_t *id);

/* Returns true if a request can run. Unless `ret` is NULL, the caller must run that task. On the
 * way it answers requests that cannot succeed. */
bool jobs_take_task(struct task *ret);
/* Fails the requests that have waited for too long, and publishes statistics. */
void jobs_tick(void);

#endif
