/* Control messages from the supervisor. */
#ifndef BULKHEAD_SEARCH_SEARCHD_ATTACH_H
#define BULKHEAD_SEARCH_SEARCHD_ATTACH_H

/* Waits for one message and handles it. Call it without the mutex. */
void attach_read_control(void);

#endif
