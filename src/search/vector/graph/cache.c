/*
 * The graph as bytes. All numbers are little-endian:
 *
 *   header     u32 each: format, type, metric, dim, M, EF_CONSTRUCTION, number of nodes
 *   nodes      u64 fingerprint, u8 level, u8 1 if it waits to be linked again
 *   edges      for each node and each of its layers: u32 count, u32 positions among the nodes
 *   checksum   u64 XXH3 of all that precedes it
 *
 * Loading checks the whole structure before it changes the index. The cache holds no vectors and no
 * documents, so wrong edges under a right checksum could only lower the recall.
 */
#include <stdlib.h>

#include "bulkhead/base/bytes.h"
#include "bulkhead/base/hash.h"
#include "bulkhead/base/mem.h"
#include "graph/graph.h"

#define FORMAT 0x31474842 /* "BHG1" */

enum { CONFIG_WORDS = 6, HEADER_BYTES = 4 * CONFIG_WORDS + 4, CHECKSUM_BYTES = 8 };

struct saved_node {
	uint8_t fingerprint[8];
	uint8_t level, is_unlinked;
};

struct cache {
	uint32_t count;
	const struct saved_node *nodes;
	const uint8_t *edges, *end;
	uint32_t *ids; /* for each position, the node of the index or NODE_NONE */
};

static void describe(const struct vector_config *c, uint32_t out[CONFIG_WORDS])
{
	const uint32_t words[CONFIG_WORDS] = { FORMAT, c->type, c->metric,
					       c->dim, c->m,    c->ef_construction };
	memcpy(out, words, sizeof(words));
}

static void save_edges(const struct edge_list *list, const uint32_t *positions, struct buf *out)
{
	uint32_t edges[EDGES_MAX], count = edges_read(list, edges), kept = 0;
	for (uint32_t i = 0; i < count; i++)
		if (positions[edges[i]] != NODE_NONE)
			edges[kept++] = positions[edges[i]];
	put_le(out, kept, 4);
	buf_append(out, edges, kept * sizeof(*edges));
}

void vector_index_save(struct vector_index *ix, struct buf *out)
{
	if (ix->config.algorithm != VECTOR_HNSW)
		return;
	vindex_lock_for_step(ix);
	uint32_t *positions = mem_alloc(ix->capacity * sizeof(*positions)), count = 0,
		 end = ix->nodes.end;
	/* Doomed nodes are included, so that loading notices which nodes lose edges. */
	for (uint32_t id = 0; id < ix->capacity; id++) {
		bool is_saved = id < end && vnode_is(ix, id, NODE_IN_GRAPH | NODE_DOOMED) &&
				!vnode_is(ix, id, NODE_CLAIMED);
		positions[id] = is_saved ? count++ : NODE_NONE;
	}
	vindex_begin_step(ix);

	size_t start = out->len;
	uint32_t config[CONFIG_WORDS];
	describe(&ix->config, config);
	buf_append(out, config, sizeof(config));
	put_le(out, count, 4);
	for (uint32_t id = 0; id < end; id++) {
		if (positions[id] == NODE_NONE)
			continue;
		put_le(out, vnode_at(ix, id)->fingerprint, 8);
		put_le(out, vnode_at(ix, id)->level, 1);
		put_le(out, vnode_is_unlinked(ix, id) || vnode_is(ix, id, NODE_DOOMED), 1);
	}
	for (uint32_t id = 0; id < end; id++)
		for (unsigned layer = 0;
		     positions[id] != NODE_NONE && layer <= vnode_at(ix, id)->level; layer++)
			save_edges(edges_of(ix, id, layer), positions, out);

	vindex_end_step(ix);
	pthread_mutex_unlock(&ix->mutex);
	mem_free(positions);
	put_le(out, hash_xxh3(out->data + start, out->len - start), CHECKSUM_BYTES);
}

static uint32_t take_u32(const uint8_t **p)
{
	uint32_t value;
	memcpy(&value, *p, sizeof(value));
	*p += sizeof(value);
	return value;
}

static bool are_edges_valid(const struct vector_index *ix, const struct cache *c)
{
	const uint8_t *p = c->edges;
	for (uint32_t from = 0; from < c->count; from++) {
		for (unsigned layer = 0; layer <= c->nodes[from].level; layer++) {
			if (layer > LEVEL_MAX || c->end - p < 4)
				return false;
			uint32_t count = take_u32(&p);
			if (count > edges_max(ix, layer) || count > (size_t)(c->end - p) / 4)
				return false;
			while (count--) {
				uint32_t to = take_u32(&p);
				if (to >= c->count || to == from ||
				    (layer && c->nodes[to].level < layer))
					return false;
			}
		}
	}
	return p == c->end;
}

