/*
 * Removes deleted nodes from the graph. Nodes do not record the edges that lead to them, so a sweep
 * visits all nodes, and replaces their edges to doomed nodes with edges to the neighbours of those.
 * A node for which that is not enough is linked again, and scanned exactly until then.
 *
 * Invariant: nothing is linked during a sweep, and no new edge leads to or from a doomed node. So
 * at its end only doomed nodes have edges to doomed nodes.
 */
#include "bulkhead/base/panic.h"
#include "graph/graph.h"

#define REPLACEMENTS_MAX 256

void graph_choose_entry(struct vector_index *ix)
{
	uint32_t entry = NODE_NONE;
	for (uint32_t id = 0; id < ix->nodes.end; id++)
		if (vnode_is(ix, id, NODE_IN_GRAPH) &&
		    (entry == NODE_NONE || vnode_at(ix, id)->level > vnode_at(ix, entry)->level))
			entry = id;
	ix->entry = entry;
}

void graph_begin_sweep(struct vector_index *ix)
{
	BH_ASSERT(!ix->work.steps && !ix->work.claimed);
	for (uint32_t id = 0; id < ix->nodes.end; id++)
		if (*vnode_flags(ix, id) == NODE_IN_GRAPH)
			vnode_doom(ix, id);
	ix->work.is_sweeping = true;
	ix->work.sweep_next = 0;
	ix->work.sweep_end = ix->nodes.end;
}

void graph_end_sweep(struct vector_index *ix)
{
	BH_ASSERT(!ix->work.steps);
	if (ix->entry != NODE_NONE && vnode_is(ix, ix->entry, NODE_DOOMED))
		graph_choose_entry(ix);
	for (uint32_t id = ix->nodes.end; id-- > 0;) {
		if (vnode_is(ix, id, NODE_DOOMED)) {
			vnode_free(ix, id);
			ix->graph_changes++;
		}
	}
	ix->work.is_sweeping = false;
}

/* Returns the surviving nodes behind the doomed ones among `edges`, nearest first. */
static struct candidates *find_replacements(const struct vector_index *ix, uint32_t id,
					    unsigned layer, const uint32_t *edges,
					    uint32_t edge_count)
{
	struct workspace *w = workspace_reset(ix->capacity);
	workspace_visit(w, id);
	for (uint32_t i = 0; i < edge_count; i++)
		workspace_visit(w, edges[i]);

	uint32_t ids[REPLACEMENTS_MAX], count = 0;
	for (uint32_t i = 0; i < edge_count; i++) {
		if (!vnode_is(ix, edges[i], NODE_DOOMED))
			continue;
		uint32_t next[EDGES_MAX],
			next_count = edges_read(edges_of(ix, edges[i], layer), next);
		for (uint32_t j = 0; j < next_count && count < REPLACEMENTS_MAX; j++)
			if (!vnode_is(ix, next[j], NODE_DOOMED) && workspace_visit(w, next[j]))
				ids[count++] = next[j];
	}
	double distances[REPLACEMENTS_MAX];
	vnodes_measure(ix, MEASURE_ESTIMATE, vnode_point(ix, id), ids, count, distances);
	for (uint32_t i = 0; i < count; i++)
		candidates_push(&w->found, distances[i], ids[i]);
	candidates_sort(&w->found);
	return &w->found;
}

static void add_both_edges(struct vector_index *ix, uint32_t a, uint32_t b, unsigned layer)
{
	graph_add_edge(ix, a, b, layer);
	graph_add_edge(ix, b, a, layer);
}

static void repair(struct vector_index *ix, uint32_t id, unsigned layer)
{
	struct edge_list *list = edges_of(ix, id, layer);
	uint32_t edges[EDGES_MAX], before = graph_drop_doomed(ix, id, layer, edges);
	uint32_t kept[EDGES_MAX], count = 0;
	for (uint32_t i = 0; i < before; i++)
		if (!vnode_is(ix, edges[i], NODE_DOOMED))
			kept[count++] = edges[i];
	if (count == before)
		return;
	if (4 * count <= before)
		vnode_set_unlinked(ix, id, true);

	struct candidates *found = find_replacements(ix, id, layer, edges, before);
	for (size_t i = 0; i < found->count && count < before; i++) {
		if (!graph_is_covered(ix, found->at[i], kept, count)) {
			kept[count++] = found->at[i].id;
			add_both_edges(ix, id, found->at[i].id, layer);
		}
	}
	for (size_t i = 0; i < found->count && list->count < edges_max(ix, layer) / 2; i++)
		add_both_edges(ix, id, found->at[i].id, layer);
}

/* Stops counting the edges from a doomed node. They stay in place for searches and repairs. */
static void discount_edges(struct vector_index *ix, uint32_t id)
{
	uint32_t edges[EDGES_MAX], count = edges_read(edges_of(ix, id, 0), edges);
	for (uint32_t i = 0; i < count; i++)
		if (!vnode_is(ix, edges[i], NODE_DOOMED) &&
		    --vnode_at(ix, edges[i])->in_degree == 0)
			vnode_set_unlinked(ix, edges[i], true);
}

void graph_sweep_node(struct vector_index *ix, uint32_t id)
{
	if (vnode_is(ix, id, NODE_DOOMED)) {
		discount_edges(ix, id);
		return;
	}
	for (unsigned layer = 0; layer <= vnode_at(ix, id)->level; layer++)
		repair(ix, id, layer);
}
