/* KNN and VECTOR_RANGE. */
#include <math.h>
#include <stdlib.h>

#include "eval/eval.h"

/* A graph search asks about some hundred documents if most pass the filter. That is cheaper than a
 * list of all that pass, if those are at least BROAD_MATCHES_MIN and one in BROAD_SHARE. */
enum { BROAD_MATCHES_MIN = 16384, BROAD_SHARE = 8, SAMPLES = 64 };

struct vector_search {
	struct evaluation *e;
	struct iterator *filter;
};

static bool accepts(void *context, uint32_t doc)
{
	struct iterator *filter = ((struct vector_search *)context)->filter;
	return filter->ops->contains(filter, doc);
}

static int compare_keys(void *context, uint32_t a, uint32_t b)
{
	return table_compare(&((struct vector_search *)context)->e->index->table, a, b);
}

static bool should_stop(void *context)
{
	return !search_budget_poll(((struct vector_search *)context)->e->budget);
}

static int compare_docs(const void *a, const void *b)
{
	const struct vector_hit *x = a, *y = b;
	return (x->doc > y->doc) - (x->doc < y->doc);
}

static bool is_broad(struct vector_search *s, const struct query_node *node)
{
	const struct search_index *index = s->e->index;
	if (index->schema->fields[node->field].vector.algorithm != SCHEMA_HNSW ||
	    node->vector.policy == VECTOR_POLICY_EXACT || !s->filter->has_random_access ||
	    s->filter->estimate < BROAD_MATCHES_MIN)
		return false;
	uint32_t passed = 0;
	for (uint32_t i = 0; i < SAMPLES; i++) {
		uint32_t fraction = i * 0x9e3779b9; /* the golden ratio avoids periodic data */
		uint32_t doc = 1 + (uint32_t)((uint64_t)fraction * index->table.last_id >> 32);
		passed += bitmap_has(index->table.indexed, doc) && accepts(s, doc);
	}
	return passed * BROAD_SHARE >= SAMPLES;
}

static void list_matches(struct vector_search *s, struct buf *ids)
{
	for (uint32_t doc = 0; (doc = iterator_seek(s->filter, doc + 1)) != DOC_END &&
			       search_budget_spend(s->e->budget, 1);)
		buf_append(ids, &doc, sizeof(doc));
}

static struct vector_result run(struct vector_search *s, const struct query_node *node)
{
	const struct query_vector *v = &node->vector;
	struct vector_query query = { .vector = v->blob.ptr,
				      .ef = v->ef_runtime,
				      .epsilon = v->epsilon,
				      .policy = v->policy,
				      .compare = compare_keys,
				      .should_stop = should_stop,
				      .arg = s };
	struct buf ids = { 0 };
	if (s->filter && is_broad(s, node)) {
		query.accepts = accepts;
	} else if (s->filter) {
		list_matches(s, &ids);
		query.has_docs = true;
		query.docs = (const void *)ids.data;
		query.doc_count = ids.len / sizeof(*query.docs);
	}
	struct vector_index *vectors = s->e->index->fields[node->field].vectors;
	struct vector_result result = { 0 };
	enum vector_status status = VECTOR_STOPPED;
	if (!should_stop(s))
		status = node->kind == QUERY_KNN
				 ? vector_index_nearest(vectors, &query, v->k, &result)
				 : vector_index_within(vectors, &query, v->radius, &result);
	if (status == VECTOR_NOT_FINITE)
		search_fail(&s->e->budget->error,
			    "Error parsing vector similarity query: "
			    "the query vector has an element that is NaN or infinite");
	buf_free(&ids);
	return result;
}

const struct neighbours *neighbours_find(struct evaluation *e, const struct query_node *node,
					 struct iterator *filter)
{
	/* The filter of a KNN is evaluated twice, and the graph can change in between. */
	for (const struct neighbours *n = e->neighbours; n; n = n->next)
		if (n->node == node)
			return n;
	struct vector_result result = run(&(struct vector_search){ e, filter }, node);
	if (!search_budget_reserve(e->budget, result.count * sizeof(*result.hits)))
		result.count = 0;
	if (result.count > 0)
		qsort(result.hits, result.count, sizeof(*result.hits), compare_docs);
	struct neighbours n = { node, result.hits, result.count, e->neighbours };
	e->neighbours = mem_memdup(&n, sizeof(n));
	return e->neighbours;
}

struct iterator *evaluate_vector_range(struct evaluation *e, const struct query_node *node)
{
	const struct neighbours *n = neighbours_find(e, node, NULL);
	struct buf ids = { 0 };
	for (size_t i = 0; i < n->count; i++)
		buf_append(&ids, &n->at[i].doc, sizeof(n->at[i].doc));
	return evaluate_ids(e, &ids, node->weight * text_score_filter(&e->text));
}

double neighbours_distance(const struct neighbours *n, uint32_t doc)
{
	if (!n || n->count == 0)
		return NAN;
	const struct vector_hit *hit = bsearch(&(struct vector_hit){ .doc = doc }, n->at, n->count,
					       sizeof(*hit), compare_docs);
	return hit ? hit->distance : NAN;
}

void neighbours_destroy(struct neighbours *first)
{
	for (struct neighbours *next; first; first = next) {
		next = first->next;
		mem_free(first->at);
		mem_free(first);
	}
}
