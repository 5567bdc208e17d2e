/* The ordered tree: finding, and adding and removing one item. Worker only.
 *
 * A B+ tree (Bayer and McCreight 1972, Comer 1979) with counts. A full node is split in halves;
 * if the new item is the very first or last one, the node stays full and a new one begins with
 * that item alone, so that ordered insertion leaves full nodes behind. A node that lost an item
 * is merged with a sibling if both together fill at most three quarters, so that a removal and an
 * insertion in turn do not merge and split all the time. An empty node goes at once.
 *
 * What lies behind the last item or child of a node is dead, but may have been alive when the
 * transaction began: storing there takes a touch all the same.
 *
 * Panics: inserting what is there, a tree deeper than any memory allows. */
#include "container/otree-local.h"

#include <string.h>
#include <sys/param.h>

#include "bulkhead/base/panic.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/tx.h"

/* The way from the root to a leaf. */
struct path {
	struct otree_inner *node[OTREE_DEPTH_MAX];
	uint32_t index[OTREE_DEPTH_MAX]; /* of the child that was taken */
	struct otree_leaf *leaf;
};

/* Smallest root: grows by doubling until it is a whole leaf. */
enum { LEAF_BYTES_MIN = 64 };
/* About one node of so many is an inner one, in trees of usual shape. */
enum { INNER_PER_NODES = 22 };

/* --- looking -------------------------------------------------------------------------------- */

/* How many of n items in order compare below `bound`: 0 finds the items before the key, 1 those
 * and the one that has it. */
