/* The data of the status page: the latest summary of the node and five minutes of history. */
#ifndef BULKHEAD_LIBEXEC_MONITOR_REPORT_H
#define BULKHEAD_LIBEXEC_MONITOR_REPORT_H

#include "bulkhead/base/buf.h"

/* Adds a reading. Call it every MONITOR_SAMPLE_MS. */
void report_sample(const struct buf *metrics);

void report_write_json(struct buf *out);

#endif