static bool parse(const struct vector_index *ix, const uint8_t *bytes, size_t len, struct cache *c)
{
	uint32_t config[CONFIG_WORDS];
	describe(&ix->config, config);
	if (len < HEADER_BYTES + CHECKSUM_BYTES || memcmp(bytes, config, sizeof(config)))
		return false;
	len -= CHECKSUM_BYTES;
	c->end = bytes + len;
	c->count = (uint32_t)get_le(bytes + sizeof(config), 4);
	if (get_le(c->end, CHECKSUM_BYTES) != hash_xxh3(bytes, len) ||
	    c->count > (len - HEADER_BYTES) / sizeof(*c->nodes))
		return false;
	c->nodes = (const void *)(bytes + HEADER_BYTES);
	c->edges = (const void *)(c->nodes + c->count);
	return are_edges_valid(ix, c);
}

struct named_node {
	uint64_t fingerprint;
	uint32_t id;
};

static int by_fingerprint(const void *a, const void *b)
{
	const struct named_node *x = a, *y = b;
	return (x->fingerprint > y->fingerprint) - (x->fingerprint < y->fingerprint);
}

/* Fills c->ids, with no node twice. Returns the number of nodes found. */
static size_t match(const struct vector_index *ix, struct cache *c)
{
	struct named_node *names = mem_calloc(ix->nodes.used, sizeof(*names));
	size_t count = 0, matched = 0;
	for (uint32_t id = 0; id < ix->nodes.end; id++)
		if (vnode_is(ix, id, NODE_USED))
			names[count++] = (struct named_node){ vnode_at(ix, id)->fingerprint, id };
	qsort(names, count, sizeof(*names), by_fingerprint);
	for (uint32_t i = 0; i < c->count; i++) {
		struct named_node key = { .fingerprint = get_le(c->nodes[i].fingerprint, 8) };
		struct named_node *name = bsearch(&key, names, count, sizeof(key), by_fingerprint);
		c->ids[i] = name ? name->id : NODE_NONE;
		matched += c->ids[i] != NODE_NONE;
		if (name)
			name->id = NODE_NONE;
	}
	mem_free(names);
	return matched;
}

static void discard_graph(struct vector_index *ix)
{
	graph_begin_sweep(ix);
	for (uint32_t id = 0; id < ix->nodes.end; id++) {
		if (vnode_is(ix, id, NODE_IN_GRAPH)) {
			*vnode_flags(ix, id) = NODE_USED;
			vnode_reset_edges(ix, id, vnode_at(ix, id)->level);
			vnode_set_unlinked(ix, id, true);
		}
	}
	graph_end_sweep(ix);
}

/* Loads one list. A node that has lost more than a quarter of it is linked again. */
static void load_edges(struct vector_index *ix, const struct cache *c, uint32_t id, unsigned layer,
		       const uint8_t **p)
{
	struct workspace *w = workspace_reset(ix->capacity);
	uint32_t edges[EDGES_MAX], count = take_u32(p), kept = 0;
	for (uint32_t i = 0; i < count; i++) {
		uint32_t to = c->ids[take_u32(p)];
		/* A list that changed while it was saved can have an edge twice. */
		if (to != NODE_NONE && workspace_visit(w, to))
			edges[kept++] = to;
	}
	if (id == NODE_NONE)
		return;
	edges_write(edges_of(ix, id, layer), edges, kept);
	for (uint32_t i = 0; layer == 0 && i < kept; i++)
		vnode_at(ix, edges[i])->in_degree++;
	if (4 * kept < 3 * count)
		vnode_set_unlinked(ix, id, true);
}

static void load_graph(struct vector_index *ix, const struct cache *c)
{
	for (uint32_t i = 0; i < c->count; i++) {
		if (c->ids[i] == NODE_NONE)
			continue;
		*vnode_flags(ix, c->ids[i]) |= NODE_IN_GRAPH;
		vnode_reset_edges(ix, c->ids[i], c->nodes[i].level);
		vnode_set_unlinked(ix, c->ids[i], c->nodes[i].is_unlinked);
	}
	const uint8_t *p = c->edges;
	for (uint32_t i = 0; i < c->count; i++)
		for (unsigned layer = 0; layer <= c->nodes[i].level; layer++)
			load_edges(ix, c, c->ids[i], layer, &p);
	/* With IP, it is normal that no edge leads to a short vector. */
	for (uint32_t i = 0; ix->config.metric != VECTOR_IP && i < c->count; i++)
		if (c->ids[i] != NODE_NONE && vnode_at(ix, c->ids[i])->in_degree == 0)
			vnode_set_unlinked(ix, c->ids[i], true);
	graph_choose_entry(ix);
}

size_t vector_index_load(struct vector_index *ix, const void *bytes, size_t len)
{
	struct cache c;
	if (ix->config.algorithm != VECTOR_HNSW || !parse(ix, bytes, len, &c))
		return 0;
	c.ids = mem_calloc(c.count, sizeof(*c.ids));
	vindex_lock(ix);
	vindex_pause(ix);
	size_t matched = match(ix, &c);
	bool is_larger = matched && matched + ix->unlinked_count > ix->nodes.used;
	if (is_larger) {
		discard_graph(ix);
		load_graph(ix, &c);
		vlinker_notify(ix);
	}
	vindex_unlock(ix);
	mem_free(c.ids);
	return is_larger ? matched : 0;
}
