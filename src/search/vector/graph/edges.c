/*
 * Choosing and changing edges. The choice follows the paper's heuristic, which prefers neighbours
 * in different directions, with two additions:
 *
 * - A list is filled to half of its capacity with the nearest of the other candidates. Otherwise a
 *   node that is near to all, such as a zero vector among unit vectors, would be their only edge.
 * - Pruning spares the last edges that lead to a node, or no search could find it.
 */
#include <math.h>

#include "graph/graph.h"

#define SPARED_IN_DEGREE 2

/* Up to this cosine distance, which is rounding error, vectors are multiples of each other. */
#define PARALLEL_DISTANCE 1e-6

/* Writers of a list hold the lock that its node's number selects, and never two. */
#define LOCKS 256
static pthread_mutex_t locks[LOCKS] = { [0 ... LOCKS - 1] = PTHREAD_MUTEX_INITIALIZER };

bool graph_is_covered(const struct vector_index *ix, struct candidate c, const uint32_t *others,
		      uint32_t count)
{
	struct point p = vnode_point(ix, c.id);
	/* Parallel vectors cover each other, or they would fill each other's lists. */
	if (ix->space.metric == VECTOR_COSINE)
		c.distance = fmax(c.distance - PARALLEL_DISTANCE, PARALLEL_DISTANCE);
	for (uint32_t i = 0; i < count; i++)
		if (space_estimate(&ix->space, p, vnode_point(ix, others[i])) < c.distance)
			return true;
	return false;
}

/* Moves up to `max` of the sorted candidates to `out`, and returns their number. */
static uint32_t choose(const struct vector_index *ix, struct candidates *sorted, unsigned layer,
		       uint32_t max, uint32_t *out)
{
	uint32_t count = 0;
	size_t left = 0, filled = 0;
	for (size_t i = 0; i < sorted->count; i++) {
		if (count < max && !graph_is_covered(ix, sorted->at[i], out, count))
			out[count++] = sorted->at[i].id;
		else
			sorted->at[left++] = sorted->at[i];
	}
	while (filled < left && count < edges_max(ix, layer) / 2)
		out[count++] = sorted->at[filled++].id;
	sorted->at += filled;
	sorted->count = left - filled;
	return count;
}

/* Reduces the `count` edges in `ids` to what fits a list, and returns their new number. */
static uint32_t prune(struct vector_index *ix, uint32_t from, unsigned layer, uint32_t *ids,
		      uint32_t count)
{
	double distances[EDGES_MAX + 1];
	struct candidate space[EDGES_MAX + 1];
	struct candidates rest = { .at = space, .capacity = count };
	vnodes_measure(ix, MEASURE_ESTIMATE, vnode_point(ix, from), ids, count, distances);
	for (uint32_t i = 0; i < count; i++)
		candidates_push(&rest, distances[i], ids[i]);
	candidates_sort(&rest);

	/* Pruning takes quadratic time, so it frees space for several more edges. */
	uint32_t max = edges_max(ix, layer);
	count = choose(ix, &rest, layer, max - max / 8, ids);
	for (size_t i = 0; layer == 0 && i < rest.count; i++) {
		struct vnode *node = vnode_at(ix, rest.at[i].id);
		if (node->in_degree <= SPARED_IN_DEGREE && count < max - max / 16)
			ids[count++] = rest.at[i].id;
		else
			node->in_degree--;
	}
	return count;
}

void graph_add_edge(struct vector_index *ix, uint32_t from, uint32_t to, unsigned layer)
{
	struct edge_list *list = edges_of(ix, from, layer);
	pthread_mutex_lock(&locks[from % LOCKS]);
	uint32_t ids[EDGES_MAX + 1], count = edges_read(list, ids), at = 0;
	while (at < count && ids[at] != to)
		at++;
	if (at == count) {
		ids[count++] = to;
		if (layer == 0)
			vnode_at(ix, to)->in_degree++;
		if (count > edges_max(ix, layer))
			count = prune(ix, from, layer, ids, count);
		edges_write(list, ids, count);
	}
	pthread_mutex_unlock(&locks[from % LOCKS]);
}

uint32_t graph_drop_doomed(struct vector_index *ix, uint32_t id, unsigned layer, uint32_t *before)
{
	struct edge_list *list = edges_of(ix, id, layer);
	pthread_mutex_lock(&locks[id % LOCKS]);
	uint32_t ids[EDGES_MAX], count = edges_read(list, before), kept = 0;
	for (uint32_t i = 0; i < count; i++)
		if (!vnode_is(ix, before[i], NODE_DOOMED))
			ids[kept++] = before[i];
	if (kept < count)
		edges_write(list, ids, kept);
	pthread_mutex_unlock(&locks[id % LOCKS]);
	return count;
}

static bool is_other(void *self, uint32_t id)
{
	return id != *(uint32_t *)self;
}

void graph_link(struct vector_index *ix, uint32_t id)
{
	struct graph_walk walk = {
		.ix = ix,
		.target = vnode_point(ix, id),
		.measure = MEASURE_ESTIMATE,
		.ef = ix->config.ef_construction,
		.radius = -INFINITY,
		.passes = is_other,
		.arg = &id,
	};
	uint32_t entry = ix->entry, ids[EDGES_MAX];
	unsigned top = vnode_at(ix, id)->level;
	if (top > vnode_at(ix, entry)->level)
		top = vnode_at(ix, entry)->level;

	uint32_t start = graph_descend(&walk, entry, top);
	for (unsigned layer = top + 1; layer-- > 0;) {
		struct candidates found = *graph_walk_layer(&walk, start, layer);
		/* Deletions may have cut off this part of the layer. */
		if (found.count < walk.ef && start != entry)
			found = *graph_walk_layer(&walk, entry, layer);
		if (!found.count)
			continue;
		start = found.at[0].id;
		uint32_t count = choose(ix, &found, layer, ix->config.m, ids);
		for (uint32_t i = 0; i < count; i++)
			graph_add_edge(ix, id, ids[i], layer);
	}
	/* Edges to the node come last, so that a search that arrives there can go on. */
	for (unsigned layer = 0; layer <= top; layer++) {
		uint32_t count = edges_read(edges_of(ix, id, layer), ids);
		for (uint32_t i = 0; i < count; i++)
			graph_add_edge(ix, ids[i], id, layer);
	}
}
