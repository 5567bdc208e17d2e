/* Making a tree of many items at once: whole leaves, then the inner nodes level by level. All
 * nodes are new blocks, so nothing but the tree's own words is touched. Worker only. */
#include "container/otree-local.h"

#include <string.h>
#include <sys/param.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/tx.h"

/* A node that has no parent yet. */
struct orphan {
	struct otree_link link;
	const void *key; /* of the smallest item below it */
};

/* Returns the first. */
static struct otree_leaf *build_leaves(struct shard *sh, const struct otree_type *type,
				       const uint8_t *items, uint64_t n)
{
	uint32_t cap = otree_leaf_cap(type);
	bool is_root = n <= cap;
	struct otree_leaf *first = NULL, *prev = NULL;
	for (uint64_t at = 0; at < n; at += cap) {
		uint32_t count = (uint32_t)(n - at < cap ? n - at : cap);
		struct otree_leaf *leaf =
			arena_alloc(sh, otree_leaf_bytes(type, is_root ? count : cap));
		*leaf = (struct otree_leaf){ .prev = prev, .count = count };
		memcpy(leaf->items, items + at * type->item_bytes,
		       (size_t)count * type->item_bytes);
		if (prev != NULL)
			prev->next = leaf;
		else
			first = leaf;
		prev = leaf;
	}
	return first;
}

/* Puts n orphans below new nodes, which take their places in the array. */
static void build_level(struct shard *sh, const struct otree_type *type, struct orphan *orphans,
			uint64_t n)
{
	uint32_t cap = otree_inner_cap(type);
	struct orphan *out = orphans;
	for (uint64_t at = 0; at < n; at += cap, out++) {
		struct otree_inner *inner = arena_alloc(sh, OTREE_INNER_BYTES);
		struct orphan made = { { inner, 0 }, orphans[at].key };
		inner->count = (uint32_t)(n - at < cap ? n - at : cap);
		inner->pad0 = 0;
		for (uint32_t i = 0; i < inner->count; i++) {
			inner->link[i] = orphans[at + i].link;
			made.link.count += inner->link[i].count;
			memcpy(otree_inner_key(type, inner, i), orphans[at + i].key,
			       otree_key_bytes(type));
		}
		*out = made;
	}
}

void otree_build_above(struct shard *sh, struct otree *t, const struct otree_type *type,
		       struct otree_leaf *first, uint64_t leaves)
{
	uint64_t level = leaves, nodes = level;
	uint16_t depth = 0;
	struct orphan *orphans = mem_alloc(level * sizeof(*orphans));
	struct otree_leaf *leaf = first;
	BH_ASSERT(t->root == NULL && leaves > 0);
	for (uint64_t i = 0; i < leaves; i++, leaf = leaf->next)
		orphans[i] = (struct orphan){ { leaf, leaf->count }, leaf->items };
	while (level > 1) {
		build_level(sh, type, orphans, level);
		level = howmany(level, otree_inner_cap(type));
		nodes += level;
		depth++;
	}
	BH_ASSERT(nodes <= UINT32_MAX);
	tx_touch(sh, t, sizeof(*t));
	*t = (struct otree){
		.count = orphans[0].link.count,
		.root = orphans[0].link.child,
		.depth = depth,
		.leaf_cap = (uint16_t)otree_leaf_cap(type),
		.nodes = (uint32_t)nodes,
	};
	mem_free(orphans);
}

void otree_build(struct shard *sh, struct otree *t, const struct otree_type *type,
		 const void *items, uint64_t n)
{
	const uint32_t leaf_cap = otree_leaf_cap(type);
	if (n == 0)
		return;
	otree_build_above(sh, t, type, build_leaves(sh, type, items, n), howmany(n, leaf_cap));
	if (n < leaf_cap)
		t->leaf_cap = (uint16_t)n;
}
