/* The one evaluation of the node's health (ADR 66). `bulkheadctl health` and `status` print it; the
 * probes, the status page, `top` and the alerts get it through the metrics. Supervisor only. */
#ifndef BULKHEAD_REPORT_HEALTH_HEALTH_H
#define BULKHEAD_REPORT_HEALTH_HEALTH_H

#include "bulkhead/base/buf.h"
#include "bulkhead/supervisor/task.h"

#include "supervisor.h"

/* Reads only memory, so it never blocks. The caller calls health_fini(). */
void health_evaluate(struct supervisor *sup, struct health *ret);
void health_fini(struct health *health);

/* Counts the partitions that replica-priority 0 leaves without a successor for their primary. With
 * `is_own_only`, only those that this node leads. */
unsigned health_count_barred(const struct supervisor *sup, bool is_own_only);

const char *health_kind_name(enum health_kind kind);
const char *health_severity_name(enum health_kind kind); /* "error" or "warning" */

/* Appends a line for each condition. */
void health_write_text(const struct health *health, struct buf *out);

/* Appends the members "health" and "conditions" to an open object. */
void health_write_json(const struct health *health, struct buf *out);

#endif
