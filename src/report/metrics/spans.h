/* Reads the proxies' spans for bulkhead-tracer (ipc/spans.h). */
#ifndef BULKHEAD_REPORT_METRICS_SPANS_H
#define BULKHEAD_REPORT_METRICS_SPANS_H

#include "supervisor.h"

/* Skips the spans that are there, which an earlier supervisor has passed on. */
void spans_open(const struct supervisor *sup);

/* Appends the answer to one request of the tracer. */
void spans_write(const struct supervisor *sup, struct buf *out);

#endif
