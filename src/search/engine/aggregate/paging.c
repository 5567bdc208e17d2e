/* Each page is a request of its own, which matches the keys after those of the page before. Hits
 * are in the order of their keys, and so no document comes twice or without matching then. The last
 * key that matched at the start is the end, even if a client adds keys as it reads.
 *
 * If many keys match, a page tests the index's keys in their order. Otherwise it visits all
 * matches. From the second page on, it then takes a share of them, and the next pages test only the
 * keys that are left over.
 *
 * Invariant: the position changes only when a page is sent. A failed read can be repeated. */
#include "aggregate/aggregate.h"

#include <sys/param.h>

#include "index/index.h"

enum { AHEAD_SHARE = 16 };

/* A vector search and a normalized score depend on all matches, as groups and sorted rows do. */
static bool may_page(const struct aggregate *a)
{
	const struct search_request *r = &a->request;
	const struct plan *plan = &a->plan;
	if (!plan->has_cursor || !r->call.may_page || plan->is_count_only ||
	    query_has_vectors(r->plan.query.root) ||
	    (r->plan.has_scores && r->plan.scorer == TEXT_BM25STD_NORM))
		return false;
	for (const struct step *s = plan->steps; s < plan->steps + plan->step_count; s++) {
		if (s->kind == STEP_GROUP || (s->kind == STEP_ARRANGE &&
					      (s->input_count > 0 || s->limit <= CURSOR_PAGE_ROWS)))
			return false;
	}
	return true;
}

void paging_match(struct aggregate *a, const struct search_index *index)
{
	struct search_request *r = &a->request;
	const struct position *p = a->position;
	struct match_plan plan = r->plan;
	a->plan.is_paged = p != NULL || may_page(a);
	a->is_from_ahead = false;
	a->page_hits = 0;
	if (!a->plan.is_paged) {
		match_run(index, &plan, &r->budget, &r->hits);
		return;
	}
	/* Twice the estimate, because a FILTER and writes remove some. */
	const uint64_t estimate = MAX(a->plan.page_rows, p ? p->page_hits : CURSOR_PAGE_ROWS / 2);
	plan.limit = estimate << MIN(1 + 2 * r->call.short_pages, 31);
	plan.finds_last_key = p == NULL;
	if (p && p->ahead_count - p->ahead_at > plan.limit) {
		a->is_from_ahead = true;
		plan.keys = (struct arguments){ .next = p->ahead + p->ahead_at,
						.left = (uint32_t)plan.limit };
	} else if (p) {
		plan.key_bounds = p->bounds;
		plan.expected = p->matches;
		if (p->matches * MATCH_KEY_TEST_VISITS < index->table.indexed_count)
			plan.limit += p->matches / AHEAD_SHARE;
	}
	match_run(index, &plan, &r->budget, &r->hits);
	a->plan.is_paged = p != NULL || r->hits.total > CURSOR_PAGE_ROWS;
}

bool paging_wants_hits(const struct aggregate *a)
{
	return a->pipeline.reply.count < a->plan.page_rows && !pipeline_is_at_limit(&a->pipeline);
}

bool paging_is_last(struct aggregate *a)
{
	struct search_request *r = &a->request;
	if (a->pipeline.reply.count == a->plan.page_rows)
		return false;
	if (pipeline_is_at_limit(&a->pipeline) ||
	    (!a->is_from_ahead && a->page_hits == r->hits.total))
		return true;
	r->is_short = true;
	return search_fail(&r->budget.error, "The page needs more hits");
}

static uint64_t bytes_of(const struct arg *words, size_t count)
{
	uint64_t bytes = count * (sizeof(*words) + 1);
	for (size_t i = 0; i < count; i++)
		bytes += words[i].len;
	return bytes;
}

static void keep_ahead(struct position *p, const struct aggregate *a, uint64_t bytes_max)
{
	const struct hits *hits = &a->request.hits;
	struct arg *keys = mem_alloc((hits->count - a->page_hits) * sizeof(*keys));
	p->bytes = sizeof(*p) + bytes_of(p->call.args, p->call.count) + bytes_of(p->bounds, 2);
	p->ahead_at = p->ahead_count = 0;
	for (size_t i = a->page_hits; i < hits->count && p->bytes < bytes_max; i++) {
		keys[p->ahead_count] = hits->at[i].record->key.name;
		p->bytes += bytes_of(&keys[p->ahead_count++], 1);
	}
	mem_free(p->ahead);
	p->ahead = words_copy(keys, (uint32_t)p->ahead_count);
	mem_free(keys);
}

struct position *paging_advance(struct aggregate *a, uint64_t bytes_max)
{
	const struct search_request *r = &a->request;
	const size_t seen_bytes = a->plan.step_count * sizeof(*a->pipeline.seen);
	const struct arg taken = r->hits.at[a->page_hits - 1].record->key.name;
	struct position *p = a->position;
	if (!p) {
		p = mem_calloc(1, sizeof(*p) + seen_bytes);
		p->matches = r->hits.total;
		p->call = r->call;
		p->call.args = words_copy(r->call.args, r->call.count);
	}
	struct arg *old = p->bounds;
	p->bounds = words_copy((struct arg[]){ taken, old ? old[1] : r->hits.last->key.name }, 2);
	mem_free(old);
	p->total = a->pipeline.reply.total;
	p->page_hits = a->page_hits;
	memcpy(p->seen, a->pipeline.seen, seen_bytes);
	if (!a->is_from_ahead)
		keep_ahead(p, a, bytes_max);
	else
		while (!word_equals(p->ahead[p->ahead_at++], taken))
			continue;
	return p;
}

void position_destroy(struct position *p)
{
	if (!p)
		return;
	mem_free((void *)p->call.args);
	mem_free(p->bounds);
	mem_free(p->ahead);
	mem_free(p);
}
