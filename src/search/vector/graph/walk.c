/* Best-first search in the graph, for queries and for linking. */
#include <math.h>

#include "graph/graph.h"

/* The layer above the target is searched with this part of ef. */
#define APPROACH_PARTS 12

static void measure(struct graph_walk *walk, const uint32_t *ids, size_t count, double *out)
{
	vnodes_measure(walk->ix, walk->measure, walk->target, ids, count, out);
	walk->comparisons += count;
}

/* Lists the unvisited neighbours of a node with their distances, and returns their number. */
static uint32_t expand(struct graph_walk *walk, struct workspace *w, uint32_t id, unsigned layer,
		       uint32_t *ids, double *distances)
{
	uint32_t count = edges_read(edges_of(walk->ix, id, layer), ids), unvisited = 0;
	for (uint32_t i = 0; i < count; i++) {
		ids[unvisited] = ids[i];
		unvisited += workspace_visit(w, ids[i]);
	}
	measure(walk, ids, unvisited, distances);
	return unvisited;
}

static uint32_t descend_greedily(struct graph_walk *walk, uint32_t entry, unsigned layer)
{
	struct workspace *w = workspace_reset(walk->ix->capacity);
	struct candidate best = { .id = entry };
	measure(walk, &entry, 1, &best.distance);
	workspace_visit(w, entry);
	for (unsigned at = vnode_at(walk->ix, entry)->level; at > layer;) {
		uint32_t ids[EDGES_MAX], from = best.id;
		double distances[EDGES_MAX];
		uint32_t count = expand(walk, w, from, at, ids, distances);
		for (uint32_t i = 0; i < count; i++)
			if (distances[i] < best.distance)
				best = (struct candidate){ distances[i], ids[i] };
		if (best.id == from)
			at--;
	}
	return best.id;
}

static void consider(struct graph_walk *walk, struct workspace *w, uint32_t id, double distance)
{
	struct candidates *found = &w->found;
	if (found->count >= walk->ef && distance >= found->at[0].distance &&
	    distance > walk->radius)
		return;
	const struct edge_list *edges = edges_of(walk->ix, id, 0);
	__builtin_prefetch(edges);
	__builtin_prefetch(&edges->to[walk->ix->config.m]);
	candidates_push(&w->frontier, -distance, id);
	if (walk->passes && !walk->passes(walk->arg, id))
		return;
	candidates_push(found, distance, id);
	if (found->count > walk->ef && found->at[0].distance > walk->radius)
		candidates_pop(found);
}

struct candidates *graph_walk_layer(struct graph_walk *walk, uint32_t start, unsigned layer)
{
	struct workspace *w = workspace_reset(walk->ix->capacity);
	struct candidates *found = &w->found;
	uint32_t ids[EDGES_MAX];
	double distances[EDGES_MAX];
	workspace_visit(w, start);
	measure(walk, &start, 1, distances);
	consider(walk, w, start, distances[0]);
	while (w->frontier.count) {
		struct candidate next = candidates_pop(&w->frontier);
		if (found->count >= walk->ef &&
		    -next.distance > fmax(found->at[0].distance, walk->radius))
			break;
		if (walk->should_abort && walk->should_abort(walk->arg)) {
			found->count = 0;
			break;
		}
		uint32_t count = expand(walk, w, next.id, layer, ids, distances);
		for (uint32_t i = 0; i < count; i++)
			consider(walk, w, ids[i], distances[i]);
	}
	candidates_sort(found);
	return found;
}

/* A greedy descent can end in the wrong cluster, which a search of the dense layer below cannot
 * leave, whatever its ef. So a large ef also widens the last layer of the descent. */
uint32_t graph_descend(struct graph_walk *walk, uint32_t entry, unsigned layer)
{
	size_t ef = walk->ef / APPROACH_PARTS;
	if (ef < 2 || vnode_at(walk->ix, entry)->level <= layer)
		return descend_greedily(walk, entry, layer);
	struct graph_walk approach = *walk;
	approach.ef = ef;
	approach.radius = -INFINITY;
	approach.passes = NULL;
	uint32_t start = descend_greedily(&approach, entry, layer + 1);
	const struct candidates *found = graph_walk_layer(&approach, start, layer + 1);
	walk->comparisons = approach.comparisons;
	return found->count ? found->at[0].id : start;
}
