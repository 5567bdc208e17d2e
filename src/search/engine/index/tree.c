/* Invariant: between operations no node is full or empty, and each but the root has at least
 * SLOTS_MIN pairs. A parent restores that for its child on the way back from a change. */
#include "index/index.h"

#include "bulkhead/base/panic.h"

enum { SLOTS_MIN = TREE_SLOTS * 3 / 8 };

static size_t node_bytes(bool is_branch)
{
	return sizeof(struct tree_node) + (is_branch ? TREE_SLOTS * sizeof(struct tree_child) : 0);
}

static struct tree_node *node_create(struct tree *t, bool is_branch)
{
	struct tree_node *n = mem_calloc(1, node_bytes(is_branch));
	n->is_branch = is_branch;
	t->bytes += node_bytes(is_branch);
	return n;
}

static void node_destroy(struct tree *t, struct tree_node *n)
{
	for (uint32_t i = 0; n->is_branch && i < n->count; i++)
		node_destroy(t, n->children[i].node);
	t->bytes -= node_bytes(n->is_branch);
	mem_free(n);
}

void tree_clear(struct tree *t)
{
	if (t->root)
		node_destroy(t, t->root);
	BH_ASSERT(t->bytes == 0);
	*t = (struct tree){ 0 };
}

static inline bool is_below(const struct tree_node *n, uint32_t slot, uint64_t key, uint32_t doc)
{
	return n->keys[slot] != key ? n->keys[slot] < key : n->docs[slot] < doc;
}

static inline bool is_at(const struct tree_node *n, uint32_t slot, uint64_t key, uint32_t doc)
{
	return slot < n->count && n->keys[slot] == key && n->docs[slot] == doc;
}

static inline bool is_below_by(const struct tree_node *n, uint32_t slot, uint64_t key, uint32_t doc,
			       const struct tree_ties *ties)
{
	if (!ties || n->keys[slot] != key || n->docs[slot] == doc)
		return is_below(n, slot, key, doc);
	return ties->precedes(ties->arg, n->docs[slot], doc);
}

