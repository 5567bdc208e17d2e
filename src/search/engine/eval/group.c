/* Unions and intersections. Both add their children's scores in the order of the query, so that
 * rounding does not depend on document ids. */
#include "bulkhead/base/mem.h"
#include "eval/iterator.h"
#include "text/text.h"

/* A wider union keeps its children in a heap. */
enum { NARROW_UNION_MAX = 12 };

struct group {
	struct iterator base;
	struct iterator_group config;
	struct iterator **matching; /* the children that are at base.doc */
	uint32_t matching_count;
	/* Numbers of children in the lower halves. The upper halves order them: by estimate in an
	 * intersection, and by document in a wide union, whose matching children follow the
	 * heap. */
	uint64_t *order;
	uint32_t heap_count;
	struct positions positions;
};

static struct iterator *child_at(const struct group *g, uint32_t i)
{
	return g->config.children[(uint32_t)g->order[i]];
}

static void heap_push(struct group *g, uint32_t priority, uint32_t child)
{
	uint64_t entry = (uint64_t)priority << 32 | child;
	uint32_t i = g->heap_count++;
	for (; i > 0 && g->order[(i - 1) / 2] > entry; i = (i - 1) / 2)
		g->order[i] = g->order[(i - 1) / 2];
	g->order[i] = entry;
}

/* Moves the smallest entry to the position after the heap, and returns its child. */
static struct iterator *heap_pop(struct group *g)
{
	uint64_t top = g->order[0], last = g->order[--g->heap_count];
	uint32_t i = 0;
	for (uint32_t below; (below = 2 * i + 1) < g->heap_count; i = below) {
		below += below + 1 < g->heap_count && g->order[below + 1] < g->order[below];
		if (g->order[below] > last)
			break;
		g->order[i] = g->order[below];
	}
	g->order[i] = last;
	g->order[g->heap_count] = top;
	return child_at(g, g->heap_count);
}

static uint32_t seek_wide_union(struct group *g, uint32_t target)
{
	while (g->heap_count > 0 && g->order[0] >> 32 < target)
		heap_pop(g);
	if (!search_budget_spend(g->config.budget, g->config.count - g->heap_count))
		return DOC_END;
	for (uint32_t i = g->heap_count; i < g->config.count; i++)
		heap_push(g, iterator_seek(child_at(g, i), target), (uint32_t)g->order[i]);
	uint32_t doc = (uint32_t)(g->order[0] >> 32);
	g->matching_count = 0;
	while (doc != DOC_END && g->heap_count > 0 && g->order[0] >> 32 == doc)
		g->matching[g->matching_count++] = heap_pop(g);
	return doc;
}

static uint32_t seek_union(struct iterator *it, uint32_t target)
{
	struct group *g = (struct group *)it;
	if (g->config.count > NARROW_UNION_MAX)
		return seek_wide_union(g, target);
	uint32_t first = DOC_END, count = 0;
	for (uint32_t i = 0; i < g->config.count; i++) {
		uint32_t doc = iterator_seek(g->config.children[i], target);
		count = doc < first ? 0 : count;
		first = doc < first ? doc : first;
		g->matching[count] = g->config.children[i];
		count += doc == first;
	}
	g->matching_count = count;
	return search_budget_spend(g->config.budget, 1) ? first : DOC_END;
}

/* The rarest child, which is the last in the order, proposes each document. */
static uint32_t seek_intersection(struct iterator *it, uint32_t target)
{
	struct group *g = (struct group *)it;
	const struct iterator_group *c = &g->config;
	while (search_budget_spend(c->budget, c->count)) {
		uint32_t i = c->count - 1;
		uint32_t doc = target = iterator_seek(child_at(g, i), target);
		while (i > 0 && target == doc)
			target = iterator_seek(child_at(g, --i), doc);
		if (target == DOC_END)
			break;
		if (target != doc)
			continue;
		if ((c->slop < 0 && !c->is_in_order) ||
		    positions_within(&g->positions, c->children, c->count, doc, c->slop,
				     c->is_in_order))
			return doc;
		target++;
	}
	return DOC_END;
}

static bool any_child_answers(struct iterator *it, uint32_t doc, bool answer)
{
	const struct iterator_group *c = &((struct group *)it)->config;
	for (uint32_t i = 0; i < c->count && search_budget_spend(c->budget, 1); i++)
		if (c->children[i]->ops->contains(c->children[i], doc) == answer)
			return true;
	return false;
}

