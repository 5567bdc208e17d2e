/* A record is a struct record_head, the histogram's calls, and the name, help and labels, each with
 * its NUL. Records never leave the machine, so numbers are in its byte order. */
#include "bulkhead/metrics/snapshot.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "bulkhead/base/json.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/ipc/histogram.h"

#define PREFIX "bulkhead_"

enum { LAST_BOUND_BITS = HISTOGRAM_BOUNDS_MAX - 2 };

struct __attribute__((packed)) record_head {
	double value;
	uint8_t step, count;
};

/* ---- writing ---- */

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

void metrics_label(struct metrics_writer *w, const char *name, const char *value)
{
	buf_printf(&w->labels, "%s\t", name);
	metrics_escape(&w->labels, value, strlen(value));
	buf_append_str(&w->labels, "\t");
}

void metrics_label_number(struct metrics_writer *w, const char *name, unsigned value)
{
	buf_printf(&w->labels, "%s\t%u\t", name, value);
}

static void write_record(struct metrics_writer *w, const char *name, const char *help, double value,
			 const struct histogram *h)
{
	const struct record_head head = { value, h->step, h->count };

	buf_append(w->out, &head, sizeof(head));
	buf_append(w->out, h->calls, h->count * sizeof(*h->calls));
	buf_append(w->out, name, strlen(name) + 1);
	buf_append(w->out, help, strlen(help) + 1);
	buf_append(&w->labels, "", 1);
	buf_append(w->out, w->labels.data, w->labels.len);
	w->labels.len = 0;
}

void metrics_sample(struct metrics_writer *w, const char *name, const char *help, double value)
{
	write_record(w, name, help, value, &(struct histogram){ 0 });
}

void metrics_histogram(struct metrics_writer *w, const char *name, const char *help,
		       const uint64_t *counts, uint8_t step, uint64_t sum_us)
{
	struct histogram h = { .step = step };
	uint64_t calls = 0;
	unsigned next = 0;

	for (unsigned bits = 0; bits <= LAST_BOUND_BITS; bits += step) {
		while (next <= latency_bucket(1ull << bits))
			calls += counts[next++];
		h.calls[h.count++] = (double)calls;
	}
	while (next < LATENCY_BUCKETS)
		calls += counts[next++];
	h.calls[h.count++] = (double)calls;
	write_record(w, name, help, (double)sum_us / 1e6, &h);
}

/* ---- reading ---- */

/* Returns the end of the record, or NULL if it is incomplete. */
static const char *read_record(const char *at, const char *end, struct sample *ret)
{
	const char **strings[] = { &ret->name, &ret->help, &ret->labels };
	struct record_head head;

	if ((size_t)(end - at) < sizeof(head))
		return NULL;
	memcpy(&head, at, sizeof(head));
	at += sizeof(head);
	if (head.count > HISTOGRAM_BOUNDS_MAX || (size_t)(end - at) < head.count * sizeof(double))
		return NULL;
	*ret = (struct sample){ .value = head.value, .histogram = { head.step, head.count } };
	memcpy(ret->histogram.calls, at, head.count * sizeof(double));
	at += head.count * sizeof(double);
	for (unsigned i = 0; i < 3; i++) {
		const char *nul = memchr(at, '\0', (size_t)(end - at));

		if (!nul)
			return NULL;
		*strings[i] = at;
		at = nul + 1;
	}
	return at;
}

static int by_name(const void *a, const void *b)
{
	const char *x = ((const struct sample *)a)->name, *y = ((const struct sample *)b)->name;
	const int order = strcmp(x, y);

	return order != 0 ? order : (x > y) - (x < y);
}

void snapshot_load(struct snapshot *s, const char *records, size_t len)
{
	struct sample sample;

	snapshot_fini(s);
	if (len == 0)
		return;
	s->records = mem_memdup(records, len);
	for (const char *at = s->records; (at = read_record(at, s->records + len, &sample));)
		s->count++;
	s->samples = mem_calloc(s->count + 1, sizeof(sample));
	records = s->records;
	for (size_t i = 0; i < s->count; i++)
		records = read_record(records, s->records + len, &s->samples[i]);
	qsort(s->samples, s->count, sizeof(sample), by_name);
}

void snapshot_fini(struct snapshot *s)
{
	mem_free(s->records);
	mem_free(s->samples);
	*s = (struct snapshot){ 0 };
}

const struct sample *snapshot_next(const struct snapshot *s, const char *name,
				   const struct sample *after)
{
	size_t at = after ? (size_t)(after - s->samples) + 1 : 0;

	for (size_t end = after ? at : s->count; at < end;) {
		const size_t middle = at + (end - at) / 2;

		if (strcmp(s->samples[middle].name, name) < 0)
			at = middle + 1;
		else
			end = middle;
	}
	return at < s->count && strcmp(s->samples[at].name, name) == 0 ? &s->samples[at] : NULL;
}

