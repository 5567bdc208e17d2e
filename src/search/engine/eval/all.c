/* The iterators that walk all documents: `*`, a negation and an optional clause. */
#include "eval/eval.h"

struct all {
	struct iterator base;
	struct evaluation *e;
	const struct query_node *node;
	struct iterator *child;
};

static uint32_t seek(struct iterator *it, uint32_t target)
{
	struct all *a = (struct all *)it;
	const struct table *t = &a->e->index->table;
	while (search_budget_spend(a->e->budget, 1)) {
		uint32_t doc = bitmap_next(t->indexed, target, t->last_id + 1);
		if (doc == DOC_END || a->node->kind != QUERY_NOT ||
		    iterator_seek(a->child, doc) != doc)
			return doc;
		target = doc + 1;
	}
	return DOC_END;
}

static bool contains(struct iterator *it, uint32_t doc)
{
	struct all *a = (struct all *)it;
	return a->node->kind != QUERY_NOT || !a->child->ops->contains(a->child, doc);
}

static bool child_matches(struct all *a)
{
	return a->child && iterator_seek(a->child, a->base.doc) == a->base.doc;
}

static double score(struct iterator *it)
{
	struct all *a = (struct all *)it;
	if (!a->child)
		return a->node->weight * text_score_term(&a->e->text, it->doc, 1, 1);
	return child_matches(a) ? a->node->weight * iterator_score(a->child) : 0;
}

static void add_positions(struct iterator *it, struct positions *out)
{
	struct all *a = (struct all *)it;
	if (child_matches(a) && a->child->ops->positions)
		a->child->ops->positions(a->child, out);
}

static void fini(struct iterator *it)
{
	struct all *a = (struct all *)it;
	if (a->child)
		iterator_destroy(a->child);
}

struct iterator *evaluate_all(struct evaluation *e, const struct query_node *node,
			      struct iterator *child)
{
	static const struct iterator_ops ops = {
		.seek = seek,
		.score = score,
		.positions = add_positions,
		.contains = contains,
		.fini = fini,
	};
	struct all a = { .base = { .ops = &ops,
				   .estimate = e->index->table.indexed_count,
				   .is_exact = node->kind != QUERY_NOT,
				   .has_random_access =
					   node->kind != QUERY_NOT || child->has_random_access },
			 .e = e,
			 .node = node,
			 .child = child };
	return mem_memdup(&a, sizeof(a));
}
