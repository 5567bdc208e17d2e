/* The part of `bulkheadctl status` that names a placement rule, where cross-shard requests dominate
 * and a rule would end most of them. */
#ifndef BULKHEAD_REPORT_METRICS_COLOCATE_HINT_H
#define BULKHEAD_REPORT_METRICS_COLOCATE_HINT_H

#include "supervisor.h"

void colocate_hint_tick(struct supervisor *sup, uint32_t elapsed_ms);

/* Both append nothing unless there is a hint. */
void colocate_hint_text(const struct supervisor *sup, struct buf *out);
void colocate_hint_json(const struct supervisor *sup, struct buf *out);

#endif
