/* The nodes of an index: lookup by content, allocation and compaction. */
#include <string.h>

#include "bulkhead/base/hash.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "index-local.h"

/* Columns grow by a quarter, at most by GROWTH_BYTES of rows, and at least by 1 / GROWTH_PARTS. */
#define GROWTH_BYTES ((size_t)512 << 10)
#define GROWTH_PARTS 128

/* Compaction is due when one node in this many is free. Sweeps run at half of that, so under
 * constant replacement new vectors reuse the free nodes first. */
#define COMPACTION_PARTS 32

static bool has_graph(const struct vector_index *ix)
{
	return ix->config.algorithm == VECTOR_HNSW;
}

static size_t entry_bytes(const struct vector_index *ix, enum vnode_column column)
{
	const size_t bytes[COLUMN__COUNT] = {
		[COLUMN_ROWS] = ix->space.row_bytes,
		[COLUMN_CODES] = ix->space.code_bytes,
		[COLUMN_EDGES] = has_graph(ix) ? edges_bytes(ix, 0) : 0,
		[COLUMN_NODES] = sizeof(struct vnode),
		[COLUMN_FLAGS] = 1,
	};
	return bytes[column];
}

static uint32_t *bucket_of(const struct vector_index *ix, uint32_t hash)
{
	return &ix->nodes.buckets[(uint64_t)hash * ix->nodes.bucket_count >> 32];
}

static void add_to_bucket(struct vector_index *ix, uint32_t id)
{
	uint32_t *bucket = bucket_of(ix, vnode_at(ix, id)->hash);
	vnode_at(ix, id)->next = *bucket;
	*bucket = id;
}

static void rehash(struct vector_index *ix)
{
	ix->nodes.bucket_count = ix->capacity + ix->capacity / 2;
	size_t bytes = ix->nodes.bucket_count * sizeof(uint32_t);
	mem_free(ix->nodes.buckets);
	ix->nodes.buckets = memset(mem_alloc(bytes), 0xff, bytes);
	for (uint32_t id = 0; id < ix->nodes.end; id++)
		if (vnode_is(ix, id, NODE_USED | NODE_IN_GRAPH))
			add_to_bucket(ix, id);
}

static void resize(struct vector_index *ix, uint32_t capacity)
{
	for (unsigned c = 0; c < COLUMN__COUNT; c++)
		column_resize(&ix->columns[c], capacity * entry_bytes(ix, c));
	ix->unlinked = mem_realloc(ix->unlinked, bitmap_words(capacity) * sizeof(*ix->unlinked));
	for (size_t i = bitmap_words(ix->capacity); i < bitmap_words(capacity); i++)
		atomic_init(&ix->unlinked[i], 0);
	ix->capacity = capacity;
}

/* Volatile, so that a test can lower it in a copy of the program. */
static const volatile uint32_t vectors_max = INT32_MAX;

static void grow(struct vector_index *ix)
{
	size_t more = GROWTH_BYTES / ix->space.row_bytes;
	if (more > ix->capacity / 4)
		more = ix->capacity / 4;
	if (more < ix->capacity / GROWTH_PARTS)
		more = ix->capacity / GROWTH_PARTS;
	size_t capacity = ix->capacity + more + 1;
	if (capacity > vectors_max)
		fatal(EX_OSERR,
		      "a vector field is full at %u vectors; drop its index, and create several "
		      "with narrower prefixes",
		      ix->capacity);
	vindex_pause(ix);
	resize(ix, (uint32_t)capacity);
	if (ix->nodes.bucket_count < capacity)
		rehash(ix);
}

static uint32_t allocate(struct vector_index *ix)
{
	if (ix->nodes.free) {
		uint32_t id = ix->nodes.first_free;
		ix->nodes.first_free = vnode_at(ix, id)->next;
		ix->nodes.free--;
		return id;
	}
	if (ix->nodes.end == ix->capacity)
		grow(ix);
	memset(vnode_at(ix, ix->nodes.end), 0, sizeof(struct vnode));
	*vnode_flags(ix, ix->nodes.end) = 0;
	return ix->nodes.end++;
}

static void set_level(struct vector_index *ix, struct vnode *node, unsigned level)
{
	mem_free(node->upper_edges);
	ix->heap_bytes -= node->level * edges_bytes(ix, 1);
	node->upper_edges = level ? mem_calloc(level, edges_bytes(ix, 1)) : NULL;
	node->level = (uint8_t)level;
	ix->heap_bytes += level * edges_bytes(ix, 1);
}

void vnode_reset_edges(struct vector_index *ix, uint32_t id, unsigned level)
{
	set_level(ix, vnode_at(ix, id), level);
	vnode_at(ix, id)->in_degree = 0;
	edges_of(ix, id, 0)->count = 0;
}

void vnode_set_unlinked(struct vector_index *ix, uint32_t id, bool is_unlinked)
{
	uint64_t bit = (uint64_t)1 << id % 64;
	if (is_unlinked && !(atomic_fetch_or(&ix->unlinked[id / 64], bit) & bit))
		ix->unlinked_count++;
	if (!is_unlinked && (atomic_fetch_and(&ix->unlinked[id / 64], ~bit) & bit))
		ix->unlinked_count--;
}

/* Returns a level such that each layer has one in M of the nodes below it. */
static unsigned draw_level(const struct vector_index *ix, uint64_t random)
{
	unsigned level = 0;
	for (; level < LEVEL_MAX && random % ix->config.m == 0; random /= ix->config.m)
		level++;
	return level;
}

