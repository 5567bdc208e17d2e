/*
 * The hierarchical navigable small world graph (Malkov and Yashunin, arXiv:1603.09320). Layer 0
 * has all nodes, and each higher layer one in M of those below.
 */
#ifndef BULKHEAD_SEARCH_VECTOR_GRAPH_GRAPH_H
#define BULKHEAD_SEARCH_VECTOR_GRAPH_GRAPH_H

#include "vector.h"

/* walk.c, in a search or a step */

struct graph_walk {
	const struct vector_index *ix;
	struct point target;
	enum measure measure;
	size_t ef;     /* it finds this many nodes, */
	double radius; /* and besides all within this distance */
	/* Nodes that do not pass are traversed but not found. Both may be NULL. */
	bool (*passes)(void *arg, uint32_t id);
	bool (*should_abort)(void *arg);
	void *arg;
	uint64_t comparisons;
};

/* Descends from the top layer of `entry`, and returns where to enter `layer`. */
uint32_t graph_descend(struct graph_walk *walk, uint32_t entry, unsigned layer);

/* Returns the nearest nodes of a layer in ascending order, in the thread's workspace. Returns none
 * if it was aborted. */
struct candidates *graph_walk_layer(struct graph_walk *walk, uint32_t start, unsigned layer);

/* edges.c, in a step */

/* Tells whether one of `others` is nearer to the candidate than the node that it is measured from.
 * A search reaches it through that one, so a direct edge adds little. */
bool graph_is_covered(const struct vector_index *ix, struct candidate c, const uint32_t *others,
		      uint32_t count);

/* Adds an edge unless it exists. A full list is pruned, perhaps of this edge. */
void graph_add_edge(struct vector_index *ix, uint32_t from, uint32_t to, unsigned layer);

/* Removes a node's edges to doomed nodes. Returns its former edges and their number. */
uint32_t graph_drop_doomed(struct vector_index *ix, uint32_t id, unsigned layer, uint32_t *before);

/* Connects a claimed node with its nearest ones, in addition to the edges that it has. */
void graph_link(struct vector_index *ix, uint32_t id);

/* sweep.c */

/* Dooms the deleted nodes, in a pause. */
void graph_begin_sweep(struct vector_index *ix);
/* Replaces a node's edges to doomed nodes, in a step. */
void graph_sweep_node(struct vector_index *ix, uint32_t id);
/* Frees the doomed nodes, in a pause. */
void graph_end_sweep(struct vector_index *ix);
/* Makes the highest node of the graph its entry, in a pause. */
void graph_choose_entry(struct vector_index *ix);

#endif
