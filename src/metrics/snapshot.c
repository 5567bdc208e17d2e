#include "bulkhead/metrics/snapshot.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/metrics/writer.h"

static bool has_prefix(const char *text, const char *prefix)
{
	return strncmp(text, prefix, strlen(prefix)) == 0;
}

static int by_series(const void *a, const void *b)
{
	return strcmp(((const struct sample *)a)->series, ((const struct sample *)b)->series);
}

static enum sample_type type_named(const char *name)
{
	if (strcmp(name, "counter") == 0)
		return SAMPLE_COUNTER;
	return strcmp(name, "histogram") == 0 ? SAMPLE_HISTOGRAM : SAMPLE_GAUGE;
}

void snapshot_parse(struct snapshot *s, const char *text, size_t len)
{
	enum sample_type type = SAMPLE_GAUGE;
	size_t lines = 1;
	char *rest;

	snapshot_fini(s);
	s->text = mem_calloc(len + 1, 1);
	for (size_t i = 0; i < len; i++) {
		s->text[i] = text[i];
		lines += text[i] == '\n';
	}
	s->samples = mem_calloc(lines, sizeof(*s->samples));
	for (char *line = strtok_r(s->text, "\n", &rest); line;
	     line = strtok_r(NULL, "\n", &rest)) {
		char *blank = strrchr(line, ' ');

		if (blank && has_prefix(line, "# TYPE "))
			type = type_named(blank + 1);
		if (!blank || !has_prefix(line, METRICS_PREFIX))
			continue;
		*blank = '\0';
		line += strlen(METRICS_PREFIX);
		s->samples[s->count++] = (struct sample){ .series = line,
							  .name_len = strcspn(line, "{"),
							  .type = type,
							  .value = strtod(blank + 1, NULL) };
	}
	s->sorted = mem_memdup(s->samples, lines * sizeof(*s->samples));
	qsort(s->sorted, s->count, sizeof(*s->sorted), by_series);
}

void snapshot_fini(struct snapshot *s)
{
	mem_free(s->text);
	mem_free(s->samples);
	mem_free(s->sorted);
	*s = (struct snapshot){ 0 };
}

const struct sample *snapshot_next(const struct snapshot *s, const char *name,
				   const struct sample *after)
{
	size_t len = strlen(name);

	for (size_t i = after ? (size_t)(after - s->samples) + 1 : 0; i < s->count; i++) {
		const struct sample *sample = &s->samples[i];

		if (sample->name_len == len && memcmp(sample->series, name, len) == 0)
			return sample;
	}
	return NULL;
}

double snapshot_value(const struct snapshot *s, const char *series)
{
	const struct sample key = { .series = series }, *found = NULL;

	if (s->count > 0)
		found = bsearch(&key, s->sorted, s->count, sizeof(key), by_series);
	return found ? found->value : 0;
}

double sample_increase(const struct sample *now, const struct snapshot *before)
{
	double was = snapshot_value(before, now->series);

	return now->value >= was ? now->value - was : now->value;
}

bool sample_next_label(const struct sample *sample, const char **cursor, struct sample_label *ret)
{
	const char *at = *cursor ? *cursor : sample->series + sample->name_len;
	const char *equals = strstr(at, "=\"");
	size_t n = 0;

	if ((*at != '{' && *at != ',') || !equals)
		return false;
	snprintf(ret->name, sizeof(ret->name), "%.*s", (int)(equals - at - 1), at + 1);
	for (at = equals + 2; *at != '\0' && *at != '"'; at++) {
		if (at[0] == '\\' && at[1] != '\0')
			at++;
		if (n + 1 < sizeof(ret->value))
			ret->value[n++] = *at;
	}
	ret->value[n] = '\0';
	*cursor = *at == '"' ? at + 1 : at;
	return true;
}

void sample_label(const struct sample *sample, const char *name, char *dst, size_t size)
{
	struct sample_label label;
	const char *cursor = NULL;

	dst[0] = '\0';
	while (sample && sample_next_label(sample, &cursor, &label)) {
		if (strcmp(label.name, name) == 0)
			snprintf(dst, size, "%s", label.value);
	}
}

const struct sample *histogram_add(struct histogram *sum, const struct snapshot *now,
				   const struct sample *first, const struct snapshot *before)
{
	size_t available = now->count - (size_t)(first - now->samples);
	bool was_reset = false;
	unsigned n = 0;

	do {
		char bound[32];

		sample_label(&first[n], "le", bound, sizeof(bound));
		sum->bound[n] = strtod(bound, NULL);
		was_reset |= first[n].value < snapshot_value(before, first[n].series);
	} while (!isinf(sum->bound[n++]) && n < available && n < HISTOGRAM_BOUNDS_MAX);
	for (unsigned i = 0; i < n; i++)
		sum->calls[i] += was_reset ? first[i].value : sample_increase(&first[i], before);
	sum->count = n;
	return &first[n - 1];
}

double histogram_quantile(const struct histogram *h, double quantile)
{
	double rank = h->count > 0 ? quantile * h->calls[h->count - 1] : 0;
	double lower = 0, below = 0;

	for (unsigned i = 0; rank > 0 && i < h->count; i++) {
		if (isinf(h->bound[i]))
			return lower;
		if (h->calls[i] >= rank)
			return lower +
			       (h->bound[i] - lower) * (rank - below) / (h->calls[i] - below);
		lower = h->bound[i];
		below = h->calls[i];
	}
	return NAN;
}
