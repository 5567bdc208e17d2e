/*
 * Queries. Candidate nodes come from all nodes, from the documents of a filter, or from the graph
 * and the unlinked nodes. Whatever their source, they are ranked exactly: in batches, by the lower
 * bounds of their codes, so that only the rows that could enter the result are read.
 *
 * A graph search that yields too few documents, or costs as much as a scan, is followed by a scan.
 * So the result is never short, and a filter that defeats the graph only doubles the cost.
 */
#include <math.h>
#include <stdlib.h>

#include "bulkhead/base/mem.h"
#include "graph/graph.h"

#define BATCH_NODES 1024
#define POLL_WORK 1024 /* nodes and documents between calls of should_stop() */

/* Up to this many candidates are always scanned: that is cheap, and the answer is exact. */
#define SCAN_ALWAYS_MAX 1000
/* A comparison in the graph costs about as much as this many in a scan. */
#define GRAPH_COST 2
#define EF_MIN 8
#define RANGE_EF_MIN 32

struct search {
	const struct vector_index *ix;
	const struct vector_query *query;
	struct graph_walk walk;
	uint64_t comparisons_max; /* in the graph */
	bool is_range, is_stopped;
	size_t work; /* since the last poll */

	size_t k;
	double limit;            /* no farther document can be in the result */
	struct vector_hit *hits; /* unordered and with duplicates, until trim() */
	size_t count, capacity, trim_at;

	uint32_t *batch;
	size_t batch_count;
};

static bool should_stop(struct search *s, size_t work)
{
	s->work += work;
	if (s->work >= POLL_WORK && !s->is_stopped) {
		s->work = 0;
		s->is_stopped = s->query->should_stop && s->query->should_stop(s->query->arg);
	}
	return s->is_stopped;
}

static bool is_listed(const uint32_t *docs, size_t count, uint32_t doc)
{
	for (; count > 1; count -= count / 2)
		docs += docs[count / 2] <= doc ? count / 2 : 0;
	return count && *docs == doc;
}

static bool doc_passes(const struct vector_query *q, uint32_t doc)
{
	return (!q->has_docs || is_listed(q->docs, q->doc_count, doc)) &&
	       (!q->accepts || q->accepts(q->arg, doc));
}

static bool node_passes(void *search, uint32_t id)
{
	struct search *s = search;
	if (!s->query->has_docs && !s->query->accepts)
		return vnode_is(s->ix, id, NODE_USED);
	for (const struct vector_use *use = vnode_at(s->ix, id)->uses; use && !should_stop(s, 1);
	     use = use->next)
		if (doc_passes(s->query, use->doc))
			return true;
	return false;
}

static int by_doc(const void *a, const void *b)
{
	const struct vector_hit *x = a, *y = b;
	if (x->doc != y->doc)
		return x->doc < y->doc ? -1 : 1;
	return (x->distance > y->distance) - (x->distance < y->distance);
}

static int by_distance(const void *a, const void *b, void *search)
{
	const struct vector_query *q = ((struct search *)search)->query;
	const struct vector_hit *x = a, *y = b;
	if (x->distance != y->distance)
		return x->distance < y->distance ? -1 : 1;
	return q->compare ? q->compare(q->arg, x->doc, y->doc) : by_doc(a, b);
}

/* Reduces the hits to the best k documents, in order. */
static void trim(struct search *s)
{
	if (s->count + s->k == s->trim_at)
		return; /* none is new */
	qsort(s->hits, s->count, sizeof(*s->hits), by_doc);
	size_t count = 1;
	for (size_t i = 1; i < s->count; i++)
		if (s->hits[i].doc != s->hits[count - 1].doc)
			s->hits[count++] = s->hits[i];
	qsort_r(s->hits, count, sizeof(*s->hits), by_distance, s);
	s->count = count < s->k ? count : s->k;
	if (s->count == s->k)
		s->limit = s->hits[s->k - 1].distance;
	s->trim_at = s->count + s->k;
}

static void add_hit(struct search *s, struct vector_hit hit)
{
	bool has_k_in_order = s->trim_at == 2 * s->k;
	if (has_k_in_order && by_distance(&hit, &s->hits[s->k - 1], s) >= 0)
		return;
	MEM_MAKE_ROOM(s->hits, s->count, s->capacity, 32);
	s->hits[s->count++] = hit;
	if (s->count == s->trim_at)
		trim(s);
}