static inline uint32_t lower_bound(const struct tree_node *n, uint64_t key, uint32_t doc,
				   const struct tree_ties *ties)
{
	uint32_t low = 0, high = n->count;
	if (high > 0 && is_below_by(n, high - 1, key, doc, ties))
		return high; /* ids rise, and a load appends */
	while (low < high) {
		uint32_t middle = (low + high) / 2;
		if (is_below_by(n, middle, key, doc, ties))
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

static inline uint32_t child_for(const struct tree_node *n, uint64_t key, uint32_t doc,
				 const struct tree_ties *ties)
{
	uint32_t slot = lower_bound(n, key, doc, ties);
	return slot == 0 || is_at(n, slot, key, doc) ? slot : slot - 1;
}

static void copy_slots(struct tree_node *to, uint32_t at, const struct tree_node *from,
		       uint32_t first, uint32_t count)
{
	memmove(to->keys + at, from->keys + first, count * sizeof(*to->keys));
	memmove(to->docs + at, from->docs + first, count * sizeof(*to->docs));
	if (to->is_branch)
		memmove(to->children + at, from->children + first, count * sizeof(*to->children));
}

static void open_slots(struct tree_node *n, uint32_t at, uint32_t count)
{
	BH_ASSERT(n->count + count <= TREE_SLOTS);
	copy_slots(n, at + count, n, at, n->count - at);
	n->count += count;
}

static void close_slots(struct tree_node *n, uint32_t at, uint32_t count)
{
	n->count -= count;
	copy_slots(n, at, n, at + count, n->count - at);
}

static void move_slots(struct tree_node *to, uint32_t at, struct tree_node *from, uint32_t first,
		       uint32_t count)
{
	open_slots(to, at, count);
	copy_slots(to, at, from, first, count);
	close_slots(from, first, count);
}

static uint64_t size_before(const struct tree_node *n, uint32_t slot)
{
	if (!n->is_branch)
		return slot;
	uint64_t size = 0;
	for (uint32_t i = 0; i < slot; i++)
		size += n->children[i].size;
	return size;
}

static void set_child(struct tree_node *parent, uint32_t slot, struct tree_node *child,
		      uint64_t size)
{
	parent->keys[slot] = child->keys[0];
	parent->docs[slot] = child->docs[0];
	parent->children[slot] = (struct tree_child){ child, size };
}

/* Merges a child with the next one if both fit into a node, and otherwise evens them out. */
static void rebalance(struct tree *t, struct tree_node *parent, uint32_t slot)
{
	struct tree_node *left = parent->children[slot].node, *right = left->next;
	uint32_t total = left->count + right->count, share = total < TREE_SLOTS ? total : total / 2;
	if (left->count < share)
		move_slots(left, left->count, right, 0, share - left->count);
	else
		move_slots(right, 0, left, share, left->count - share);
	set_child(parent, slot, left, size_before(left, left->count));
	if (right->count > 0) {
		set_child(parent, slot + 1, right, size_before(right, right->count));
		return;
	}
	left->next = right->next;
	node_destroy(t, right);
	close_slots(parent, slot + 1, 1);
}

static void split(struct tree *t, struct tree_node *parent, uint32_t slot)
{
	struct tree_node *left = parent->children[slot].node;
	struct tree_node *right = node_create(t, left->is_branch);
	right->next = left->next;
	left->next = right;
	open_slots(parent, slot + 1, 1);
	rebalance(t, parent, slot);
}

/* Inserts the pair if `delta` is 1, and removes it if that is -1. */
static bool change(struct tree *t, struct tree_node *n, uint64_t key, uint32_t doc, int delta,
		   const struct tree_ties *ties)
{
	if (!n->is_branch) {
		uint32_t slot = lower_bound(n, key, doc, ties);
		if (is_at(n, slot, key, doc) == (delta > 0))
			return false;
		if (delta > 0) {
			open_slots(n, slot, 1);
			n->keys[slot] = key;
			n->docs[slot] = doc;
		} else {
			close_slots(n, slot, 1);
		}
		t->size += delta;
		return true;
	}
	uint32_t slot = child_for(n, key, doc, ties);
	struct tree_node *child = n->children[slot].node;
	if (!change(t, child, key, doc, delta, ties))
		return false;
	set_child(n, slot, child, n->children[slot].size + delta);
	if (child->count < SLOTS_MIN)
		rebalance(t, n, slot > 0 ? slot - 1 : 0);
	else if (child->count < TREE_SLOTS)
		return true;
	else if (slot > 0 && n->children[slot - 1].node->count < TREE_SLOTS * 7 / 8)
		rebalance(t, n, slot - 1); /* or ascending pairs would leave all nodes half full */
	else
		split(t, n, slot);
	return true;
}

bool tree_insert_by(struct tree *t, uint64_t key, uint32_t doc, const struct tree_ties *ties)
{
	if (!t->root)
		t->root = node_create(t, false);
	if (!change(t, t->root, key, doc, 1, ties))
		return false;
	if (t->root->count == TREE_SLOTS) {
		struct tree_node *root = node_create(t, true);
		set_child(root, root->count++, t->root, t->size);
		split(t, root, 0);
		t->root = root;
	}
	return true;
}

bool tree_remove_by(struct tree *t, uint64_t key, uint32_t doc, const struct tree_ties *ties)
{
	struct tree_node *root = t->root;
	if (!root || !change(t, root, key, doc, -1, ties))
		return false;
	if (root->count == 0) {
		tree_clear(t);
	} else if (root->is_branch && root->count == 1) {
		t->root = root->children[--root->count].node;
		node_destroy(t, root);
	}
	return true;
}

bool tree_insert(struct tree *t, uint64_t key, uint32_t doc)
{
	return tree_insert_by(t, key, doc, NULL);
}

bool tree_remove(struct tree *t, uint64_t key, uint32_t doc)
{
	return tree_remove_by(t, key, doc, NULL);
}

static bool always_precedes(const void *arg, uint32_t doc, uint32_t other)
{
	(void)arg;
	(void)doc;
	(void)other;
	return true;
}

void tree_append(struct tree *t, uint64_t key, uint32_t doc)
{
	tree_insert_by(t, key, doc, &(struct tree_ties){ always_precedes, NULL });
}

static uint64_t count_below(const struct tree_node *n, uint64_t key, uint32_t doc)
{
	if (!n->is_branch)
		return lower_bound(n, key, doc, NULL);
	uint32_t slot = child_for(n, key, doc, NULL);
	return size_before(n, slot) + count_below(n->children[slot].node, key, doc);
}

uint64_t tree_count(const struct tree *t, uint64_t min, uint64_t max)
{
	if (!t->root || min > max)
		return 0;
	return count_below(t->root, max, UINT32_MAX) - count_below(t->root, min, 0);
}

struct tree_cursor tree_seek(const struct tree *t, uint64_t key, uint32_t doc)
{
	const struct tree_node *n = t->root;
	if (!n)
		return (struct tree_cursor){ 0 };
	while (n->is_branch)
		n = n->children[child_for(n, key, doc, NULL)].node;
	uint32_t slot = lower_bound(n, key, doc, NULL);
	return slot < n->count ? (struct tree_cursor){ n, slot }
			       : (struct tree_cursor){ n->next, 0 };
}

struct tree_cursor tree_at(const struct tree *t, uint64_t position)
{
	BH_ASSERT(position < t->size);
	const struct tree_node *n = t->root;
	while (n->is_branch) {
		const struct tree_child *child = n->children;
		for (; position >= child->size; child++)
			position -= child->size;
		n = child->node;
	}
	return (struct tree_cursor){ n, (uint32_t)position };
}

void tree_advance(const struct tree *t, struct tree_cursor *c, uint64_t key, uint32_t doc)
{
	for (int leaves = 0; c->leaf && is_below(c->leaf, c->leaf->count - 1, key, doc); leaves++)
		*c = leaves == 0 ? (struct tree_cursor){ c->leaf->next, 0 }
				 : tree_seek(t, key, doc);
	while (c->leaf && is_below(c->leaf, c->slot, key, doc))
		c->slot++;
}
