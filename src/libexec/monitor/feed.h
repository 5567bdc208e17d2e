/* Fetches metrics from the supervisor (ipc/monitor.h). */
#ifndef BULKHEAD_LIBEXEC_MONITOR_FEED_H
#define BULKHEAD_LIBEXEC_MONITOR_FEED_H

#include "bulkhead/base/buf.h"

/* Returns the current metrics, valid until the next call; calls in quick succession share one
 * answer. Returns NULL if the supervisor does not answer: after waiting the first time, and at once
 * from then on. Exits if the supervisor is gone. */
const struct buf *feed_fetch(void);

#endif
