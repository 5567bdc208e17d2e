/* Turns a query into iterators, ranks their matches, and takes references to the best records. */
#include <sys/param.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/panic.h"
#include "eval/eval.h"

/* The iterators of a query, or of the filter of a KNN. */
struct matcher {
	struct iterator *scored;   /* the query itself */
	struct iterator *filtered; /* within FILTER, GEOFILTER and INKEYS; it owns the other */
};

static struct iterator *evaluate_group(struct evaluation *e, const struct query_node *node)
{
	struct iterator_group group = { .children = mem_calloc(node->child_count, sizeof(void *)),
					.weight = node->weight,
					.budget = e->budget };
	for (const struct query_node *child = node->first; child; child = child->next)
		group.children[group.count++] = evaluate_node(e, child);
	struct iterator *it;
	if (node->kind == QUERY_AND) {
		group.slop = node->proximity.slop;
		group.is_in_order = node->proximity.is_ordered;
		it = iterator_create_intersection(&group);
	} else {
		group.scores_best_child = e->text.scorer == TEXT_DISMAX;
		it = iterator_create_union(&group);
	}
	mem_free(group.children);
	return it;
}

static struct iterator *open_node(struct evaluation *e, const struct query_node *node)
{
	if (!search_budget_is_ok(e->budget) || !search_budget_spend(e->budget, 8))
		return iterator_create_empty();
	switch (node->kind) {
	case QUERY_NOTHING:
		return iterator_create_empty();
	case QUERY_ALL:
		return evaluate_all(e, node, NULL);
	case QUERY_NOT:
	case QUERY_OPTIONAL:
		return evaluate_all(e, node, evaluate_node(e, node->first));
	case QUERY_AND:
	case QUERY_OR:
		return evaluate_group(e, node);
	case QUERY_TEXT:
		return text_search_open(&e->text, node);
	case QUERY_TAG:
		return evaluate_tag(e, node);
	case QUERY_NUMERIC:
	case QUERY_GEO:
		return evaluate_range(e, node);
	case QUERY_MISSING:
		return evaluate_missing(e, node);
	case QUERY_VECTOR_RANGE:
		return evaluate_vector_range(e, node);
	case QUERY_KNN:
		break;
	}
	BH_NEVER("KNN below the root of a query");
}

struct iterator *evaluate_node(struct evaluation *e, const struct query_node *node)
{
	struct probe *parent = e->probe;
	if (!parent)
		return open_node(e, node);
	struct probe *probe = e->probe = probe_open(parent, node, e->budget);
	struct iterator *it = probe_attach(probe, open_node(e, node));
	e->probe = parent;
	return it;
}

static struct iterator *evaluate_keys(struct evaluation *e, struct arguments keys)
{
	struct probe *probe = probe_open(e->probe, NULL, e->budget);
	struct buf ids = { 0 };
	for (uint32_t i = 0; i < keys.left && search_budget_spend(e->budget, 8); i++) {
		uint32_t doc = table_find(&e->index->table, keys.next[i]);
		if (doc)
			buf_append(&ids, &doc, sizeof(doc));
	}
	return probe_attach(probe, evaluate_ids(e, &ids, 0));
}

static bool has_filters(const struct match_plan *plan)
{
	return plan->filter_count > 0 || plan->keys.next;
}

static struct matcher open_filtered(struct evaluation *e, const struct query_node *node)
{
	static const struct query_node intersection = { .kind = QUERY_AND };
	const struct match_plan *plan = e->plan;
	struct probe *parent = e->probe;
	e->probe = probe_open(parent, &intersection, e->budget);
	struct matcher m = { .scored = evaluate_node(e, node) };
	struct iterator_group group = { .children =
						mem_calloc(plan->filter_count + 2, sizeof(void *)),
					.slop = QUERY_SLOP_ANY,
					.budget = e->budget };
	group.children[group.count++] = m.scored;
	for (uint32_t i = 0; i < plan->filter_count; i++)
		group.children[group.count++] = evaluate_node(e, &plan->filters[i]);
	if (plan->keys.next)
		group.children[group.count++] = evaluate_keys(e, plan->keys);
	m.filtered = probe_attach(e->probe, iterator_create_intersection(&group));
	e->probe = parent;
	mem_free(group.children);
	return m;
}

