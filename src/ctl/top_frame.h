/* The text of one update of bulkheadctl top. */
#ifndef BULKHEAD_CTL_TOP_FRAME_H
#define BULKHEAD_CTL_TOP_FRAME_H

#include "bulkhead/base/buf.h"
#include "bulkhead/metrics/summary.h"

/* Appends whole lines of printable ASCII. */
void top_frame_write(const struct summary *s, struct buf *out);

#endif
