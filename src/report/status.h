/* What the supervisor knows, as text for operators and as JSON for programs. */
#ifndef BULKHEAD_REPORT_STATUS_H
#define BULKHEAD_REPORT_STATUS_H

#include "bulkhead/base/buf.h"

#include "supervisor.h"

/* Each appends to *out. status_ps() reads /proc, which takes well under a millisecond per role. */
void status_text(struct supervisor *sup, struct buf *out);
void status_json(struct supervisor *sup, struct buf *out);
void status_ps(struct supervisor *sup, struct buf *out);

/* Draws how far the shards have loaded their files, if stderr is a terminal. The next line of the
 * log covers it. */
void status_draw_progress(const struct supervisor *sup);

#endif