/* Reads the clock only for a profile. */
static uint64_t now_ns(const struct evaluation *e)
{
	return e->plan->is_profiled ? clock_mono_ns() : 0;
}

static struct matcher open_matcher(struct evaluation *e, const struct query_node *node)
{
	uint64_t begun_ns = now_ns(e);
	struct matcher m;
	if (has_filters(e->plan))
		m = open_filtered(e, node);
	else
		m.filtered = m.scored = evaluate_node(e, node);
	e->profile->open_ns = now_ns(e) - begun_ns;
	return m;
}

static bool needs_scores(const struct match_plan *plan)
{
	return plan->limit > 0 && (plan->has_scores || plan->order == MATCH_BY_SCORE);
}

static double score_payload(const struct evaluation *e, uint32_t doc)
{
	struct arg field = e->index->schema->payload_field, payload;
	if (!field.ptr ||
	    !document_find(e->index->table.rows[doc].record->document, field, &payload))
		return 0;
	search_budget_spend(e->budget, payload.len / 16);
	return text_score_hamming(payload, e->plan->payload);
}

/* The iterator is at the document, or NULL for a KNN without a filter. */
static inline double score(struct evaluation *e, struct iterator *it, uint32_t doc)
{
	const struct schema *s = e->index->schema;
	if (e->text.scorer == TEXT_HAMMING)
		return score_payload(e, doc);
	double sum = it ? iterator_score(it) : text_score_filter(&e->text);
	if (it && text_score_uses_distance(&e->text))
		sum /= iterator_distance(probe_unwrap(it));
	double own = s->score_field.ptr ? e->index->table.rows[doc].record->score : s->score;
	return text_score_finish(&e->text, doc, sum, own);
}

static const struct neighbours *named_neighbours(const struct evaluation *e, uint32_t distance)
{
	const struct neighbours *n = e->neighbours;
	while (n && !word_equals(n->node->vector.alias, e->plan->distance_names[distance]))
		n = n->next;
	return n;
}

/* Among equal scores, the hits of the last vector clause come nearest first. */
static void begin_ranking(struct ranking *r, const struct evaluation *e)
{
	bool is_named = e->plan->order == MATCH_BY_DISTANCE;
	ranking_init(r, e, is_named ? named_neighbours(e, e->plan->sort_by) : e->neighbours);
}

/* Ranks the matches of `it`, which has `scored` in it. */
static void offer_matches(struct ranking *r, struct evaluation *e, struct iterator *scored,
			  struct iterator *it)
{
	const bool is_scored = needs_scores(e->plan);
	for (uint32_t doc = 0;
	     (doc = iterator_seek(it, doc + 1)) != DOC_END && search_budget_spend(e->budget, 1);)
		ranking_offer(r, doc, is_scored ? score(e, scored, doc) : 0);
}

/* Ranks the matches among `count` keys, from a position in their order on. */
static void offer_keys(struct ranking *r, struct evaluation *e, uint64_t position, uint64_t count)
{
	const uint64_t other_bytes = e->budget->bytes - r->capacity * sizeof(*r->at);
	struct tree_cursor c = tree_at(&e->index->table.by_key, position);
	struct buf ids = { 0 };
	for (; count > 0 && search_budget_spend(e->budget, 1); count--, tree_next(&c))
		buf_append(&ids, &(uint32_t){ tree_doc(c) }, sizeof(uint32_t));
	const struct matcher m = open_matcher(e, e->plan->query.root);
	struct iterator *both[] = { m.filtered, evaluate_ids(e, &ids, 0) };
	struct iterator *it = iterator_create_intersection(&(struct iterator_group){
		.children = both, .count = 2, .slop = QUERY_SLOP_ANY, .budget = e->budget });
	offer_matches(r, e, m.scored, it);
	iterator_destroy(it);
	e->budget->bytes = other_bytes + r->capacity * sizeof(*r->at);
}

/* Keys that are yet to be tested, as positions in their order. */
struct walk {
	uint64_t first, end;
	uint64_t tests_left;
};