static bool union_contains(struct iterator *it, uint32_t doc)
{
	return any_child_answers(it, doc, true);
}

static bool intersection_contains(struct iterator *it, uint32_t doc)
{
	return !any_child_answers(it, doc, false);
}

static double score_group(struct iterator *it)
{
	struct group *g = (struct group *)it;
	double total = 0;
	for (uint32_t i = 0; i < g->matching_count; i++) {
		double score = iterator_score(g->matching[i]);
		if (!g->config.scores_best_child)
			total += score;
		else if (score > total)
			total = score;
	}
	return total * g->config.weight;
}

static void add_positions(struct iterator *it, struct positions *out)
{
	struct group *g = (struct group *)it;
	for (uint32_t i = 0; i < g->matching_count; i++)
		if (g->matching[i]->ops->positions)
			g->matching[i]->ops->positions(g->matching[i], out);
}

static void fini_group(struct iterator *it)
{
	struct group *g = (struct group *)it;
	for (uint32_t i = 0; i < g->config.count; i++)
		iterator_destroy(g->config.children[i]);
	positions_fini(&g->positions);
}

static const struct iterator_ops union_ops = {
	.seek = seek_union,
	.score = score_group,
	.positions = add_positions,
	.contains = union_contains,
	.fini = fini_group,
};

static const struct iterator_ops intersection_ops = {
	.seek = seek_intersection,
	.score = score_group,
	.positions = add_positions,
	.contains = intersection_contains,
	.fini = fini_group,
};

static struct group *create_group(const struct iterator_ops *ops, const struct iterator_group *c)
{
	size_t size = sizeof(struct group) + c->count * (sizeof(uint64_t) + 2 * sizeof(void *));
	search_budget_reserve(c->budget, size);
	struct group *g = mem_alloc(size);
	*g = (struct group){ .base = { .ops = ops, .has_random_access = true },
			     .config = *c,
			     .order = (uint64_t *)(g + 1),
			     .positions.budget = c->budget };
	g->matching = (struct iterator **)(g->order + c->count);
	g->config.children = g->matching + c->count;
	for (uint32_t i = 0; i < c->count; i++) {
		g->config.children[i] = g->matching[i] = c->children[i];
		g->order[i] = i;
		g->base.has_random_access &= c->children[i]->has_random_access;
	}
	return g;
}

/* Returns NULL if the group needs an iterator of its own. */
static struct iterator *simplify(const struct iterator_group *c)
{
	if (c->count == 0)
		return iterator_create_empty();
	return c->count == 1 && c->weight == 1 ? c->children[0] : NULL;
}

struct iterator *iterator_create_union(const struct iterator_group *group)
{
	struct iterator *it = simplify(group);
	if (it)
		return it;
	it = &create_group(&union_ops, group)->base;
	it->has_random_access &= group->count <= NARROW_UNION_MAX;
	for (uint32_t i = 0; i < group->count; i++)
		if (__builtin_add_overflow(it->estimate, group->children[i]->estimate,
					   &it->estimate))
			it->estimate = UINT32_MAX;
	return it;
}

struct iterator *iterator_create_intersection(const struct iterator_group *group)
{
	struct iterator *it = simplify(group);
	if (it)
		return it;
	struct group *g = create_group(&intersection_ops, group);
	g->matching_count = group->count;
	/* contains() reads no positions, which optional words have too. */
	g->base.has_random_access &= group->slop < 0 && !group->is_in_order;
	for (uint32_t i = 0; i < group->count; i++)
		heap_push(g, group->children[i]->estimate, i);
	g->base.estimate = child_at(g, 0)->estimate;
	while (g->heap_count > 0)
		heap_pop(g);
	return &g->base;
}

uint32_t iterator_distance(struct iterator *it)
{
	if (it->ops != &union_ops && it->ops != &intersection_ops)
		return 1;
	struct group *g = (struct group *)it;
	return positions_distance(&g->positions, g->matching, g->matching_count, it->doc);
}

static uint32_t seek_nothing(struct iterator *it, uint32_t target)
{
	(void)it;
	(void)target;
	return DOC_END;
}

static bool contains_nothing(struct iterator *it, uint32_t doc)
{
	return seek_nothing(it, doc) == doc;
}

struct iterator *iterator_create_empty(void)
{
	static const struct iterator_ops ops = { .seek = seek_nothing,
						 .contains = contains_nothing };
	struct iterator empty = { .ops = &ops, .has_random_access = true };
	return mem_memdup(&empty, sizeof(empty));
}
