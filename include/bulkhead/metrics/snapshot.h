/* Reads what metrics/writer.h wrote, and compares two readings. Any process; never blocks. */
#ifndef BULKHEAD_METRICS_SNAPSHOT_H
#define BULKHEAD_METRICS_SNAPSHOT_H

#include <stdbool.h>
#include <stddef.h>

enum { SAMPLE_NAME_MAX = 64, SAMPLE_VALUE_MAX = 512, HISTOGRAM_BOUNDS_MAX = 32 };

enum sample_type { SAMPLE_GAUGE, SAMPLE_COUNTER, SAMPLE_HISTOGRAM };

struct sample {
	const char *series; /* name{labels}, without METRICS_PREFIX */
	size_t name_len;
	enum sample_type type;
	double value;
};

/* All zero when empty. */
struct snapshot {
	char *text;
	struct sample *samples; /* in the order of the text */
	struct sample *sorted;  /* by series */
	size_t count;
};

struct sample_label {
	char name[SAMPLE_NAME_MAX];
	char value[SAMPLE_VALUE_MAX]; /* unescaped; truncated if longer */
};

/* Cumulative, as in the text format. The last bound is infinite. */
struct histogram {
	unsigned count;
	double bound[HISTOGRAM_BOUNDS_MAX], calls[HISTOGRAM_BOUNDS_MAX];
};

/* Replaces the contents of `s` with a copy of `text`. Lines that are not samples are skipped. */
void snapshot_parse(struct snapshot *s, const char *text, size_t len);
void snapshot_fini(struct snapshot *s);

/* The first sample of the metric `name` after `after`, or from the start if that is NULL. */
const struct sample *snapshot_next(const struct snapshot *s, const char *name,
				   const struct sample *after);

/* The value of a series; 0 if there is none. */
double snapshot_value(const struct snapshot *s, const char *series);

/* How much a counter has grown since `before`. One that is new or was reset has grown from 0. */
double sample_increase(const struct sample *now, const struct snapshot *before);

/* Reads the label at *cursor, which starts as NULL, and advances. Returns false after the last. */
bool sample_next_label(const struct sample *sample, const char **cursor, struct sample_label *ret);

/* Copies the value of one label to `dst`; "" if there is none. */
void sample_label(const struct sample *sample, const char *name, char *dst, size_t size);

/* Adds to `sum`, which starts as zeros, the calls that a histogram has counted since `before`.
 * `first` is its first bucket in `now`. Returns its last bucket. */
const struct sample *histogram_add(struct histogram *sum, const struct snapshot *now,
				   const struct sample *first, const struct snapshot *before);

/* Interpolates like Prometheus' histogram_quantile(). Returns NAN if there were no calls. */
double histogram_quantile(const struct histogram *h, double quantile);

#endif