/* Tests keys from one end until `wanted` match or none is left. Returns false if it gives up. */
static bool walk_keys(struct ranking *r, struct evaluation *e, struct walk *w, uint64_t wanted,
		      uint64_t batch, bool is_backward)
{
	for (wanted += r->total; r->total < wanted && w->first < w->end; batch *= 4) {
		batch = MIN(batch, w->end - w->first);
		if (batch > w->tests_left || !search_budget_is_ok(e->budget))
			return false;
		w->tests_left -= batch;
		offer_keys(r, e, is_backward ? w->end - batch : w->first, batch);
		w->end -= is_backward ? batch : 0;
		w->first += is_backward ? 0 : batch;
	}
	return true;
}

/* Finds a cursor's page by testing the keys in their order, if the query has so many matches that
 * this takes fewer steps than a visit of all. Returns false otherwise, with an empty ranking. */
static bool rank_page(struct ranking *r, struct evaluation *e, uint64_t matches)
{
	enum { LAST_KEYS = 16 };
	const struct table *t = &e->index->table;
	const struct arg *bounds = e->plan->key_bounds;
	if (e->plan->order != MATCH_BY_KEY || r->wanted >= matches)
		return false;
	struct walk w = { bounds ? table_count_until(t, bounds[0]) : 0,
			  bounds ? table_count_until(t, bounds[1]) : t->indexed_count,
			  matches / MATCH_KEY_TEST_VISITS };
	const uint64_t batch = r->wanted * t->indexed_count / matches + 1;
	if (!walk_keys(r, e, &w, r->wanted, batch, false) ||
	    !walk_keys(r, e, &w, e->plan->finds_last_key, LAST_KEYS, true)) {
		ranking_fini(r);
		begin_ranking(r, e);
		return false;
	}
	r->total = bounds ? r->total + (w.first < w.end) : matches;
	return true;
}

static void rank_matches(struct ranking *r, struct evaluation *e, const struct query_node *root)
{
	const struct match_plan *plan = e->plan;
	struct matcher m = open_matcher(e, root);
	begin_ranking(r, e);
	const bool is_counted = plan->finds_last_key && m.filtered->is_exact;
	if (root->kind == QUERY_ALL && r->wanted == 0 && !has_filters(plan))
		r->total = e->index->table.indexed_count;
	else if (!rank_page(r, e, is_counted ? m.filtered->estimate : plan->expected))
		offer_matches(r, e, m.scored, m.filtered);
	iterator_destroy(m.filtered);
}

/* Returns the memory that the sink has taken. */
static uint64_t pass_matches(struct ranking *r, struct evaluation *e, const struct query_node *root)
{
	enum { BATCH = 1024 };
	struct matcher m = open_matcher(e, root);
	uint32_t docs[BATCH], doc = 0;
	uint64_t bytes = 0;
	begin_ranking(r, e);
	while (doc != DOC_END && search_budget_is_ok(e->budget)) {
		size_t count = 0;
		while (count < BATCH && (doc = iterator_seek(m.filtered, doc + 1)) != DOC_END)
			docs[count++] = doc;
		const uint64_t before = e->budget->bytes;
		e->plan->sink.take(e->plan->sink.arg, docs, count);
		bytes += e->budget->bytes - before;
		r->total += count;
	}
	iterator_destroy(m.filtered);
	return bytes;
}

static void rank_nearest(struct ranking *r, struct evaluation *e, const struct query_node *root)
{
	static const struct query_node all = { .kind = QUERY_ALL };
	const struct query_node *filter = root->first ? root->first : &all;
	struct matcher m = { 0 };
	struct probe *probe = e->probe = probe_open(e->probe, root, e->budget);
	if (filter->kind != QUERY_ALL || has_filters(e->plan))
		m = open_matcher(e, filter);
	const struct neighbours *nearest = neighbours_find(e, root, m.filtered);
	if (m.filtered)
		iterator_destroy(m.filtered);
	probe_close(probe);
	if (probe)
		probe->reads = probe->estimate = (uint32_t)nearest->count;
	e->probe = NULL;

	/* A second pass over the filter scores only the documents that were chosen. */
	bool is_scored = needs_scores(e->plan);
	struct iterator *it =
		is_scored && filter->kind != QUERY_ALL ? evaluate_node(e, filter) : NULL;
	begin_ranking(r, e);
	for (size_t i = 0; i < nearest->count && search_budget_spend(e->budget, 4); i++) {
		uint32_t doc = nearest->at[i].doc;
		if (it && iterator_seek(it, doc) != doc) {
			BH_ASSERT(!search_budget_is_ok(e->budget));
			break;
		}
		ranking_offer(r, doc, is_scored ? score(e, it, doc) : 0);
	}
	if (it)
		iterator_destroy(it);
}

