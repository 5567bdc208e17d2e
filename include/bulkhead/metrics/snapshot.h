/* One reading of a node's metrics. The supervisor writes its samples as binary records, in any
 * order. bulkhead-monitor and `bulkheadctl top` load them, and compare readings or print
 * Prometheus' text format (version 0.0.4). Any process; never blocks. */
#ifndef BULKHEAD_METRICS_SNAPSHOT_H
#define BULKHEAD_METRICS_SNAPSHOT_H

#include <stdbool.h>
#include <stdint.h>

#include "bulkhead/base/buf.h"

enum { SAMPLE_VALUE_MAX = 512, HISTOGRAM_BOUNDS_MAX = 26 };

/* Cumulative. Bound i is 2^(i * step) us, up to 17 s, and the last one is infinite. */
struct histogram {
	uint8_t step, count; /* both 0: there is no histogram */
	double calls[HISTOGRAM_BOUNDS_MAX];
};

struct sample {
	const char *name,
		*help;      /* a counter's name ends in _total; none has the prefix bulkhead_ */
	const char *labels; /* names and values in turn, each printable and ended by a tab */
	double value;       /* of a histogram: the sum, in seconds */
	struct histogram histogram;
};

/* All zero when empty. */
struct snapshot {
	char *records;
	struct sample *samples; /* by name, and then in the order of writing */
	size_t count;
};

/* ---- writing ---- */

struct metrics_writer {
	struct buf *out;
	struct buf labels; /* of the next sample; the owner frees it */
};

/* Adds a label to the next sample or histogram. */
void metrics_label(struct metrics_writer *w, const char *name, const char *value);
void metrics_label_number(struct metrics_writer *w, const char *name, unsigned value);

void metrics_sample(struct metrics_writer *w, const char *name, const char *help, double value);

/* `counts` are the LATENCY_BUCKETS of ipc/histogram.h. */
void metrics_histogram(struct metrics_writer *w, const char *name, const char *help,
		       const uint64_t *counts, uint8_t step, uint64_t sum_us);

/* Appends arbitrary bytes as printable ASCII: any other byte becomes the text \xhh. Different
 * inputs give different outputs. */
void metrics_escape(struct buf *out, const void *bytes, size_t n);

/* ---- reading ---- */

/* Replaces the contents of `s` with a copy of the records, up to the first that is incomplete. */
void snapshot_load(struct snapshot *s, const char *records, size_t len);
void snapshot_fini(struct snapshot *s);

void snapshot_write_text(const struct snapshot *s, struct buf *out);

/* Returns the sample of a metric that follows `after`, or its first if that is NULL. */
const struct sample *snapshot_next(const struct snapshot *s, const char *name,
				   const struct sample *after);

/* Returns the first sample of a metric whose labels begin with `labels`, or NULL. */
const struct sample *snapshot_find(const struct snapshot *s, const char *name, const char *labels);

/* Returns the value of a metric's first sample, or 0. */
double snapshot_value(const struct snapshot *s, const char *name);

bool sample_has_suffix(const struct sample *sample, const char *suffix);

/* How much a counter has grown since `before`. One that is new or was reset has grown from 0. */
double sample_increase(const struct sample *now, const struct snapshot *before);

struct sample_label {
	const char *name, *value; /* not terminated */
	int name_len, value_len;
};

/* Reads the label at *cursor, which starts at sample.labels. Returns false after the last. */
bool sample_next_label(const char **cursor, struct sample_label *ret);

/* Copies the value of one label to `dst`; "" if there is none or `sample` is NULL. */
void sample_label(const struct sample *sample, const char *name, char *dst, size_t size);

/* Adds to `sum`, which starts as zeros, the calls that a histogram has counted since `before`. */
void histogram_add(struct histogram *sum, const struct sample *now, const struct snapshot *before);

/* Interpolates like Prometheus' histogram_quantile(). Returns NAN if there were no calls. */
double histogram_quantile(const struct histogram *h, double quantile);

#endif
