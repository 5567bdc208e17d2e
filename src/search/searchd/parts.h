/* Lets idle threads share a long task. */
#ifndef BULKHEAD_SEARCH_SEARCHD_PARTS_H
#define BULKHEAD_SEARCH_SEARCHD_PARTS_H

#include "searchd.h"

/* Runs the parts 0 to count - 1, and returns when all have ended. Call it without the mutex. */
void parts_run(void (*run)(void *arg, unsigned part), void *arg, unsigned count);
/* As jobs_take_task(). */
bool parts_take_task(struct task *ret);

#endif
