/* Finds which words of a query each hit owes its match to. In `(a b)|c`, a hit without b owes
 * nothing to a. Few requests need this, so the match records nothing: afterwards each node is
 * evaluated again, for the hits that have matched its parent. */
#include <math.h>
#include <stdlib.h>

#include "eval/eval.h"

struct member {
	uint32_t doc, hit;
};

struct finder {
	struct evaluation *e;
	struct hits *hits;
	struct matched_word **end; /* of the list */
};

static int compare_docs(const void *a, const void *b)
{
	const struct member *x = a, *y = b;
	return (x->doc > y->doc) - (x->doc < y->doc);
}

static void add_word(struct finder *f, const struct query_text *text, uint32_t estimate,
		     const struct member *members, size_t count)
{
	struct evaluation *e = f->e;
	struct arg stem = { 0 };
	if (text->pattern.kind == TEXT_EXACT && !text->is_verbatim)
		stem = stemmer_stem(&e->text.stemmer,
				    e->plan->language ? e->plan->language
						      : e->index->schema->language,
				    text->pattern.text);
	size_t size = sizeof(struct matched_word) + f->hits->count + stem.len;
	if (!search_budget_reserve(e->budget, size))
		return;
	struct matched_word *w = mem_calloc(1, size);
	w->text = text;
	w->rarity = logb(1 + (e->text.document_count + 1.0) / fmax(estimate, 1));
	if (stem.len > 0)
		w->stem = (struct arg){ memcpy(w->is_in_hit + f->hits->count, stem.ptr, stem.len),
					stem.len };
	for (size_t i = 0; i < count; i++)
		w->is_in_hit[members[i].hit] = true;
	*f->end = w;
	f->end = &w->next;
}

/* The members are ordered by document. */
static void visit(struct finder *f, const struct query_node *node, const struct member *members,
		  size_t count)
{
	struct search_budget *budget = f->e->budget;
	if (count == 0 || node->kind == QUERY_NOT || !query_has_words(node) ||
	    !search_budget_reserve(budget, count * sizeof(*members)))
		return;
	struct member *matching = mem_alloc(count * sizeof(*members));
	size_t kept = 0;
	uint64_t bytes = budget->bytes;
	struct iterator *it = evaluate_node(f->e, node);
	for (size_t i = 0; i < count && search_budget_spend(budget, 1); i++)
		if (iterator_seek(it, members[i].doc) == members[i].doc)
			matching[kept++] = members[i];
	uint32_t estimate = it->estimate;
	iterator_destroy(it);
	budget->bytes = bytes;
	if (node->kind == QUERY_TEXT && kept > 0)
		add_word(f, &node->text, estimate, matching, kept);
	for (const struct query_node *child = node->first; child; child = child->next)
		visit(f, child, matching, kept);
	budget->bytes -= count * sizeof(*members);
	mem_free(matching);
}

void matched_words_find(struct evaluation *e, struct hits *hits)
{
	const struct query_node *root = e->plan->query.root;
	if (root->kind == QUERY_KNN)
		root = root->first;
	if (!root || hits->count == 0)
		return;
	struct member *members = mem_alloc(hits->count * sizeof(*members));
	for (uint32_t i = 0; i < hits->count; i++)
		members[i] =
			(struct member){ table_find(&e->index->table, hits->at[i].record->key.name),
					 i };
	qsort(members, hits->count, sizeof(*members), compare_docs);
	visit(&(struct finder){ e, hits, &hits->words }, root, members, hits->count);
	mem_free(members);
}
