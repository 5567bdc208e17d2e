/* An ordered set of (key, document) pairs: a B+ tree that counts the pairs below each branch. All
 * operations take logarithmic time, and a removal frees memory at once. A zeroed tree is empty. */
#ifndef BULKHEAD_SEARCH_ENGINE_INDEX_TREE_H
#define BULKHEAD_SEARCH_ENGINE_INDEX_TREE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { TREE_SLOTS = 64 };

struct tree_node {
	uint32_t count;
	bool is_branch;
	struct tree_node *next;    /* on the same level */
	uint64_t keys[TREE_SLOTS]; /* in a branch, the pairs are the first of each child */
	uint32_t docs[TREE_SLOTS];
	struct tree_child {
		struct tree_node *node;
		uint64_t size;
	} children[];
};

struct tree {
	struct tree_node *root;
	uint64_t size, bytes;
};

/* Valid until the tree changes. */
struct tree_cursor {
	const struct tree_node *leaf; /* NULL after the last pair */
	uint32_t slot;
};

/* Orders the documents under one key, in place of their ids. All changes of a tree must use the
 * same order, and only tree_at() finds a document in it. */
struct tree_ties {
	bool (*precedes)(const void *arg, uint32_t doc, uint32_t other);
	const void *arg;
};

/* Frees all pairs, and leaves the tree empty. */
void tree_clear(struct tree *t);
/* Each returns false if it had nothing to change. */
bool tree_insert(struct tree *t, uint64_t key, uint32_t doc);
bool tree_remove(struct tree *t, uint64_t key, uint32_t doc);
bool tree_insert_by(struct tree *t, uint64_t key, uint32_t doc, const struct tree_ties *ties);
bool tree_remove_by(struct tree *t, uint64_t key, uint32_t doc, const struct tree_ties *ties);
/* Inserts a pair that follows all others in the tree's order. */
void tree_append(struct tree *t, uint64_t key, uint32_t doc);

/* Returns the number of pairs with keys from `min` to `max`. No document may be UINT32_MAX. */
uint64_t tree_count(const struct tree *t, uint64_t min, uint64_t max);
/* Returns the first pair that is not below the given one. */
struct tree_cursor tree_seek(const struct tree *t, uint64_t key, uint32_t doc);
/* Returns the pair that has so many others before it. It must exist. */
struct tree_cursor tree_at(const struct tree *t, uint64_t position);
/* Moves a cursor forward to that pair, which is faster if it is near. */
void tree_advance(const struct tree *t, struct tree_cursor *c, uint64_t key, uint32_t doc);

static inline uint64_t tree_key(struct tree_cursor c)
{
	return c.leaf->keys[c.slot];
}

static inline uint32_t tree_doc(struct tree_cursor c)
{
	return c.leaf->docs[c.slot];
}

static inline void tree_next(struct tree_cursor *c)
{
	if (++c->slot == c->leaf->count)
		*c = (struct tree_cursor){ c->leaf->next, 0 };
}

#endif