static double as_reported(const struct vector_index *ix, double distance)
{
	return ix->space.type == VECTOR_FLOAT64 ? distance : (float)distance;
}

static void rank_node(struct search *s, uint32_t id)
{
	const struct vector_use *use = vnode_at(s->ix, id)->uses;
	__builtin_prefetch(use);
	double distance;
	vnodes_measure(s->ix, MEASURE_EXACT, s->walk.target, &id, 1, &distance);
	distance = as_reported(s->ix, distance);
	for (; use && distance <= s->limit && !should_stop(s, 1); use = use->next)
		if (doc_passes(s->query, use->doc))
			add_hit(s, (struct vector_hit){ use->doc, distance });
}

static void rank_batch(struct search *s)
{
	double bounds[BATCH_NODES];
	struct candidate space[BATCH_NODES];
	struct candidates heap = { .at = space, .capacity = BATCH_NODES };
	vnodes_measure(s->ix, MEASURE_LOWER_BOUND, s->walk.target, s->batch, s->batch_count,
		       bounds);
	for (size_t i = 0; i < s->batch_count; i++) {
		double bound = as_reported(s->ix, bounds[i]);
		if (bound > s->limit)
			continue;
		__builtin_prefetch(vnode_at(s->ix, s->batch[i]));
		candidates_push(&heap, -bound, s->batch[i]);
	}
	s->walk.comparisons += s->batch_count;
	s->batch_count = 0;
	while (heap.count && -heap.at[0].distance <= s->limit)
		rank_node(s, candidates_pop(&heap).id);
}

static void offer(struct search *s, uint32_t id)
{
	s->batch[s->batch_count++] = id;
	if (s->batch_count == BATCH_NODES)
		rank_batch(s);
}

static void scan_all(struct search *s)
{
	for (uint32_t id = 0; id < s->ix->nodes.end && !should_stop(s, 1); id++)
		if (node_passes(s, id))
			offer(s, id);
}

static void scan_listed(struct search *s)
{
	struct workspace *w = workspace_reset(s->ix->capacity);
	for (size_t i = 0; i < s->query->doc_count && !should_stop(s, 1); i++) {
		const struct vector_doc *d = vdocs_find(s->ix, s->query->docs[i]);
		for (size_t j = 0; d && j < d->count; j++)
			if (workspace_visit(w, d->uses[j].node))
				offer(s, d->uses[j].node);
	}
}

static void scan_unlinked(struct search *s)
{
	size_t words = s->ix->unlinked_count ? bitmap_words(s->ix->nodes.end) : 0;
	for (uint32_t word = 0; word < words; word++) {
		for (uint64_t bits = s->ix->unlinked[word]; bits && !should_stop(s, 1);
		     bits &= bits - 1) {
			uint32_t id = word * 64 + __builtin_ctzll(bits);
			if (node_passes(s, id))
				offer(s, id);
		}
	}
}

static bool should_abort_walk(void *search)
{
	struct search *s = search;
	return should_stop(s, s->ix->config.m) || s->walk.comparisons > s->comparisons_max;
}

/* Tells whether the estimates differ by only their error, as in a tight and distant cluster. */
static bool is_noise(const struct search *s, const struct candidates *found)
{
	struct candidate near = found->at[found->count / 4], far = found->at[found->count - 1];
	return far.distance - near.distance <
	       2 * space_noise(&s->ix->space, s->walk.target, vnode_point(s->ix, far.id));
}

/* Searches the graph. Returns false if that did not give a full result. */
static bool walk_graph(struct search *s)
{
	/* In this order, a node that is being linked is found at least once. */
	scan_unlinked(s);
	uint32_t start = s->ix->entry;
	if (start == NODE_NONE)
		return false;
	start = graph_descend(&s->walk, start, 0);
	for (;;) {
		const struct candidates *found = graph_walk_layer(&s->walk, start, 0);
		if (found->count < s->walk.ef)
			return false;
		start = found->at[0].id;
		if (s->walk.measure == MEASURE_ESTIMATE && is_noise(s, found)) {
			s->walk.measure = MEASURE_EXACT;
			continue;
		}
		for (size_t i = 0; i < found->count && !should_stop(s, 1); i++)
			offer(s, found->at[i].id);
		rank_batch(s);
		trim(s);
		if (s->is_range || s->count == s->k)
			return true;
		s->walk.ef *= 4; /* the nodes belong to too few documents */
	}
}

