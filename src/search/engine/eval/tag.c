/* Iterators over the documents under one key of a tree: a tag, or a missing field. */
#include "eval/eval.h"

struct run {
	struct iterator base;
	const struct tree *tree;
	uint64_t key;
	struct tree_cursor cursor;
	const struct text_search *text;
	double idf;
};

static bool is_under(struct tree_cursor c, uint64_t key)
{
	return c.leaf && tree_key(c) == key;
}

static uint32_t seek(struct iterator *it, uint32_t target)
{
	struct run *r = (struct run *)it;
	if (it->doc == 0)
		r->cursor = tree_seek(r->tree, r->key, target);
	else if (it->doc + 1 == target)
		tree_next(&r->cursor);
	else
		tree_advance(r->tree, &r->cursor, r->key, target);
	return is_under(r->cursor, r->key) ? tree_doc(r->cursor) : DOC_END;
}

static bool contains(struct iterator *it, uint32_t doc)
{
	struct run *r = (struct run *)it;
	struct tree_cursor c = tree_seek(r->tree, r->key, doc);
	return is_under(c, r->key) && tree_doc(c) == doc;
}

static double score(struct iterator *it)
{
	struct run *r = (struct run *)it;
	return r->text ? text_score_term(r->text, it->doc, r->idf, 1) : 0;
}

static struct run *create_run(struct evaluation *e, const struct tree *tree, uint64_t key,
			      uint32_t count)
{
	static const struct iterator_ops ops = { .seek = seek,
						 .score = score,
						 .contains = contains };
	struct run r = { .base = { .ops = &ops,
				   .estimate = count,
				   .is_exact = true,
				   .has_random_access = true },
			 .tree = tree,
			 .key = key };
	search_budget_reserve(e->budget, sizeof(r));
	return mem_memdup(&r, sizeof(r));
}

struct iterator *evaluate_missing(struct evaluation *e, const struct query_node *node)
{
	const struct tree *missing = &e->index->fields[node->field].missing;
	return &create_run(e, missing, 0, (uint32_t)missing->size)->base;
}

struct expansion {
	struct evaluation *e;
	const struct tree *tree;
	struct buf iterators;
};

static void add_tag(void *context, struct arg name, void *value)
{
	struct expansion *x = context;
	const struct tag *tag = value;
	(void)name;
	struct run *r = create_run(x->e, x->tree, (uintptr_t)tag, tag->documents);
	r->text = x->e->plan->mutes_tags ? NULL : &x->e->text;
	r->idf = text_score_idf(&x->e->text, tag->documents);
	buf_append(&x->iterators, &(struct iterator *){ &r->base }, sizeof(void *));
}

struct iterator *evaluate_tag(struct evaluation *e, const struct query_node *node)
{
	const struct field_index *field = &e->index->fields[node->field];
	struct expansion x = { .e = e, .tree = &field->values };
	dictionary_expand(field->tags, &node->tag,
			  &(struct dictionary_visitor){ add_tag, &x, e->budget });
	struct iterator *it = iterator_create_union(&(struct iterator_group){
		.children = (void *)x.iterators.data,
		.count = (uint32_t)(x.iterators.len / sizeof(void *)),
		.weight = node->weight,
		.scores_best_child = e->text.scorer == TEXT_DISMAX,
		.budget = e->budget,
	});
	buf_free(&x.iterators);
	return it;
}
