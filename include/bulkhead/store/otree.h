/* An ordered tree in the arena: a B+ tree whose items have a fixed size and lie in its leaves, and
 * whose inner nodes count the items below them. So it finds by key, by rank, and tells the rank of
 * a key, each in O(log n); neighbours are reached through the leaves' links.
 *
 * It orders sorted sets (score, member), streams (id → pack), pending entries and field expiry.
 * What an item is and how it compares with a key is the otree_type's matter; no two items may
 * compare as equal.
 *
 * Items added in order, from either end, fill the nodes completely, so a stream or a sorted load
 * wastes nothing.
 *
 * Worker only. Functions that take the shard change the tree and run in the open transaction; they
 * invalidate positions. An undo of one insertion or removal remembers a few hundred bytes,
 * whatever the tree's size; who has many items at once for an empty tree builds it, which
 * remembers nothing.
 */
#ifndef BULKHEAD_STORE_OTREE_H
#define BULKHEAD_STORE_OTREE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "bulkhead/store/shard.h"

struct otree_type {
	uint32_t item_bytes; /* multiple of 8, 8 … 32 */
	/* Negative if the item is before the key, 0 if it has this key. The key is what the caller
	 * passed; otree_verify() passes items as keys if `compare_items` is NULL. */
	int (*compare)(const void *item, const void *key);
	int (*compare_items)(const void *a, const void *b);
	/* The comparisons look only at the first so many bytes of an item (multiple of 8; 0: all),
	 * and at what they point to. Inner nodes hold copies of them, so they must not change while
	 * the item is in the tree, and what they point to must not move; the rest may. */
	uint32_t key_bytes;
};

struct otree {
	uint64_t count;
	void *root;        /* NULL: empty */
	uint16_t depth;    /* levels of inner nodes above the leaves */
	uint16_t leaf_cap; /* items that fit in the root while it is a leaf */
	uint32_t nodes;
};
_Static_assert(sizeof(struct otree) == 24, "embedded in arena structures");

/* A place in the tree. leaf == NULL: before the first or behind the last item. */
struct otree_pos {
	void *leaf;
	uint32_t index;
};

void otree_init(struct otree *t); /* in fresh memory: no touch */

/* ---- looking ---- */

static inline bool otree_is_end(struct otree_pos pos)
{
	return pos.leaf == NULL;
}
/* The item, where it lies. Who changes it in place touches it, and leaves its key alone. */
void *otree_item(const struct otree_type *type, struct otree_pos pos);
struct otree_pos otree_first(const struct otree *t);
struct otree_pos otree_last(const struct otree *t);
/* The first item that is not before the key; the end if there is none. */
struct otree_pos otree_lower(const struct otree *t, const struct otree_type *type, const void *key);
/* The item with exactly this key, or NULL. */
void *otree_find(const struct otree *t, const struct otree_type *type, const void *key);
/* How many items are before the key. */
uint64_t otree_rank(const struct otree *t, const struct otree_type *type, const void *key);
/* The item of that rank, counted from 0; the end if there are not so many. */
struct otree_pos otree_at(const struct otree *t, uint64_t rank);
struct otree_pos otree_next(struct otree_pos pos);
struct otree_pos otree_prev(struct otree_pos pos);
/* Declares `pos` and takes it through all items, in order. */
#define OTREE_EACH(pos, t) \
	for (struct otree_pos pos = otree_first(t); !otree_is_end(pos); pos = otree_next(pos))

/* ---- changing ---- */

/* Adds a copy of the item under the key, which must not be there: else it panics. */
void otree_insert(struct shard *sh, struct otree *t, const struct otree_type *type, const void *key,
		  const void *item);
/* Fills an empty tree with copies of n items, which are in order. Undo remembers no node. */
void otree_build(struct shard *sh, struct otree *t, const struct otree_type *type,
		 const void *items, uint64_t n);
/* Removes the item with the key; false if there is none. */
bool otree_remove(struct shard *sh, struct otree *t, const struct otree_type *type,
		  const void *key);
/* Moves n items from `rank` on, which are some but not all, to the empty tree `to`. Whole leaves
 * change their tree, so the undo is a few bytes for each. */
void otree_move_range(struct shard *sh, struct otree *t, const struct otree_type *type,
		      uint64_t rank, uint64_t n, struct otree *to);
/* Takes the last leaf out of the tree, for taking it apart in bounded steps; `visit` (may be NULL)
 * gets its items. Returns how many; the tree is empty, and owns no block, when count is 0. */
size_t otree_shed(struct shard *sh, struct otree *t, const struct otree_type *type,
		  void (*visit)(void *item, void *arg), void *arg);

/* Number of blocks it owns, for the effort of freeing it. */
uint64_t otree_blocks(const struct otree *t);
/* Bytes of those blocks, within a few percent. */
uint64_t otree_bytes(const struct otree *t, const struct otree_type *type);

/* What otree_verify() asks before it looks at memory that a pointer names; each may be NULL. */
struct otree_check {
	bool (*block)(const void *ptr, uint64_t bytes, void *arg);
	bool (*item)(void *item, void *arg);
	void *arg;
};
/* Structural check of a tree that may be damaged: order, counts, links, depth; false with a static
 * reason. */
bool otree_verify(const struct otree *t, const struct otree_type *type,
		  const struct otree_check *check, const char **ret_why);

#endif
