/* The node's metrics in Prometheus' text format, for bulkhead-monitor and bulkheadctl. */
#ifndef BULKHEAD_REPORT_METRICS_EXPOSITION_H
#define BULKHEAD_REPORT_METRICS_EXPOSITION_H

#include "supervisor.h"

/* Appends all metrics. Reads shared counters and waits for no process. */
void exposition_write(struct supervisor *sup, struct buf *out);

#endif