const struct sample *snapshot_find(const struct snapshot *s, const char *name, const char *labels)
{
	const struct sample *at = snapshot_next(s, name, NULL);

	while (at && strncmp(at->labels, labels, strlen(labels)) != 0)
		at = snapshot_next(s, name, at);
	return at;
}

double snapshot_value(const struct snapshot *s, const char *name)
{
	const struct sample *found = snapshot_next(s, name, NULL);

	return found ? found->value : 0;
}

bool sample_has_suffix(const struct sample *sample, const char *suffix)
{
	const size_t len = strlen(sample->name), n = strlen(suffix);

	return len >= n && strcmp(sample->name + len - n, suffix) == 0;
}

double sample_increase(const struct sample *now, const struct snapshot *before)
{
	const struct sample *was = snapshot_find(before, now->name, now->labels);

	return was && now->value >= was->value ? now->value - was->value : now->value;
}

bool sample_next_label(const char **cursor, struct sample_label *ret)
{
	const char *tab = strchr(*cursor, '\t'), *end = tab ? strchr(tab + 1, '\t') : NULL;

	if (!end)
		return false;
	*ret = (struct sample_label){ *cursor, tab + 1, (int)(tab - *cursor),
				      (int)(end - tab - 1) };
	*cursor = end + 1;
	return true;
}

void sample_label(const struct sample *sample, const char *name, char *dst, size_t size)
{
	struct sample_label label;

	dst[0] = '\0';
	for (const char *at = sample ? sample->labels : ""; sample_next_label(&at, &label);) {
		if (strncmp(label.name, name, label.name_len) == 0 && name[label.name_len] == '\0')
			snprintf(dst, size, "%.*s", label.value_len, label.value);
	}
}

void histogram_add(struct histogram *sum, const struct sample *now, const struct snapshot *before)
{
	const struct sample *was = snapshot_find(before, now->name, now->labels);
	const struct histogram *h = &now->histogram;

	for (unsigned i = 0; was && i < h->count; i++) {
		if (h->calls[i] < was->histogram.calls[i])
			was = NULL; /* it was reset */
	}
	for (unsigned i = 0; i < h->count; i++)
		sum->calls[i] += h->calls[i] - (was ? was->histogram.calls[i] : 0);
	sum->step = h->step;
	sum->count = h->count;
}

static double bound_s(const struct histogram *h, unsigned i)
{
	return ldexp(1, (int)(i * h->step)) / 1e6;
}

double histogram_quantile(const struct histogram *h, double quantile)
{
	double rank = h->count > 0 ? quantile * h->calls[h->count - 1] : 0;
	double lower = 0, below = 0;

	for (unsigned i = 0; rank > 0 && i + 1 < h->count; i++) {
		if (h->calls[i] >= rank)
			return lower +
			       (bound_s(h, i) - lower) * (rank - below) / (h->calls[i] - below);
		lower = bound_s(h, i);
		below = h->calls[i];
	}
	return rank > 0 ? lower : NAN;
}

/* ---- the text format ---- */

/* `bound` is the label le, or NULL. A printable label value has the syntax of a JSON string. */
static void write_line(const struct sample *s, const char *suffix, const char *bound, double value,
		       struct buf *out)
{
	struct sample_label label;
	char separator = '{';

	buf_printf(out, PREFIX "%s%s", s->name, suffix);
	for (const char *at = s->labels; sample_next_label(&at, &label); separator = ',') {
		buf_printf(out, "%c%.*s=", separator, label.name_len, label.name);
		json_quote(out, label.value, (size_t)label.value_len);
	}
	if (bound)
		buf_printf(out, "%cle=\"%s\"", separator, bound);
	buf_printf(out, "%s %.15g\n", bound || s->labels[0] ? "}" : "", value);
}

static void write_histogram(const struct sample *s, struct buf *out)
{
	const struct histogram *h = &s->histogram;
	char bound[32];

	for (unsigned i = 0; i < h->count; i++) {
		snprintf(bound, sizeof(bound), "%.9g", bound_s(h, i));
		write_line(s, "_bucket", i + 1 < h->count ? bound : "+Inf", h->calls[i], out);
	}
	write_line(s, "_sum", NULL, s->value, out);
	write_line(s, "_count", NULL, h->calls[h->count - 1], out);
}

void snapshot_write_text(const struct snapshot *snapshot, struct buf *out)
{
	for (size_t i = 0; i < snapshot->count; i++) {
		const struct sample *s = &snapshot->samples[i];
		const char *type = sample_has_suffix(s, "_total") ? "counter" : "gauge";

		if (i == 0 || strcmp(s[-1].name, s->name) != 0)
			buf_printf(out, "# HELP " PREFIX "%s %s\n# TYPE " PREFIX "%s %s\n", s->name,
				   s->help, s->name, s->histogram.count > 0 ? "histogram" : type);
		if (s->histogram.count > 0)
			write_histogram(s, out);
		else
			write_line(s, "", NULL, s->value, out);
	}
}
