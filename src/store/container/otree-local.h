/* The nodes of an ordered tree, for the files of the tree itself.
 *
 *   leaf    prev, next, count | items …
 *   inner   count | (child, items below it) … | key of the smallest item below each child …
 *
 * An inner node's key 0 means nothing: what is smaller than key 1 lies below child 0. The others
 * are exact, as the bytes of a key may point to what is freed with its item. Every node holds at
 * least one item or child, an inner root two. A root that is a leaf has the size that it needs;
 * all other nodes are whole. */
#ifndef BULKHEAD_STORE_CONTAINER_OTREE_LOCAL_H
#define BULKHEAD_STORE_CONTAINER_OTREE_LOCAL_H

#include "bulkhead/store/otree.h"

/* An insertion moves, and remembers for undo, half a leaf; inner nodes change only in a link, and
 * larger ones make the tree flatter. With 1 M random items of 16 bytes, 512 and 1024 take 26 bytes
 * an item and 360 bytes of undo an insertion; 512 and 512 take 27 and 374 with one level more,
 * 1024 and 1024 take 25 and 524. */
enum {
	OTREE_LEAF_BYTES = 512,
	OTREE_INNER_BYTES = 1024,
	OTREE_ITEM_BYTES_MAX = 32,
	/* The sparsest tree that insertions and removals can make has about three children to a
	 * node on average, so no memory holds a deeper one. */
	OTREE_DEPTH_MAX = 32,
};

struct otree_leaf {
	struct otree_leaf *prev, *next;
	uint32_t count;
	uint32_t pad0;
	uint8_t items[];
};
_Static_assert(sizeof(struct otree_leaf) == 24, "header");

struct otree_link {
	void *child;
	uint64_t count;
};

struct otree_inner {
	uint32_t count;
	uint32_t pad0;
	struct otree_link link[]; /* as many as fit, and behind them their keys */
};
_Static_assert(sizeof(struct otree_inner) == 8, "header");

static inline uint32_t otree_leaf_cap(const struct otree_type *type)
{
	return (uint32_t)(OTREE_LEAF_BYTES - sizeof(struct otree_leaf)) / type->item_bytes;
}

static inline size_t otree_leaf_bytes(const struct otree_type *type, uint32_t cap)
{
	return sizeof(struct otree_leaf) + (size_t)cap * type->item_bytes;
}

static inline uint32_t otree_key_bytes(const struct otree_type *type)
{
	return type->key_bytes != 0 ? type->key_bytes : type->item_bytes;
}

static inline uint32_t otree_inner_cap(const struct otree_type *type)
{
	return (uint32_t)((OTREE_INNER_BYTES - sizeof(struct otree_inner)) /
			  (sizeof(struct otree_link) + otree_key_bytes(type)));
}

static inline void *otree_leaf_item(const struct otree_type *type, const struct otree_leaf *leaf,
				    uint32_t i)
{
	return (uint8_t *)(uintptr_t)leaf->items + (size_t)i * type->item_bytes;
}

static inline void *otree_inner_key(const struct otree_type *type, const struct otree_inner *inner,
				    uint32_t i)
{
	return (uint8_t *)(uintptr_t)&inner->link[otree_inner_cap(type)] +
	       (size_t)i * otree_key_bytes(type);
}

/* Makes an empty tree of a chain of whole leaves. Undo remembers no node. */
void otree_build_above(struct shard *sh, struct otree *t, const struct otree_type *type,
		       struct otree_leaf *first, uint64_t leaves);

#endif
