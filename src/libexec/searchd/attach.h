/* Control messages from the supervisor. */
#ifndef BULKHEAD_LIBEXEC_SEARCHD_ATTACH_H
#define BULKHEAD_LIBEXEC_SEARCHD_ATTACH_H

/* Waits for one message and handles it. Call it without the mutex. */
void attach_read_control(void);

#endif
