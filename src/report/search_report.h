/* What status, health and the metrics say about search. The search page is another process' data.
 */
#ifndef BULKHEAD_REPORT_SEARCH_REPORT_H
#define BULKHEAD_REPORT_SEARCH_REPORT_H

#include "bulkhead/metrics/writer.h"

#include "health/health.h"

typedef void (*search_condition_fn)(struct health *h, enum health_kind kind, const char *text,
				    const char *detail);

/* Each does nothing on a node without a search process. */
void search_report_health(const struct supervisor *sup, struct health *h, search_condition_fn add);
void search_report_json(const struct supervisor *sup, struct buf *out);
void search_report_metrics(const struct supervisor *sup, struct metrics_writer *w);

/* Returns true for a search process that starts for the first index or stops after the last. */
bool search_is_changing(const struct slot *slot);

/* Writes the note of a process that is up. */
void search_report_note(const struct supervisor *sup, char *dst, size_t size);

/* Appends a table of the indexes, if there are any. */
void search_report_text(const struct supervisor *sup, struct buf *out);

#endif