/* Tells whether to try the graph, and sets the budget for it. */
static bool plan_walk(struct search *s)
{
	const struct vector_index *ix = s->ix;
	const struct vector_query *q = s->query;
	if (ix->config.algorithm == VECTOR_FLAT || q->policy == VECTOR_POLICY_EXACT)
		return false;
	size_t ef = q->ef ? q->ef : ix->config.ef_runtime;
	/* Estimates can swap the last ranks, so more than k nodes are ranked exactly. */
	size_t wanted = s->k + (ix->space.is_quantized ? s->k / 4 : 0);
	size_t ef_min = s->is_range ? RANGE_EF_MIN : wanted > EF_MIN ? wanted : EF_MIN;
	s->walk.ef = ef > ef_min ? ef : ef_min;
	s->comparisons_max = UINT64_MAX;
	if (q->policy == VECTOR_POLICY_GRAPH)
		return true;

	double share = q->has_docs ? fmin(1, (double)q->doc_count / (double)ix->docs.count) : 1;
	double passing = share * ix->nodes.used, unlinked = share * ix->unlinked_count;
	if (passing - unlinked <= SCAN_ALWAYS_MAX)
		return false;
	/* A walk expands about ef / share nodes, and each has about M / 2 unvisited neighbours. */
	double budget = (passing - unlinked) / GRAPH_COST;
	s->comparisons_max = (uint64_t)(unlinked + budget);
	return (double)s->walk.ef / share * ix->config.m / 2 < budget;
}

static void find_hits(struct search *s)
{
	if (s->k > s->ix->docs.count)
		s->k = s->ix->docs.count;
	s->trim_at = s->k;
	if (s->k == 0 || (plan_walk(s) && walk_graph(s)))
		return;
	if (s->query->has_docs)
		scan_listed(s);
	else
		scan_all(s);
	if (s->is_stopped)
		return;
	rank_batch(s);
	trim(s);
}

/* Completes `s`, of which the caller has set the query and the bounds, and runs it. */
static enum vector_status run(struct vector_index *ix, struct search s, struct vector_result *out)
{
	const struct space *space = &ix->space;
	if (isnan(s.limit) || !vector_is_finite(space->type, s.query->vector, space->dim))
		return VECTOR_NOT_FINITE;
	uint32_t batch[BATCH_NODES];
	char *target = mem_alloc(space->row_bytes + space->code_bytes);
	s.ix = s.walk.ix = ix;
	s.batch = batch;
	s.walk.target = (struct point){ target, (void *)(target + space->row_bytes) };
	s.walk.measure = MEASURE_ESTIMATE;
	s.walk.passes = node_passes;
	s.walk.should_abort = should_abort_walk;
	s.walk.arg = &s;
	space_encode(space, s.query->vector, s.walk.target);

	pthread_rwlock_rdlock(&ix->lock);
	find_hits(&s);
	pthread_rwlock_unlock(&ix->lock);

	mem_free(target);
	if (s.is_stopped) {
		mem_free(s.hits);
		return VECTOR_STOPPED;
	}
	*out = (struct vector_result){ s.hits, s.count, s.walk.comparisons };
	return VECTOR_OK;
}

enum vector_status vector_index_nearest(struct vector_index *ix, const struct vector_query *query,
					size_t k, struct vector_result *out)
{
	struct search s = { .query = query, .k = k, .limit = INFINITY, .walk.radius = -INFINITY };
	return run(ix, s, out);
}

enum vector_status vector_index_within(struct vector_index *ix, const struct vector_query *query,
				       double radius, struct vector_result *out)
{
	double epsilon = query->epsilon > 0 ? query->epsilon : ix->config.epsilon;
	struct search s = {
		.query = query,
		.is_range = true,
		.k = SIZE_MAX,
		.limit = as_reported(ix, radius),
		.walk.radius = isnormal(radius) ? radius + fabs(radius) * epsilon : radius,
	};
	return run(ix, s, out);
}
