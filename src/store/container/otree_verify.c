/* The structural check of an ordered tree that may be damaged. It trusts nothing: no node is
 * looked at before the caller's check has said that a block of that size begins there, no item is
 * compared before the caller has seen it, and the loops end when more nodes have been met than the
 * tree counts. */
#include "container/otree-local.h"

#include <string.h>

struct frame {
	const struct otree_inner *inner;
	uint32_t next;  /* child to look at */
	uint64_t count; /* items that the parent says are below */
	uint64_t found;
};

struct walk {
	const struct otree *t;
	const struct otree_type *type;
	const struct otree_check *check;
	struct frame frame[OTREE_DEPTH_MAX];
	uint32_t depth; /* frames in use */
	uint64_t nodes;
	const struct otree_leaf *leaf; /* the last one seen */
	/* Of the next leaf, what the inner nodes say is its first item's key; NULL: nothing. */
	const void *first_key;
	const char *why;
};

static bool fail(struct walk *w, const char *why)
{
	w->why = why;
	return false;
}

static bool check_block(struct walk *w, const void *ptr, uint64_t bytes)
{
	if (ptr == NULL)
		return fail(w, "otree: a node is missing");
	if (w->nodes++ == w->t->nodes)
		return fail(w, "otree: more nodes than counted");
	if (w->check->block != NULL && !w->check->block(ptr, bytes, w->check->arg))
		return fail(w, "otree: a node is no block of its own");
	return true;
}

static int compare_items(const struct otree_type *type, const void *a, const void *b)
{
	return type->compare_items != NULL ? type->compare_items(a, b) : type->compare(a, b);
}

static bool check_items(struct walk *w, const struct otree_leaf *leaf)
{
	const struct otree_type *type = w->type;
	const void *before = NULL;
	if (w->leaf != NULL)
		before = otree_leaf_item(type, w->leaf, w->leaf->count - 1);
	for (uint32_t i = 0; i < leaf->count; i++) {
		void *item = otree_leaf_item(type, leaf, i);
		if (w->check->item != NULL && !w->check->item(item, w->check->arg))
			return fail(w, "otree: an item is damaged");
		if (before != NULL && compare_items(type, before, item) >= 0)
			return fail(w, "otree: items are out of order");
		before = item;
	}
	return true;
}

static bool check_leaf(struct walk *w, const struct otree_leaf *leaf, uint64_t count)
{
	uint32_t cap = w->t->depth == 0 ? w->t->leaf_cap : otree_leaf_cap(w->type);
	if (!check_block(w, leaf, otree_leaf_bytes(w->type, cap)))
		return false;
	if (leaf->count == 0 || leaf->count > cap || leaf->count != count)
		return fail(w, "otree: a leaf's count is wrong");
	if (leaf->prev != w->leaf || (w->leaf != NULL && w->leaf->next != leaf))
		return fail(w, "otree: a leaf's links are wrong");
	if (w->first_key != NULL &&
	    memcmp(w->first_key, leaf->items, otree_key_bytes(w->type)) != 0)
		return fail(w, "otree: an inner node's key is not that of the smallest item");
	w->first_key = NULL;
	if (!check_items(w, leaf))
		return false;
	w->leaf = leaf;
	return true;
}

static bool enter(struct walk *w, const struct otree_inner *inner, uint64_t count)
{
	if (!check_block(w, inner, OTREE_INNER_BYTES))
		return false;
	uint32_t least = w->depth == 0 ? 2 : 1;
	if (inner->count < least || inner->count > otree_inner_cap(w->type))
		return fail(w, "otree: an inner node's count is wrong");
	w->frame[w->depth++] = (struct frame){ .inner = inner, .count = count };
	return true;
}

/* Goes to the next child of the innermost frame, or leaves it. */
static bool step(struct walk *w)
{
	struct frame *f = &w->frame[w->depth - 1];
	if (f->next == f->inner->count) {
		if (f->found != f->count)
			return fail(w, "otree: an inner node counts other items than it has");
		w->depth--;
		return true;
	}
	const struct otree_link *link = &f->inner->link[f->next];
	if (link->count > f->count - f->found)
		return fail(w, "otree: an inner node counts more items than its parent");
	f->found += link->count;
	if (f->next > 0)
		w->first_key = otree_inner_key(w->type, f->inner, f->next);
	f->next++;
	if (w->depth == w->t->depth)
		return check_leaf(w, link->child, link->count);
	return enter(w, link->child, link->count);
}

static bool check_shape(struct walk *w)
{
	const struct otree *t = w->t;
	uint32_t whole = otree_leaf_cap(w->type);
	if (t->root == NULL) {
		bool is_empty = t->count == 0 && t->depth == 0 && t->nodes == 0;
		return is_empty ? true : fail(w, "otree: items but no root");
	}
	if (t->depth > OTREE_DEPTH_MAX)
		return fail(w, "otree: impossible depth");
	if (t->leaf_cap > whole || (t->depth > 0 && t->leaf_cap != whole))
		return fail(w, "otree: impossible size of a leaf");
	return true;
}

bool otree_verify(const struct otree *t, const struct otree_type *type,
		  const struct otree_check *check, const char **ret_why)
{
	static const struct otree_check nothing;
	struct walk w = { .t = t, .type = type, .check = check != NULL ? check : &nothing };
	bool is_good = check_shape(&w);
	if (is_good && t->root != NULL) {
		is_good = t->depth == 0 ? check_leaf(&w, t->root, t->count)
					: enter(&w, t->root, t->count);
		while (is_good && w.depth > 0)
			is_good = step(&w);
		if (is_good && w.leaf->next != NULL)
			is_good = fail(&w, "otree: a leaf behind the last one");
	}
	if (is_good && w.nodes != t->nodes)
		is_good = fail(&w, "otree: fewer nodes than counted");
	if (!is_good)
		*ret_why = w.why;
	return is_good;
}
