/* Writes Prometheus' text format (version 0.0.4). Any process; nothing here blocks or fails. */
#ifndef BULKHEAD_METRICS_WRITER_H
#define BULKHEAD_METRICS_WRITER_H

#include <stdint.h>

#include "bulkhead/base/buf.h"

#define METRICS_PREFIX "bulkhead_"

struct metrics_writer {
	struct buf *out;
	const char *name, *help; /* of the current family */
	const char *type;        /* NULL once the family's header is written */
	struct buf labels;       /* of the next sample; the owner frees it */
};

/* Begins a family; `name` lacks METRICS_PREFIX. It is a counter if the name ends in "_total", else
 * a gauge. A family without samples writes nothing. The strings must outlive the family. */
void metrics_family(struct metrics_writer *w, const char *name, const char *help);
void metrics_histogram_family(struct metrics_writer *w, const char *name, const char *help);

/* Adds a label to the next sample or histogram. */
void metrics_label(struct metrics_writer *w, const char *name, const char *value);
void metrics_label_number(struct metrics_writer *w, const char *name, unsigned value);

void metrics_sample(struct metrics_writer *w, double value);

/* Writes the LATENCY_BUCKETS `counts` of ipc/histogram.h as a histogram in seconds. Its bounds are
 * the powers of 2^`step`, from 1 us to 17 s. */
void metrics_histogram(struct metrics_writer *w, const uint64_t *counts, unsigned step,
		       uint64_t sum_us);

/* Appends arbitrary bytes as printable ASCII: any other byte becomes the text \xhh. Different
 * inputs give different outputs. */
void metrics_escape(struct buf *out, const void *bytes, size_t n);

#endif
