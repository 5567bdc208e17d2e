/* While an earlier node's memory waits to be taken over, a start that fails must not end: with the
 * last process of a failed service systemd lets go of the descriptors, and the data would be gone
 * because of a typing error in the configuration. */
#ifndef BULKHEAD_SUPERVISOR_SYSTEMD_HOLD_H
#define BULKHEAD_SUPERVISOR_SYSTEMD_HOLD_H

/* From now on fatal() waits for a signal before it ends the process. */
void hold_begin(void);

/* The start has succeeded, or there is nothing to keep. */
void hold_end(void);

#endif
