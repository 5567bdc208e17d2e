/* FT.HYBRID ranks the documents twice, by a text query and by a vector, and fuses the top of each
 * ranking. Both matches run under one lock of the index, and so see the same documents. The fused
 * hits, best first, then pass through the steps of an aggregation. */
#include "aggregate/aggregate.h"

#include <math.h>
#include <stdlib.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/resp/writer.h"

struct fused {
	struct record *record;
	double scores[HYBRID_SCORES]; /* NaN for a ranking that lacks the document */
};

static struct hybrid *hybrid_of(struct search_request *r)
{
	return (struct hybrid *)r;
}

static void rank(struct hybrid *h, const struct search_index *index)
{
	struct search_request *r = &h->aggregate.request;
	struct match_plan text = r->plan;
	text.order = MATCH_BY_SCORE;
	text.limit = h->window;
	text.distance_count = 0;
	text.mutes_tags = true; /* as in Redis: clients put their filters into this query */
	const struct match_plan vector = { .order = MATCH_BY_DISTANCE,
					   .limit = h->window,
					   .is_profiled = text.is_profiled,
					   .query.root = h->vector_root,
					   .distance_names = &h->vector.vector.alias,
					   .distance_count = 1 };
	for (int i = 0; i < HYBRID_RANKINGS; i++) {
		hits_clear(&h->rankings[i]);
		if (search_budget_is_ok(&r->budget))
			match_run(index, i == HYBRID_TEXT ? &text : &vector, &r->budget,
				  &h->rankings[i]);
	}
}

/* These are the formulas of Redis. That of IP grows with the distance. */
static double similarity(enum schema_metric metric, double distance)
{
	if (metric == SCHEMA_L2)
		return 1 / (1 + distance);
	return (1 + (metric == SCHEMA_IP ? distance : 1 - distance)) / 2;
}

static struct fused fused_of(const struct hybrid *h, enum hybrid_score ranking, size_t place)
{
	const struct schema_field *field = &h->aggregate.request.schema->fields[h->vector.field];
	const struct hit *hit = &h->rankings[ranking].at[place];
	struct fused f = { hit->record, { NAN, NAN, NAN } };
	f.scores[ranking] = ranking == HYBRID_TEXT
				    ? hit->score
				    : similarity(field->vector.metric, hit->distances[0]);
	f.scores[HYBRID_COMBINED] = h->is_linear ? h->weights[ranking] * f.scores[ranking]
						 : 1 / (h->constant + (double)(place + 1));
	return f;
}

static int compare_keys(const void *left, const void *right)
{
	const struct fused *a = left, *b = right;
	return word_compare(a->record->key.name, b->record->key.name);
}

static int compare_scores(const void *left, const void *right)
{
	const double a = ((const struct fused *)left)->scores[HYBRID_COMBINED];
	const double b = ((const struct fused *)right)->scores[HYBRID_COMBINED];
	return a == b ? compare_keys(left, right) : a > b ? -1 : 1;
}

/* Fills `all`, which has room for both rankings, and returns the number of documents. */
static size_t fuse(const struct hybrid *h, struct fused *all)
{
	const size_t by_text = h->rankings[HYBRID_TEXT].count;
	size_t count = 0;
	for (; count < by_text; count++)
		all[count] = fused_of(h, HYBRID_TEXT, count);
	qsort(all, by_text, sizeof(*all), compare_keys);
	for (size_t i = 0; i < h->rankings[HYBRID_VECTOR].count; i++) {
		const struct fused f = fused_of(h, HYBRID_VECTOR, i);
		struct fused *same = bsearch(&f, all, by_text, sizeof(f), compare_keys);
		if (same == NULL) {
			all[count++] = f;
			continue;
		}
		same->scores[HYBRID_VECTOR] = f.scores[HYBRID_VECTOR];
		same->scores[HYBRID_COMBINED] += f.scores[HYBRID_COMBINED];
	}
	/* An infinite score can meet a weight of 0, and a NaN could not be sorted. */
	for (size_t i = 0; i < count; i++)
		if (isnan(all[i].scores[HYBRID_COMBINED]))
			all[i].scores[HYBRID_COMBINED] = 0;
	qsort(all, count, sizeof(*all), compare_scores);
	return count;
}

static void match(struct search_request *r, const struct search_index *index)
{
	struct hybrid *h = hybrid_of(r);
	struct hits *hits = &r->hits;
	rank(h, index);
	const size_t most = h->rankings[HYBRID_TEXT].count + h->rankings[HYBRID_VECTOR].count;
	if (most == 0 || !search_budget_reserve(&r->budget, most * (2 * sizeof(struct fused) +
								    sizeof(*hits->at))))
		return;
	struct fused *all = mem_alloc(most * sizeof(*all));
	hits->total = hits->count = fuse(h, all);
	hits->at = mem_alloc(hits->count * sizeof(*hits->at));
	double *column = hits->distances = mem_alloc(hits->count * sizeof(all->scores));
	for (size_t i = 0; i < hits->count; i++) {
		all[i].record->references++;
		hits->at[i] = (struct hit){ all[i].record, all[i].scores[HYBRID_COMBINED], column };
		for (int k = 0; k < HYBRID_SCORES; k++)
			if (h->aliases[k].ptr != NULL)
				*column++ = all[i].scores[k];
	}
	mem_free(all);
}

static void finish(struct search_request *r, struct buf *out)
{
	struct hybrid *h = hybrid_of(r);
	struct reply_rows *rows = &h->aggregate.pipeline.reply;
	const int resp = r->call.resp;
	if (!pipeline_finish(&h->aggregate.pipeline) ||
	    !search_budget_reserve(&r->budget, rows->bytes.len))
		return;
	/* As in Redis, the profile has no label in RESP2. */
	if (resp == 3)
		resp_write_map_head(out, resp, 4 + r->plan.is_profiled);
	else
		resp_write_array_head(out, 2 * 4 + r->plan.is_profiled);
	resp_write_simple(out, "total_results");
	resp_write_int(out, (int64_t)rows->total);
	resp_write_simple(out, "results");
	reply_rows_send_maps(rows, resp, out);
	resp_write_simple(out, "warnings");
	resp_write_array_head(out, 0);
	resp_write_simple(out, "execution_time");
	resp_write_double(out, resp, (double)(clock_mono_ns() - r->times.created_ns) / 1e6);
	if (r->plan.is_profiled)
		profile_write_hybrid(r, &h->rankings[HYBRID_TEXT], &h->rankings[HYBRID_VECTOR],
				     out);
}

static void fini(struct search_request *r)
{
	struct hybrid *h = hybrid_of(r);
	aggregate_fini(r);
	for (int i = 0; i < HYBRID_RANKINGS; i++)
		hits_clear(&h->rankings[i]);
	query_fini(&h->filter);
}

const struct request_ops hybrid_ops = {
	.size = sizeof(struct hybrid),
	.parse = hybrid_parse,
	.match = match,
	.begin = aggregate_begin,
	.consume = aggregate_consume,
	.finish = finish,
	.fini = fini,
};
