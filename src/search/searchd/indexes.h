/* Queues the workers' changes for each index, and schedules their writers. */
#ifndef BULKHEAD_SEARCH_SEARCHD_INDEXES_H
#define BULKHEAD_SEARCH_SEARCHD_INDEXES_H

#include "index.h"

/* Returns the callbacks for changes_create(), without may_scan and request_cut. */
struct changes_host indexes_host(void);
/* Call it before reading the index's cuts, or asking for a task of it. It may rest again in the
 * next indexes_take_task(). */
void index_activate(struct index *ix);
/* Notes that a search waits for the end of its scan. */
void index_await_scan(struct index *ix);
/* Returns true if it has no changes to apply. */
bool index_is_idle(const struct index *ix);
/* Returns true if an index may keep removed keys until its scan ends. */
bool indexes_have_stale_keys(void);
/* Returns how much of it is built, from 0 to 1. */
double index_progress(const struct index *ix);
/* Asks for a cut if a search waits for an index that has stopped between two boundaries. */
void indexes_request_boundary(void);
/* Returns true if an index has a task. Unless `ret` is NULL, the caller must run it. */
bool indexes_take_task(struct task *ret);

/* Has it saved once it has applied the changes so far. */
void index_request_image(struct index *ix);

/* Scans for the keys that it has expired before the clock was set back. It has no writer now. */
void index_restore_expired(struct index *ix);
/* Frees an index that does not fit, and makes its searches fail. */
void index_fail(struct index *ix);
/* Builds it anew. Returns false if it has not been freed yet. */
bool index_retry(struct index *ix);

#endif
