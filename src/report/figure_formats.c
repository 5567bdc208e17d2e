/* The form of figures in the metrics and in JSON. */
#include <string.h>

#include "bulkhead/base/json.h"

#include "report-local.h"

static double metric_value(const struct figure *f)
{
	switch (f->type) {
	case FIGURE_TEXT:
		return 1;
	case FIGURE_REAL:
	case FIGURE_PERCENT:
		return f->real;
	case FIGURE_SIZE:
		return (double)(uint64_t)f->number;
	case FIGURE_MILLISECONDS:
		return (double)f->number / 1e3;
	case FIGURE_MICROSECONDS:
	case FIGURE_CPU_TIME:
		return (double)f->number / 1e6;
	default:
		return (double)f->number;
	}
}

void figures_write_metrics(const struct figures *all, struct metrics_writer *w)
{
	const size_t shared = w->labels.len;

	for (const struct figure *f = all->figure; f < all->figure + all->count; f++) {
		if (!f->metric || (f->type == FIGURE_TEXT && f->text[0] == '\0'))
			continue;
		if (f->label)
			metrics_label(w, f->label,
				      f->type == FIGURE_TEXT ? f->text : f->label_value);
		metrics_sample(w, f->metric, f->help, metric_value(f));
		w->labels.len = shared;
	}
	buf_clear(&w->labels);
}

void figures_write_json(const struct figures *all, const char *object, struct buf *out)
{
	for (const struct figure *f = all->figure; f < all->figure + all->count; f++) {
		if (!f->json || strcmp(f->object ? f->object : "", object ? object : "") != 0)
			continue;
		if (f->type == FIGURE_TEXT)
			json_put_string(out, f->json, f->text);
		else if (f->type == FIGURE_FLAG)
			json_put_bool(out, f->json, f->number != 0);
		else if (f->type == FIGURE_REAL || f->type == FIGURE_PERCENT)
			json_put_double(out, f->json, f->real, 4);
		else
			json_put_int(out, f->json, f->number);
	}
}

void figures_write_object(const struct figures *all, const char *object, struct buf *out)
{
	json_begin_object(out, object);
	figures_write_json(all, object, out);
	json_end_object(out);
}