static uint32_t find_or_create(struct vector_index *ix, const void *vector)
{
	size_t bytes = ix->space.vector_bytes;
	uint32_t hash = (uint32_t)hash_bytes(vector, bytes);
	uint32_t id = ix->nodes.end ? *bucket_of(ix, hash) : NODE_NONE;
	for (; id != NODE_NONE; id = vnode_at(ix, id)->next)
		if (vnode_at(ix, id)->hash == hash &&
		    !memcmp(vnode_point(ix, id).row, vector, bytes))
			return id;

	id = allocate(ix);
	struct vnode *node = vnode_at(ix, id);
	node->hash = hash;
	add_to_bucket(ix, id);
	space_encode(&ix->space, vector, vnode_point(ix, id));
	if (has_graph(ix)) {
		node->fingerprint = hash_xxh3(vector, bytes);
		vnode_reset_edges(ix, id, draw_level(ix, node->fingerprint));
		vnode_set_unlinked(ix, id, true);
	}
	return id;
}

void vnode_take(struct vector_index *ix, const void *vector, struct vector_use *use)
{
	use->node = find_or_create(ix, vector);
	struct vnode *node = vnode_at(ix, use->node);
	use->prev = NULL;
	use->next = node->uses;
	node->uses = use;
	if (use->next) {
		use->next->prev = use;
	} else {
		*vnode_flags(ix, use->node) |= NODE_USED;
		ix->nodes.used++;
	}
}

void vnode_give(struct vector_index *ix, struct vector_use *use)
{
	struct vnode *node = vnode_at(ix, use->node);
	*(use->prev ? &use->prev->next : &node->uses) = use->next;
	if (use->next)
		use->next->prev = use->prev;
	if (node->uses)
		return;
	*vnode_flags(ix, use->node) &= (uint8_t)~NODE_USED;
	ix->nodes.used--;
	if (!vnode_is(ix, use->node, NODE_IN_GRAPH)) {
		vnode_doom(ix, use->node);
		vnode_free(ix, use->node);
	}
}

void vnode_doom(struct vector_index *ix, uint32_t id)
{
	BH_ASSERT(!vnode_is(ix, id, NODE_USED | NODE_CLAIMED | NODE_DOOMED));
	uint32_t *link = bucket_of(ix, vnode_at(ix, id)->hash);
	while (*link != id)
		link = &vnode_at(ix, *link)->next;
	*link = vnode_at(ix, id)->next;
	vnode_set_unlinked(ix, id, false);
	*vnode_flags(ix, id) = NODE_DOOMED;
}

void vnode_free(struct vector_index *ix, uint32_t id)
{
	BH_ASSERT(*vnode_flags(ix, id) == NODE_DOOMED && !vnode_is_unlinked(ix, id));
	*vnode_flags(ix, id) = 0;
	vnode_at(ix, id)->next = ix->nodes.first_free;
	ix->nodes.first_free = id;
	ix->nodes.free++;
}

/* A single free node is kept, because replacing a vector needs one. */
bool vnodes_should_compact(const struct vector_index *ix)
{
	return ix->nodes.free > ix->nodes.end / COMPACTION_PARTS + (ix->nodes.used > 0);
}

/* Moves a node, and leaves its new number in the old `next`. */
static void move(struct vector_index *ix, uint32_t from, uint32_t to)
{
	for (unsigned c = 0; c < COLUMN__COUNT; c++) {
		char *data = ix->columns[c].data;
		size_t bytes = entry_bytes(ix, c);
		if (bytes)
			memcpy(data + to * bytes, data + from * bytes, bytes);
	}
	for (struct vector_use *use = vnode_at(ix, to)->uses; use; use = use->next)
		use->node = to;
	vnode_set_unlinked(ix, to, vnode_is_unlinked(ix, from));
	vnode_set_unlinked(ix, from, false);
	vnode_at(ix, from)->next = to;
}

static void follow_move(const struct vector_index *ix, _Atomic uint32_t *reference)
{
	uint32_t id = atomic_load_explicit(reference, memory_order_relaxed);
	if (id < ix->nodes.end || id == NODE_NONE)
		return;
	BH_ASSERT(vnode_is(ix, id, NODE_IN_GRAPH));
	atomic_store_explicit(reference, vnode_at(ix, id)->next, memory_order_relaxed);
}

static void follow_moves(struct vector_index *ix)
{
	follow_move(ix, &ix->entry);
	for (uint32_t id = 0; id < ix->nodes.end; id++) {
		for (unsigned layer = 0; layer <= vnode_at(ix, id)->level; layer++) {
			struct edge_list *list = edges_of(ix, id, layer);
			for (uint32_t i = 0, count = list->count; i < count; i++)
				follow_move(ix, &list->to[i]);
		}
	}
}

void vnodes_compact(struct vector_index *ix)
{
	BH_ASSERT(!ix->work.steps && !ix->work.is_sweeping);
	uint32_t end = ix->nodes.end - ix->nodes.free, from = end;
	while (ix->nodes.free) {
		uint32_t hole = allocate(ix);
		set_level(ix, vnode_at(ix, hole), 0);
		if (hole >= end)
			continue;
		while (!*vnode_flags(ix, from))
			from++;
		move(ix, from++, hole);
	}
	ix->nodes.end = end;
	if (has_graph(ix))
		follow_moves(ix);
	resize(ix, end);
	rehash(ix);
}

void vnodes_fini(struct vector_index *ix)
{
	for (uint32_t id = 0; id < ix->nodes.end; id++)
		set_level(ix, vnode_at(ix, id), 0);
	resize(ix, 0);
	mem_free(ix->unlinked);
	mem_free(ix->nodes.buckets);
}
