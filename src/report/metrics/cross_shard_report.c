/* Names are written in the syntax of patterns, which is printable ASCII. */
#include "metrics/metrics-local.h"

#include <stdlib.h>

#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/json.h"
#include "bulkhead/base/mem.h"

struct row {
	const struct key_family *family;
	const char *advice;
};

struct report {
	const struct cross_shard_query *query;
	struct colocate_advice advice;
	double requests, cross_shard;
	unsigned count;
	struct row row[FAMILIES_MAX];
};

static int compare_rows(const void *left, const void *right)
{
	const double a = ((const struct row *)left)->family->cross_shard_weight;
	const double b = ((const struct row *)right)->family->cross_shard_weight;

	return (a < b) - (a > b);
}

static void collect(struct report *r, const struct key_families *f)
{
	const bool needs_tags = cluster_mode(r->query->settings).has_cluster_protocol;

	colocate_advise(f, r->query->settings->colocate, &r->advice);
	if (needs_tags)
		r->advice.value[0] = '\0';
	for (unsigned i = 0; i < f->request_count; i++) {
		r->requests += f->request[i].weight;
		r->cross_shard += f->request[i].sample->is_cross_shard ? f->request[i].weight : 0;
	}
	for (unsigned i = 0; i < f->count; i++) {
		/* Nothing is known about the names in the first family. */
		const char *advice =
			i > 0 && key_family_is_spread(&f->family[i]) ? "keep spread" : "none";

		if (r->advice.is_helped[i])
			advice = needs_tags ? "hash tag" : "colocate";
		if (f->family[i].cross_shard_weight > 0)
			r->row[r->count++] = (struct row){ &f->family[i], advice };
	}
	qsort(r->row, r->count, sizeof(*r->row), compare_rows);
	if (r->count > r->query->rows_max)
		r->count = (unsigned)r->query->rows_max;
}

static void append_pattern(struct buf *out, const struct key_family *family)
{
	colocate_escape(out, family->prefix.ptr, family->prefix.len);
	buf_append_str(out, family->has_ids ? "*" : "");
}

static void format_text(const struct report *r, struct buf *out)
{
	buf_printf(out, "\nabout %.1f%% of the requests with keys needed several shards\n",
		   100 * r->cross_shard / r->requests);
	buf_printf(out, "\n%10s  %-11s  names\n", "per second", "advice");
	for (const struct row *row = r->row; row < r->row + r->count; row++) {
		buf_printf(out, "%10.1f  %-11s  ",
			   row->family->cross_shard_weight / (double)r->query->seconds,
			   row->advice);
		if (row->family->prefix.len > 0)
			append_pattern(out, row->family);
		else
			buf_append_str(out, "(other names)");
		buf_append_str(out, "\n");
	}
	if (r->advice.is_rule_full)
		buf_append_str(out, "\nSome patterns do not fit into colocate; "
				    "remove unused ones, or use hash tags.\n");
	if (r->advice.value[0] == '\0')
		return;
	buf_append_str(out, "\nAnother placement rule would keep related keys on one shard.\n");
	colocate_advice_write_remedy(&r->advice, r->query->settings, out);
}

static void format_json(const struct report *r, struct buf *out)
{
	struct buf names = { 0 };

	json_begin_object(out, "cross_shard");
	json_put_double(out, "share", r->count > 0 ? r->cross_shard / r->requests : 0, 3);
	json_put_string(out, "colocate", r->advice.value);
	json_begin_array(out, "prefixes");
	for (const struct row *row = r->row; row < r->row + r->count; row++) {
		buf_clear(&names);
		append_pattern(&names, row->family);
		buf_append(&names, "", 1);
		json_begin_row(out);
		json_put_string(out, "names", names.data);
		json_put_double(out, "per_second",
				row->family->cross_shard_weight / (double)r->query->seconds, 6);
		json_put_string(out, "advice", row->advice);
		json_end_object(out);
	}
	json_end_rows(out);
	json_end_object(out);
	buf_free(&names);
}

void cross_shard_report(const struct cross_shard_query *query, struct buf *out)
{
	struct key_families *families = key_families_create(query->sets, query->set_count);
	struct report r = { .query = query };

	collect(&r, families);
	if (query->is_json)
		format_json(&r, out);
	else if (r.count > 0)
		format_text(&r, out);
	mem_free(families);
}
