#include "bulkhead/metrics/writer.h"

#include <stdbool.h>
#include <stdio.h>

#include "bulkhead/base/json.h"
#include "bulkhead/ipc/histogram.h"

enum { LAST_BOUND_BITS = 24 };

static bool has_suffix(const char *text, const char *suffix)
{
	size_t len = strlen(text), n = strlen(suffix);

	return len >= n && strcmp(text + len - n, suffix) == 0;
}

void metrics_family(struct metrics_writer *w, const char *name, const char *help)
{
	w->name = name;
	w->help = help;
	w->type = has_suffix(name, "_total") ? "counter" : "gauge";
}

void metrics_histogram_family(struct metrics_writer *w, const char *name, const char *help)
{
	metrics_family(w, name, help);
	w->type = "histogram";
}

void metrics_escape(struct buf *out, const void *bytes, size_t n)
{
	const uint8_t *s = bytes;

	for (size_t i = 0; i < n; i++) {
		bool looks_escaped = s[i] == '\\' && i + 1 < n && s[i + 1] == 'x';

		if (s[i] < ' ' || s[i] > '~' || looks_escaped)
			buf_printf(out, "\\x%02x", s[i]);
		else
			buf_append(out, &s[i], 1);
	}
}

/* For printable ASCII, a label value has the syntax of a JSON string. */
void metrics_label(struct metrics_writer *w, const char *name, const char *value)
{
	struct buf printable = { 0 };

	metrics_escape(&printable, value, strlen(value));
	buf_printf(&w->labels, "%s%s=", w->labels.len > 0 ? "," : "", name);
	json_quote(&w->labels, printable.data, printable.len);
	buf_free(&printable);
}

void metrics_label_number(struct metrics_writer *w, const char *name, unsigned value)
{
	buf_printf(&w->labels, "%s%s=\"%u\"", w->labels.len > 0 ? "," : "", name, value);
}

static void put_line(struct metrics_writer *w, const char *suffix, double value)
{
	if (w->type)
		buf_printf(w->out,
			   "# HELP " METRICS_PREFIX "%s %s\n# TYPE " METRICS_PREFIX "%s %s\n",
			   w->name, w->help, w->name, w->type);
	w->type = NULL;
	buf_printf(w->out, METRICS_PREFIX "%s%s", w->name, suffix);
	if (w->labels.len > 0)
		buf_printf(w->out, "{%.*s}", (int)w->labels.len, w->labels.data);
	buf_printf(w->out, " %.15g\n", value);
}

void metrics_sample(struct metrics_writer *w, double value)
{
	put_line(w, "", value);
	buf_clear(&w->labels);
}

/* Writes the bucket with the label le=`bound`, which always comes last. */
static void put_bucket(struct metrics_writer *w, const char *bound, uint64_t count)
{
	size_t len = w->labels.len;

	metrics_label(w, "le", bound);
	put_line(w, "_bucket", (double)count);
	w->labels.len = len;
}

void metrics_histogram(struct metrics_writer *w, const uint64_t *counts, unsigned step,
		       uint64_t sum_us)
{
	uint64_t count = 0;
	unsigned next = 0;

	for (unsigned bits = 0; bits <= LAST_BOUND_BITS; bits += step) {
		uint64_t bound_us = 1ull << bits;
		char bound[32];

		while (next <= latency_bucket(bound_us))
			count += counts[next++];
		snprintf(bound, sizeof(bound), "%.9g", (double)bound_us / 1e6);
		put_bucket(w, bound, count);
	}
	while (next < LATENCY_BUCKETS)
		count += counts[next++];
	put_bucket(w, "+Inf", count);
	put_line(w, "_sum", (double)sum_us / 1e6);
	put_line(w, "_count", (double)count);
	buf_clear(&w->labels);
}
