/* Passes the indexes on to the next search process (ADR 200). */
#ifndef BULKHEAD_SEARCH_SEARCHD_HANDOVER_H
#define BULKHEAD_SEARCH_SEARCHD_HANDOVER_H

#include <stdbool.h>

#include "bulkhead/ipc/searchpage.h"

/* Adds the indexes that the predecessor has saved. Call it before the threads start. */
void handover_resume(void);
/* Handles CONTROL_SEARCH_SAVE. */
void handover_begin(enum search_save reason);
/* Main thread, without the mutex: tells the supervisor of a finished save, and frees the file
 * after the loads. Returns true while a save is under way. */
bool handover_step(void);
/* Returns true if STOP waits for that save. */
bool handover_delays_stop(void);
/* Writes the manifest of the images that are finished. The process exits next. */
void handover_finish(void);

#endif