/* The best score can be infinite. */
static double normalize(double score, double best)
{
	return score == best ? 1 : score / best;
}

static void take_hits(const struct evaluation *e, const struct ranking *r, struct hits *hits)
{
	size_t count = r->count > e->plan->offset ? r->count - e->plan->offset : 0;
	size_t width = e->plan->distance_count;
	hits->total = r->total;
	if (count == 0 || !search_budget_reserve(e->budget, count * (sizeof(struct hit) +
								     width * sizeof(double))))
		return;
	const struct candidate *page = r->at + e->plan->offset;
	bool is_normalized = e->plan->scorer == TEXT_BM25STD_NORM && r->best_score > 0;
	hits->count = count;
	if (r->last_doc) {
		hits->last = e->index->table.rows[r->last_doc].record;
		hits->last->references++;
	}
	hits->at = mem_alloc(count * sizeof(*hits->at));
	hits->distances = mem_alloc(count * width * sizeof(*hits->distances));
	for (size_t i = 0; i < count; i++) {
		hits->at[i] = (struct hit){ .record = e->index->table.rows[page[i].doc].record,
					    .score = is_normalized ? normalize(page[i].score,
									       r->best_score)
								   : page[i].score,
					    .distances = hits->distances + i * width };
	}
	for (size_t i = 0; i < count; i++) {
		hits_prefetch(hits, i, 1);
		hits->at[i].record->references++;
	}
	for (uint32_t k = 0; k < width; k++) {
		const struct neighbours *n = named_neighbours(e, k);
		for (size_t i = 0; i < count; i++)
			hits->distances[i * width + k] = neighbours_distance(n, page[i].doc);
	}
}

void match_run(const struct search_index *index, const struct match_plan *plan,
	       struct search_budget *budget, struct hits *hits)
{
	struct evaluation e = {
		.index = index,
		.plan = plan,
		.budget = budget,
		.text = { .index = index->text,
			  .budget = budget,
			  .scorer = plan->scorer,
			  .document_count = index->table.indexed_count,
			  .language = plan->language },
		.profile = &hits->profile,
		.probe = plan->is_profiled ? &hits->profile.top : NULL,
	};
	uint64_t bytes_before = budget->bytes, begun_ns = now_ns(&e);
	text_search_init(&e.text);
	struct ranking ranking;
	if (plan->query.root->kind == QUERY_KNN)
		rank_nearest(&ranking, &e, plan->query.root);
	else if (plan->sink.take)
		bytes_before += pass_matches(&ranking, &e, plan->query.root);
	else
		rank_matches(&ranking, &e, plan->query.root);
	uint64_t matched_ns = now_ns(&e);
	ranking_sort(&ranking);
	budget->bytes = bytes_before; /* only the hits outlive the match */
	take_hits(&e, &ranking, hits);
	ranking_fini(&ranking);
	hits->profile.match_ns = matched_ns - begun_ns - hits->profile.open_ns;
	hits->profile.sort_ns = now_ns(&e) - matched_ns;
	e.probe = NULL;
	if (plan->needs_words)
		matched_words_find(&e, hits);
	neighbours_destroy(e.neighbours);
	text_search_fini(&e.text);
}

void hits_clear(struct hits *hits)
{
	for (size_t i = 0; i < hits->count; i++) {
		hits_prefetch(hits, i, 1);
		record_release(hits->at[i].record);
	}
	record_release(hits->last);
	mem_free(hits->at);
	mem_free(hits->distances);
	for (struct matched_word *w = hits->words, *next; w; w = next) {
		next = w->next;
		mem_free(w);
	}
	probe_fini(&hits->profile.top);
	*hits = (struct hits){ 0 };
}

int match_find_distance(const struct match_plan *plan, struct arg name)
{
	for (uint32_t i = 0; i < plan->distance_count; i++)
		if (word_equals(plan->distance_names[i], name))
			return (int)i;
	return -1;
}