static uint32_t search(const struct otree_type *type, const uint8_t *items, size_t stride,
		       uint32_t n, const void *key, int bound)
{
	uint32_t low = 0, high = n;
	while (low < high) {
		uint32_t middle = (low + high) / 2;
		if (type->compare(items + middle * stride, key) < bound)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

static uint32_t child_for(const struct otree_type *type, const struct otree_inner *inner,
			  const void *key)
{
	return search(type, otree_inner_key(type, inner, 1), otree_key_bytes(type),
		      inner->count - 1, key, 1);
}

static uint32_t leaf_lower(const struct otree_type *type, const struct otree_leaf *leaf,
			   const void *key)
{
	return search(type, leaf->items, type->item_bytes, leaf->count, key, 0);
}

static struct otree_leaf *find_leaf(const struct otree *t, const struct otree_type *type,
				    const void *key)
{
	void *node = t->root;
	for (uint32_t level = 0; level < t->depth; level++) {
		struct otree_inner *inner = node;
		node = inner->link[child_for(type, inner, key)].child;
	}
	return node;
}

void otree_init(struct otree *t)
{
	*t = (struct otree){ 0 };
}

void *otree_item(const struct otree_type *type, struct otree_pos pos)
{
	return otree_leaf_item(type, pos.leaf, pos.index);
}

struct otree_pos otree_first(const struct otree *t)
{
	void *node = t->root;
	for (uint32_t level = 0; level < t->depth; level++)
		node = ((struct otree_inner *)node)->link[0].child;
	return (struct otree_pos){ node, 0 };
}

struct otree_pos otree_last(const struct otree *t)
{
	void *node = t->root;
	for (uint32_t level = 0; level < t->depth; level++) {
		struct otree_inner *inner = node;
		node = inner->link[inner->count - 1].child;
	}
	return (struct otree_pos){ node,
				   node != NULL ? ((struct otree_leaf *)node)->count - 1 : 0 };
}

struct otree_pos otree_lower(const struct otree *t, const struct otree_type *type, const void *key)
{
	struct otree_leaf *leaf = find_leaf(t, type, key);
	if (leaf == NULL)
		return (struct otree_pos){ 0 };
	uint32_t index = leaf_lower(type, leaf, key);
	if (index < leaf->count)
		return (struct otree_pos){ leaf, index };
	return (struct otree_pos){ leaf->next, 0 };
}

void *otree_find(const struct otree *t, const struct otree_type *type, const void *key)
{
	struct otree_leaf *leaf = find_leaf(t, type, key);
	if (leaf == NULL)
		return NULL;
	uint32_t index = leaf_lower(type, leaf, key);
	if (index == leaf->count)
		return NULL;
	void *item = otree_leaf_item(type, leaf, index);
	return type->compare(item, key) == 0 ? item : NULL;
}

uint64_t otree_rank(const struct otree *t, const struct otree_type *type, const void *key)
{
	uint64_t rank = 0;
	void *node = t->root;
	if (node == NULL)
		return 0;
	for (uint32_t level = 0; level < t->depth; level++) {
		struct otree_inner *inner = node;
		uint32_t index = child_for(type, inner, key);
		for (uint32_t i = 0; i < index; i++)
			rank += inner->link[i].count;
		node = inner->link[index].child;
	}
	return rank + leaf_lower(type, node, key);
}

struct otree_pos otree_at(const struct otree *t, uint64_t rank)
{
	void *node = t->root;
	if (rank >= t->count)
		return (struct otree_pos){ 0 };
	for (uint32_t level = 0; level < t->depth; level++) {
		struct otree_link *link = ((struct otree_inner *)node)->link;
		for (; rank >= link->count; link++)
			rank -= link->count;
		node = link->child;
	}
	return (struct otree_pos){ node, (uint32_t)rank };
}

struct otree_pos otree_next(struct otree_pos pos)
{
	struct otree_leaf *leaf = pos.leaf;
	if (pos.index + 1 < leaf->count)
		return (struct otree_pos){ leaf, pos.index + 1 };
	return (struct otree_pos){ leaf->next, 0 };
}

struct otree_pos otree_prev(struct otree_pos pos)
{
	struct otree_leaf *leaf = pos.leaf;
	if (pos.index > 0)
		return (struct otree_pos){ leaf, pos.index - 1 };
	leaf = leaf->prev;
	return (struct otree_pos){ leaf, leaf != NULL ? leaf->count - 1 : 0 };
}

uint64_t otree_blocks(const struct otree *t)
{
	return t->nodes;
}

uint64_t otree_bytes(const struct otree *t, const struct otree_type *type)
{
	if (t->root == NULL)
		return 0;
	if (t->depth == 0)
		return arena_rounded(otree_leaf_bytes(type, t->leaf_cap));
	uint64_t inner = t->nodes / INNER_PER_NODES;
	inner = inner > t->depth ? inner : t->depth;
	return (t->nodes - inner) * arena_rounded(OTREE_LEAF_BYTES) +
	       inner * arena_rounded(OTREE_INNER_BYTES);
}

/* --- nodes ---------------------------------------------------------------------------------- */

static void *node_create(struct shard *sh, struct otree *t, size_t bytes)
{
	void *node = arena_alloc(sh, bytes);
	tx_touch(sh, &t->nodes, sizeof(t->nodes));
	t->nodes++;
	return node;
}

static void node_free(struct shard *sh, struct otree *t, void *node)
{
	arena_free(sh, node);
	tx_touch(sh, &t->nodes, sizeof(t->nodes));
	t->nodes--;
}

static struct otree_leaf *leaf_create(struct shard *sh, struct otree *t,
				      const struct otree_type *type)
{
	struct otree_leaf *leaf = node_create(sh, t, otree_leaf_bytes(type, otree_leaf_cap(type)));
	*leaf = (struct otree_leaf){ 0 };
	return leaf;
}

static void touch_shape(struct shard *sh, struct otree *t)
{
	tx_touch(sh, &t->root, sizeof(t->root) + sizeof(t->depth) + sizeof(t->leaf_cap));
}

static void set_count(struct shard *sh, struct otree *t, uint64_t count)
{
	tx_touch(sh, &t->count, sizeof(t->count));
	t->count = count;
}

static void leaf_set_count(struct shard *sh, struct otree_leaf *leaf, uint32_t count)
{
	tx_touch(sh, &leaf->count, sizeof(leaf->count));
	leaf->count = count;
}

static void leaf_put(struct shard *sh, const struct otree_type *type, struct otree_leaf *leaf,
		     uint32_t index, const void *item)
{
	size_t behind = (size_t)(leaf->count - index) * type->item_bytes;
	uint8_t *at = otree_leaf_item(type, leaf, index);
	tx_touch(sh, at, behind + type->item_bytes);
	memmove(at + type->item_bytes, at, behind);
	memcpy(at, item, type->item_bytes);
	leaf_set_count(sh, leaf, leaf->count + 1);
}

static void leaf_take(struct shard *sh, const struct otree_type *type, struct otree_leaf *leaf,
		      uint32_t index)
{
	size_t behind = (size_t)(leaf->count - index - 1) * type->item_bytes;
	uint8_t *at = otree_leaf_item(type, leaf, index);
	if (behind > 0) {
		tx_touch(sh, at, behind);
		memmove(at, at + type->item_bytes, behind);
	}
	leaf_set_count(sh, leaf, leaf->count - 1);
}

/* Puts the new leaf into the chain between two, either of which may be NULL. */
static void leaf_link(struct shard *sh, struct otree_leaf *prev, struct otree_leaf *leaf,
		      struct otree_leaf *next)
{
	leaf->prev = prev;
	leaf->next = next;
	if (prev != NULL) {
		tx_touch(sh, &prev->next, sizeof(prev->next));
		prev->next = leaf;
	}
	if (next != NULL) {
		tx_touch(sh, &next->prev, sizeof(next->prev));
		next->prev = leaf;
	}
}

/* Makes two leaves neighbours. Either may be NULL. */
static void join_leaves(struct shard *sh, struct otree_leaf *left, struct otree_leaf *right)
{
	if (left != NULL) {
		tx_touch(sh, &left->next, sizeof(left->next));
		left->next = right;
	}
	if (right != NULL) {
		tx_touch(sh, &right->prev, sizeof(right->prev));
		right->prev = left;
	}
}

static void leaf_unlink(struct shard *sh, const struct otree_leaf *leaf)
{
	join_leaves(sh, leaf->prev, leaf->next);
}

static void link_set(struct shard *sh, struct otree_link *link, void *child, uint64_t count)
{
	tx_touch(sh, link, sizeof(*link));
	*link = (struct otree_link){ child, count };
}

static void touch_inner(struct shard *sh, const struct otree_type *type,
			const struct otree_inner *inner, uint32_t from, uint32_t to)
{
	size_t key_bytes = otree_key_bytes(type);
	tx_touch(sh, &inner->count, sizeof(inner->count));
	if (from < to) {
		tx_touch(sh, &inner->link[from], (to - from) * sizeof(inner->link[0]));
		tx_touch(sh, otree_inner_key(type, inner, from), (to - from) * key_bytes);
	}
}

/* The links and keys behind `index` move by `by` places; the count follows. */
static void inner_shift(struct shard *sh, const struct otree_type *type, struct otree_inner *inner,
			uint32_t index, int by)
{
	uint32_t to = (uint32_t)((int)index + by), behind = inner->count - index;
	touch_inner(sh, type, inner, by > 0 ? index : to, by > 0 ? inner->count + 1 : to + behind);
	memmove(&inner->link[to], &inner->link[index], behind * sizeof(inner->link[0]));
	memmove(otree_inner_key(type, inner, to), otree_inner_key(type, inner, index),
		behind * otree_key_bytes(type));
	inner->count = (uint32_t)((int)inner->count + by);
}

/* --- adding --------------------------------------------------------------------------------- */

/* Finds the leaf where the key belongs. */
static void descend(const struct otree *t, const struct otree_type *type, const void *key,
		    struct path *path)
{
	void *node = t->root;
	BH_ASSERT(t->depth <= OTREE_DEPTH_MAX);
	for (uint32_t level = 0; level < t->depth; level++) {
		struct otree_inner *inner = node;
		uint32_t index = child_for(type, inner, key);
		path->node[level] = inner;
		path->index[level] = index;
		node = inner->link[index].child;
	}
	path->leaf = node;
}

/* Adds `by` to what the links on the upper `levels` of the way count. */
static void path_add(struct shard *sh, const struct path *path, uint32_t levels, uint64_t by)
{
	for (uint32_t level = 0; level < levels; level++) {
		struct otree_link *link = &path->node[level]->link[path->index[level]];
		tx_touch(sh, &link->count, sizeof(link->count));
		link->count += by;
	}
}

/* A node that became two: the left one takes its place, the right one comes behind it. */
struct halves {
	void *left, *right;
	uint64_t left_count, right_count; /* of items */
	/* The smallest key on the right; never in a node that changes while this is used. */
	uint8_t key[OTREE_ITEM_BYTES_MAX];
	/* The tree grows at an end: the node at that end gets no more than what is new. */
	bool at_front, at_back;
};

static uint64_t links_count(const struct otree_link *link, uint32_t n)
{
	uint64_t count = 0;
	for (uint32_t i = 0; i < n; i++)
		count += link[i].count;
	return count;
}

/* The full `inner` becomes two, with the halves of its child `index` in one or both of them. */
static void inner_split(struct shard *sh, struct otree *t, const struct otree_type *type,
			struct otree_inner *inner, uint32_t index, struct halves *halves)
{
	size_t key_bytes = otree_key_bytes(type);
	uint32_t n = inner->count + 1;
	struct otree_link link[OTREE_INNER_BYTES / sizeof(struct otree_link)];
	uint8_t key[OTREE_INNER_BYTES];
	uint32_t before = index + 1;
	memcpy(link, inner->link, before * sizeof(*link));
	link[index] = (struct otree_link){ halves->left, halves->left_count };
	link[before] = (struct otree_link){ halves->right, halves->right_count };
	memcpy(link + before + 1, inner->link + before, (n - before - 1) * sizeof(*link));
	memcpy(key, otree_inner_key(type, inner, 0), before * key_bytes);
	memcpy(key + before * key_bytes, halves->key, key_bytes);
	memcpy(key + (before + 1) * key_bytes, otree_inner_key(type, inner, before),
	       (n - before - 1) * key_bytes);

	uint32_t left = halves->at_back ? n - 1 : halves->at_front ? 1 : n / 2;
	uint32_t right = n - left;
	struct otree_inner *behind = node_create(sh, t, OTREE_INNER_BYTES);
	behind->count = right;
	behind->pad0 = 0;
	memcpy(behind->link, link + left, right * sizeof(*link));
	memcpy(otree_inner_key(type, behind, 0), key + left * key_bytes, right * key_bytes);
	touch_inner(sh, type, inner, index, left);
	inner->count = left;
	memcpy(inner->link, link, left * sizeof(*link));
	memcpy(otree_inner_key(type, inner, 0), key, left * key_bytes);

	halves->left = inner;
	halves->left_count = links_count(link, left);
	halves->right = behind;
	halves->right_count = links_count(link + left, right);
	memcpy(halves->key, key + left * key_bytes, key_bytes);
}

static void add_root(struct shard *sh, struct otree *t, const struct otree_type *type,
		     const struct halves *halves)
{
	struct otree_inner *root = node_create(sh, t, OTREE_INNER_BYTES);
	BH_ASSERT(t->depth < OTREE_DEPTH_MAX);
	root->count = 2;
	root->pad0 = 0;
	root->link[0] = (struct otree_link){ halves->left, halves->left_count };
	root->link[1] = (struct otree_link){ halves->right, halves->right_count };
	memset(otree_inner_key(type, root, 0), 0, otree_key_bytes(type));
	memcpy(otree_inner_key(type, root, 1), halves->key, otree_key_bytes(type));
	touch_shape(sh, t);
	t->root = root;
	t->depth++;
}

/* Tells the inner nodes that the path's leaf became two, with one item more. */
static void add_halves(struct shard *sh, struct otree *t, const struct otree_type *type,
		       const struct path *path, struct halves *halves)
{
	for (uint32_t level = t->depth; level-- > 0;) {
		struct otree_inner *inner = path->node[level];
		uint32_t index = path->index[level];
		if (inner->count == otree_inner_cap(type)) {
			inner_split(sh, t, type, inner, index, halves);
			continue;
		}
		inner_shift(sh, type, inner, index + 1, 1);
		link_set(sh, &inner->link[index], halves->left, halves->left_count);
		inner->link[index + 1] = (struct otree_link){ halves->right, halves->right_count };
		memcpy(otree_inner_key(type, inner, index + 1), halves->key, otree_key_bytes(type));
		path_add(sh, path, level, 1);
		return;
	}
	add_root(sh, t, type, halves);
}

/* Adds the item to the full leaf of the path, which is a whole one. */
static void leaf_split(struct shard *sh, struct otree *t, const struct otree_type *type,
		       const struct path *path, uint32_t index, const void *item)
{
	struct otree_leaf *leaf = path->leaf, *added = leaf_create(sh, t, type);
	uint32_t n = leaf->count;
	struct halves halves = {
		.at_front = leaf->prev == NULL && index == 0,
		.at_back = leaf->next == NULL && index == n,
	};
	if (halves.at_front) {
		leaf_link(sh, NULL, added, leaf);
		leaf_put(sh, type, added, 0, item);
		halves.left = added;
		halves.right = leaf;
	} else {
		uint32_t half = (n + 1) / 2;
		uint32_t left = halves.at_back ? n : index < half ? half - 1 : half;
		leaf_link(sh, leaf, added, leaf->next);
		memcpy(added->items, otree_leaf_item(type, leaf, left),
		       (size_t)(n - left) * type->item_bytes);
		added->count = n - left;
		leaf_set_count(sh, leaf, left);
		if (index < half && !halves.at_back)
			leaf_put(sh, type, leaf, index, item);
		else
			leaf_put(sh, type, added, index - left, item);
		halves.left = leaf;
		halves.right = added;
	}
	halves.left_count = ((struct otree_leaf *)halves.left)->count;
	halves.right_count = ((struct otree_leaf *)halves.right)->count;
	memcpy(halves.key, ((struct otree_leaf *)halves.right)->items, otree_key_bytes(type));
	add_halves(sh, t, type, path, &halves);
}

/* Items that fit in a root leaf of about so many bytes. */
static uint32_t root_cap(const struct otree_type *type, size_t bytes)
{
	uint32_t whole = otree_leaf_cap(type);
	size_t usable = arena_rounded(bytes) - sizeof(struct otree_leaf);
	uint32_t cap = (uint32_t)(usable / type->item_bytes);
	return cap < whole ? cap : whole;
}

/* The root, which is a leaf or missing, gets room for `cap` items. */
static struct otree_leaf *resize_root(struct shard *sh, struct otree *t,
				      const struct otree_type *type, uint32_t cap)
{
	struct otree_leaf *old = t->root;
	struct otree_leaf *leaf = node_create(sh, t, otree_leaf_bytes(type, cap));
	*leaf = (struct otree_leaf){ 0 };
	if (old != NULL) {
		leaf->count = old->count;
		memcpy(leaf->items, old->items, (size_t)old->count * type->item_bytes);
		node_free(sh, t, old);
	}
	touch_shape(sh, t);
	t->root = leaf;
	t->leaf_cap = (uint16_t)cap;
	return leaf;
}

void otree_insert(struct shard *sh, struct otree *t, const struct otree_type *type, const void *key,
		  const void *item)
{
	struct path path;
	if (t->root == NULL)
		(void)resize_root(sh, t, type, root_cap(type, LEAF_BYTES_MIN));
	descend(t, type, key, &path);
	struct otree_leaf *leaf = path.leaf;
	uint32_t index = leaf_lower(type, leaf, key);
	if (index < leaf->count && type->compare(otree_leaf_item(type, leaf, index), key) == 0)
		panic("otree: an item is inserted a second time");
	set_count(sh, t, t->count + 1);
	uint32_t whole = otree_leaf_cap(type);
	if (t->depth == 0 && leaf->count == t->leaf_cap && t->leaf_cap < whole)
		leaf = resize_root(sh, t, type,
				   root_cap(type, 2 * otree_leaf_bytes(type, t->leaf_cap)));
	if (leaf->count == whole) {
		leaf_split(sh, t, type, &path, index, item);
		return;
	}
	path_add(sh, &path, t->depth, 1);
	leaf_put(sh, type, leaf, index, item);
}

/* --- removing ------------------------------------------------------------------------------- */

static void inner_take(struct shard *sh, const struct otree_type *type, struct otree_inner *inner,
		       uint32_t index)
{
	inner_shift(sh, type, inner, index + 1, -1);
}

static void leaf_merge(struct shard *sh, struct otree *t, const struct otree_type *type,
		       struct otree_leaf *leaf, struct otree_leaf *next)
{
	size_t bytes = (size_t)next->count * type->item_bytes;
	void *to = otree_leaf_item(type, leaf, leaf->count);
	tx_touch(sh, to, bytes);
	memcpy(to, next->items, bytes);
	leaf_set_count(sh, leaf, leaf->count + next->count);
	leaf_unlink(sh, next);
	node_free(sh, t, next);
}

/* `key` is that of the smallest item below `next`. */
static void inner_merge(struct shard *sh, struct otree *t, const struct otree_type *type,
			struct otree_inner *inner, struct otree_inner *next, const void *key)
{
	uint32_t n = inner->count, added = next->count;
	size_t key_bytes = otree_key_bytes(type);
	touch_inner(sh, type, inner, n, n + added);
	memcpy(&inner->link[n], next->link, added * sizeof(next->link[0]));
	memcpy(otree_inner_key(type, inner, n), otree_inner_key(type, next, 0), added * key_bytes);
	memcpy(otree_inner_key(type, inner, n), key, key_bytes);
	inner->count += added;
	node_free(sh, t, next);
}

/* Merges the children `index` and `index` + 1 of `inner`, whose children are leaves or not, if
 * there are two and they are sparse. */
static bool merge_children(struct shard *sh, struct otree *t, const struct otree_type *type,
			   struct otree_inner *inner, uint32_t index, bool are_leaves)
{
	if (index + 1 >= inner->count)
		return false;
	struct otree_link *left = &inner->link[index], *right = left + 1;
	if (are_leaves) {
		if ((left->count + right->count) * 4 > (uint64_t)otree_leaf_cap(type) * 3)
			return false;
		leaf_merge(sh, t, type, left->child, right->child);
	} else {
		struct otree_inner *a = left->child, *b = right->child;
		if ((a->count + b->count) * 4 > otree_inner_cap(type) * 3)
			return false;
		inner_merge(sh, t, type, a, b, otree_inner_key(type, inner, index + 1));
	}
	link_set(sh, left, left->child, left->count + right->count);
	inner_take(sh, type, inner, index + 1);
	return true;
}

/* A root with a single child is none. */
static void trim_root(struct shard *sh, struct otree *t, const struct otree_type *type)
{
	while (t->depth > 0 && ((struct otree_inner *)t->root)->count == 1) {
		struct otree_inner *root = t->root;
		touch_shape(sh, t);
		t->root = root->link[0].child;
		t->depth--;
		t->leaf_cap = (uint16_t)otree_leaf_cap(type);
		node_free(sh, t, root);
	}
}

static bool is_empty(const struct otree_link *link, bool is_leaf)
{
	return is_leaf ? ((struct otree_leaf *)link->child)->count == 0
		       : ((struct otree_inner *)link->child)->count == 0;
}

/* The path's node below `levels` inner ones has lost an item or a child: nodes that are empty or
 * sparse now go. */
static void repair(struct shard *sh, struct otree *t, const struct otree_type *type,
		   const struct path *path, uint32_t levels)
{
	for (uint32_t level = levels; level-- > 0;) {
		struct otree_inner *inner = path->node[level];
		uint32_t index = path->index[level];
		bool are_leaves = level + 1 == t->depth;
		if (is_empty(&inner->link[index], are_leaves)) {
			if (are_leaves)
				leaf_unlink(sh, inner->link[index].child);
			node_free(sh, t, inner->link[index].child);
			inner_take(sh, type, inner, index);
			continue;
		}
		if (!merge_children(sh, t, type, inner, index, are_leaves) &&
		    (index == 0 || !merge_children(sh, t, type, inner, index - 1, are_leaves)))
			break;
	}
	trim_root(sh, t, type);
}

/* The items of the path's leaf up to `last` go: what names the first as the smallest one names
 * their successor now. If there is none in that part of the tree, the part goes, with its key. */
static void replace_key(struct shard *sh, const struct otree *t, const struct otree_type *type,
			const struct path *path, uint32_t last)
{
	struct otree_pos next = otree_next((struct otree_pos){ path->leaf, last });
	uint32_t level = t->depth;
	while (level > 0 && path->index[level - 1] == 0)
		level--;
	if (level == 0 || otree_is_end(next))
		return;
	void *key = otree_inner_key(type, path->node[level - 1], path->index[level - 1]);
	tx_touch(sh, key, otree_key_bytes(type));
	memcpy(key, otree_item(type, next), otree_key_bytes(type));
}

static void remove_item(struct shard *sh, struct otree *t, const struct otree_type *type,
			const struct path *path, uint32_t index)
{
	struct otree_leaf *leaf = path->leaf;
	set_count(sh, t, t->count - 1);
	if (t->count == 0) {
		node_free(sh, t, t->root);
		touch_shape(sh, t);
		t->root = NULL;
		t->leaf_cap = 0;
		return;
	}
	if (index == 0)
		replace_key(sh, t, type, path, 0);
	path_add(sh, path, t->depth, UINT64_MAX);
	leaf_take(sh, type, leaf, index);
	if (t->depth > 0)
		repair(sh, t, type, path, t->depth);
	else if (leaf->count * 4 <= t->leaf_cap && t->leaf_cap > root_cap(type, LEAF_BYTES_MIN))
		(void)resize_root(sh, t, type,
				  root_cap(type, otree_leaf_bytes(type, t->leaf_cap) / 2));
}

bool otree_remove(struct shard *sh, struct otree *t, const struct otree_type *type, const void *key)
{
	struct path path;
	if (t->root == NULL)
		return false;
	descend(t, type, key, &path);
	struct otree_leaf *leaf = path.leaf;
	uint32_t index = leaf_lower(type, leaf, key);
	if (index == leaf->count || type->compare(otree_leaf_item(type, leaf, index), key) != 0)
		return false;
	remove_item(sh, t, type, &path, index);
	return true;
}

/* --- moving a range ------------------------------------------------------------------------- */

/* Finds the leaf with the item of that rank, and returns the item's index. */
static uint32_t descend_to_rank(const struct otree *t, uint64_t rank, struct path *path)
{
	void *node = t->root;
	for (uint32_t level = 0; level < t->depth; level++) {
		struct otree_inner *inner = node;
		uint32_t index = 0;
		for (; rank >= inner->link[index].count; index++)
			rank -= inner->link[index].count;
		path->node[level] = inner;
		path->index[level] = index;
		node = inner->link[index].child;
	}
	path->leaf = node;
	return (uint32_t)rank;
}

/* Takes the path's leaf out of the inner nodes, and leaves it in the chain. */
static void detach_leaf(struct shard *sh, struct otree *t, const struct otree_type *type,
			const struct path *path)
{
	const uint32_t count = path->leaf->count, parent = t->depth - 1u;
	replace_key(sh, t, type, path, count - 1);
	set_count(sh, t, t->count - count);
	path_add(sh, path, parent, -(uint64_t)count);
	inner_take(sh, type, path->node[parent], path->index[parent]);
	tx_touch(sh, &t->nodes, sizeof(t->nodes));
	t->nodes--;
	repair(sh, t, type, path, parent);
}

/* Returns a new leaf with copies of n items of one leaf, or NULL for none. */
static struct otree_leaf *copy_items(struct shard *sh, const struct otree_type *type,
				     struct otree_pos from, uint32_t n)
{
	if (n == 0)
		return NULL;
	struct otree_leaf *leaf = arena_alloc(sh, otree_leaf_bytes(type, otree_leaf_cap(type)));
	*leaf = (struct otree_leaf){ .count = n };
	memcpy(leaf->items, otree_item(type, from), (size_t)n * type->item_bytes);
	return leaf;
}

/* The range is some items of one leaf (the head), whole leaves, and some of another (the tail).
 * Head and tail are copied, and removed last, because that may merge leaves. */
void otree_move_range(struct shard *sh, struct otree *t, const struct otree_type *type,
		      uint64_t rank, uint64_t n, struct otree *to)
{
	struct path path;
	struct otree_leaf *first = NULL, *last = NULL;
	BH_ASSERT(n > 0 && n < t->count && rank <= t->count - n);
	const struct otree_pos begin = otree_at(t, rank);
	const uint64_t behind = ((struct otree_leaf *)begin.leaf)->count - begin.index;
	const uint32_t head_count = begin.index == 0 ? 0 : (uint32_t)MIN(n, behind);
	struct otree_leaf *head = copy_items(sh, type, begin, head_count);
	uint64_t left = n - head_count, leaves = 0;
	for (; left > 0; left -= last->count, leaves++) {
		(void)descend_to_rank(t, rank + head_count, &path);
		if (path.leaf->count > left)
			break;
		last = path.leaf;
		first = first != NULL ? first : last;
		detach_leaf(sh, t, type, &path);
	}
	struct otree_leaf *tail =
		copy_items(sh, type, otree_at(t, rank + head_count), (uint32_t)left);
	if (first != NULL) {
		join_leaves(sh, first->prev, last->next);
		join_leaves(sh, head, first);
	}
	join_leaves(sh, last != NULL ? last : head, tail);
	first = first != NULL ? first : tail;
	otree_build_above(sh, to, type, head != NULL ? head : first,
			  leaves + (head != NULL) + (tail != NULL));
	for (left += head_count; left > 0; left--)
		remove_item(sh, t, type, &path, descend_to_rank(t, rank, &path));
}

/* --- taking apart --------------------------------------------------------------------------- */

size_t otree_shed(struct shard *sh, struct otree *t, const struct otree_type *type,
		  void (*visit)(void *item, void *arg), void *arg)
{
	struct path path;
	void *node = t->root;
	if (node == NULL)
		return 0;
	for (uint32_t level = 0; level < t->depth; level++) {
		path.node[level] = node;
		path.index[level] = path.node[level]->count - 1;
		node = path.node[level]->link[path.index[level]].child;
	}
	struct otree_leaf *leaf = node;
	size_t n = leaf->count;
	for (uint32_t i = 0; visit != NULL && i < n; i++)
		visit(otree_leaf_item(type, leaf, i), arg);
	set_count(sh, t, t->count - n);
	path_add(sh, &path, t->depth, -(uint64_t)n);
	leaf_unlink(sh, leaf);
	node_free(sh, t, leaf);
	uint32_t level = t->depth;
	for (; level > 0; level--) {
		struct otree_inner *inner = path.node[level - 1];
		inner_take(sh, type, inner, path.index[level - 1]);
		if (inner->count > 0)
			break;
		node_free(sh, t, inner);
	}
	if (level == 0) {
		touch_shape(sh, t);
		t->root = NULL;
		t->depth = 0;
		t->leaf_cap = 0;
	}
	trim_root(sh, t, type);
	return n;
}
