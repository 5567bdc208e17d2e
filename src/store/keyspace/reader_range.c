/* Direct reads of lists and sorted sets by position, by the rules in reader.c. Proxy.
 *
 * A short range is a small part of its pack, so packs are read in place. Their bounds are loaded
 * once, and each element's head is copied before it is decoded and checked against them. */
#include "keyspace/reader-local.h"

#include "container/otree-local.h"
#include "container/pack-local.h"
#include "types/list/store/list-local.h"
#include "types/zset/store/zset-local.h"

enum {
	SKIPPED_ELEMENTS_MAX = 512, /* of a pack */
	SKIPPED_NODES_MAX = 32,     /* of a list */
	FOOT_BITS_MAX = 35,
};

/* --- packs ---------------------------------------------------------------------------------- */

/* A position between two elements. The offsets satisfy begin <= at <= end. */
struct pack_cursor {
	const uint8_t *base;
	uint32_t begin, at, end, count;
};

static bool open_pack(const struct arena_view *view, const struct pack *pk, struct pack_cursor *c)
{
	if (!reader_may_load(view, pk, sizeof(*pk)))
		return false;
	c->base = (const uint8_t *)pk;
	c->at = c->begin = LOAD(pk->begin);
	c->end = LOAD(pk->end);
	c->count = LOAD(pk->count);
	return c->begin <= c->end && reader_may_load(view, pk, c->end);
}

/* Steps over the next element, and locates it unless `ret` is NULL. */
static bool step_forward(struct pack_cursor *c, struct read_text *ret)
{
	uint8_t head[ELEMENT_HEAD_MAX] = { 0 };
	const uint8_t *at = c->base + c->at;
	const uint32_t left = c->end - c->at;
	if (left < 2)
		return false;
	head[0] = LOAD(at[0]);
	head[1] = LOAD(at[1]);
	for (unsigned i = 2; head[0] >= ELEMENT_TEXT32 && i < sizeof(head) && i < left; i++)
		head[i] = LOAD(at[i]);
	const uint64_t size = pack_element_size(head);
	if (size > left)
		return false;
	c->at += (uint32_t)size;
	if (ret == NULL)
		return true;
	const struct pack_value v = pack_get(head);
	ret->bytes = v.bytes ? at + (v.bytes - head) : (const uint8_t *)ret->digits;
	ret->len = v.bytes ? v.len : num_format_i64(ret->digits, v.number);
	return true;
}

static bool step_back(struct pack_cursor *c)
{
	uint64_t body = 0;
	uint8_t byte = 0x80;
	for (unsigned shift = 0; byte & 0x80; shift += 7) {
		if (c->at == c->begin || shift == FOOT_BITS_MAX)
			return false;
		c->at--;
		byte = LOAD(c->base[c->at]);
		body |= (uint64_t)(byte & 0x7f) << shift;
	}
	if (body > c->at - c->begin)
		return false;
	c->at -= (uint32_t)body;
	return true;
}

static bool skip(struct pack_cursor *c, uint64_t count, bool is_backward)
{
	bool is_good = count <= SKIPPED_ELEMENTS_MAX;
	for (; is_good && count > 0; count--)
		is_good = is_backward ? step_back(c) : step_forward(c, NULL);
	return is_good;
}

/* Moves before an element, from the nearer end. */
static bool seek_in_pack(struct pack_cursor *c, uint64_t index)
{
	const bool is_backward = index > c->count / 2;
	c->at = is_backward ? c->end : c->begin;
	return index < c->count && skip(c, is_backward ? c->count - index : index, is_backward);
}

static bool read_pair(struct pack_cursor *c, struct read_element *ret)
{
	uint8_t score[ELEMENT_HEAD_MAX + ZSET_SCORE_TEXT_MAX] = { 0 };
	if (!step_forward(c, &ret->text))
		return false;
	const uint32_t at = c->at;
	if (!step_forward(c, NULL) || c->at - at > sizeof(score))
		return false;
	reader_copy(score, c->base + at, c->at - at);
	if (pack_element_size(score) != c->at - at)
		return false;
	ret->score = zset_pack_score(score);
	return true;
}

static bool read_pack(const struct read_entry *e, const struct read_range *r,
		      struct read_element *ret)
{
	struct pack_cursor c;
	const bool has_pairs = e->type == TYPE_ZSET;
	bool is_good = open_pack(e->view, e->block, &c) && seek_in_pack(&c, r->first << has_pairs);
	for (uint64_t i = 0; is_good && i < r->count; i++) {
		if (r->with_scores)
			is_good = read_pair(&c, &ret[i]);
		else
			is_good = step_forward(&c, &ret[i].text) && skip(&c, has_pairs, false);
	}
	return is_good;
}

/* --- lists of several packs ----------------------------------------------------------------- */

static bool open_node(const struct arena_view *view, const struct list_node *node,
		      struct pack_cursor *c)
{
	return reader_may_load(view, node, sizeof(*node)) && open_pack(view, LOAD(node->pack), c);
}

/* Moves `c` before an element, from the nearer end. Returns its node, or NULL. */
static const struct list_node *seek_in_list(const struct read_entry *e, uint64_t index,
					    struct pack_cursor *c)
{
	const struct list *list = e->block;
	if (!reader_may_load(e->view, list, sizeof(*list)))
		return NULL;
	const uint64_t count = LOAD(list->count);
	const bool is_backward = index > count / 2;
	const struct list_node *node = is_backward ? LOAD(list->last) : LOAD(list->first);
	uint64_t left = is_backward ? count - 1 - index : index;
	for (unsigned i = 0; i <= SKIPPED_NODES_MAX && open_node(e->view, node, c); i++) {
		if (left < c->count)
			return seek_in_pack(c, is_backward ? c->count - 1 - left : left) ? node
											 : NULL;
		left -= c->count;
		node = is_backward ? LOAD(node->prev) : LOAD(node->next);
	}
	return NULL;
}

static bool read_list(const struct read_entry *e, const struct read_range *r,
		      struct read_element *ret)
{
	struct pack_cursor c;
	const struct list_node *node = seek_in_list(e, r->first, &c);
	if (node == NULL)
		return false;
	for (uint64_t i = 0; i < r->count; i++) {
		if (c.at == c.end) {
			node = LOAD(node->next);
			if (!open_node(e->view, node, &c))
				return false;
		}
		if (!step_forward(&c, &ret[i].text))
			return false;
	}
	return true;
}

/* --- trees ---------------------------------------------------------------------------------- */

/* Returns the root, not checked yet, or NULL. */
static const void *open_tree(const struct read_entry *e, unsigned *ret_depth)
{
	const struct zset *z = e->block;
	if (!reader_may_load(e->view, z, sizeof(*z)))
		return NULL;
	const unsigned depth = LOAD(z->order.depth);
	if (depth > OTREE_DEPTH_MAX)
		return NULL;
	*ret_depth = depth;
	return LOAD(z->order.root);
}

/* These two return the number of children or items, or 0 if the node may not be read. */
static uint32_t open_inner(const struct arena_view *view, const struct otree_inner *inner)
{
	const uint32_t n = reader_may_load(view, inner, OTREE_INNER_BYTES) ? LOAD(inner->count) : 0;
	return n <= otree_inner_cap(&zset_order_type) ? n : 0;
}

static uint32_t open_leaf(const struct arena_view *view, const struct otree_leaf *leaf)
{
	const uint32_t n = reader_may_load(view, leaf, sizeof(*leaf)) ? LOAD(leaf->count) : 0;
	return reader_may_load(view, leaf, otree_leaf_bytes(&zset_order_type, n)) ? n : 0;
}

static bool read_item(const struct arena_view *view, const struct zset_item *item,
		      struct read_element *ret)
{
	const struct zset_member *m = LOAD(item->member);
	if (!reader_may_load(view, m, ZSET_MEMBER_HEAD))
		return false;
	__atomic_load(&m->score, &ret->score, __ATOMIC_RELAXED);
	ret->text.bytes = m->bytes;
	ret->text.len = LOAD(m->len);
	return reader_may_load(view, m, ZSET_MEMBER_HEAD + ret->text.len);
}

static bool read_tree(const struct read_entry *e, const struct read_range *r,
		      struct read_element *ret)
{
	unsigned depth = 0;
	uint64_t at = r->first;
	const void *node = open_tree(e, &depth);
	for (; depth > 0; depth--) {
		const struct otree_inner *inner = node;
		node = NULL;
		for (uint32_t i = 0, n = open_inner(e->view, inner); i < n && node == NULL; i++) {
			const uint64_t below = LOAD(inner->link[i].count);
			if (at < below)
				node = LOAD(inner->link[i].child);
			else
				at -= below;
		}
	}
	uint64_t done = 0;
	for (const struct otree_leaf *leaf = node; done < r->count;
	     leaf = LOAD(leaf->next), at = 0) {
		const uint32_t n = open_leaf(e->view, leaf);
		if (at >= n)
			return false;
		const struct zset_item *items = otree_leaf_item(&zset_order_type, leaf, 0);
		while (at < n && done < r->count) {
			if (!read_item(e->view, &items[at++], &ret[done++]))
				return false;
		}
	}
	return true;
}

bool arena_read_range(const struct read_entry *e, const struct read_range *range,
		      struct read_element *ret)
{
	if (range->count > READ_RANGE_MAX)
		return false;
	if (e->encoding == ENCODING_LISTPACK)
		return read_pack(e, range, ret);
	return e->type == TYPE_LIST ? read_list(e, range, ret) : read_tree(e, range, ret);
}

/* --- ranks ---------------------------------------------------------------------------------- */

static bool is_before(const struct read_element *element, const struct read_bound *b)
{
	if (element->score != b->score)
		return element->score < b->score;
	if (b->name == NULL)
		return b->is_after;
	for (uint64_t i = 0; i < element->text.len && i < b->len; i++) {
		const uint8_t byte = LOAD(element->text.bytes[i]);
		if (byte != b->name[i])
			return byte < b->name[i];
	}
	return element->text.len < b->len;
}

static bool rank_in_pack(const struct read_entry *e, const struct read_bound *b, uint64_t *ret)
{
	struct pack_cursor c;
	if (!open_pack(e->view, e->block, &c))
		return false;
	uint64_t low = 0;
	for (uint64_t high = c.count / 2; low < high;) {
		const uint64_t middle = (low + high) / 2;
		struct pack_cursor probe = c;
		struct read_element element;
		if (!skip(&probe, 2 * (middle - low), false) || !read_pair(&probe, &element))
			return false;
		if (is_before(&element, b)) {
			low = middle + 1;
			c = probe;
		} else {
			high = middle;
		}
	}
	*ret = low;
	return true;
}

/* Counts the items of a checked array that are before the bound. */
static bool rank_in_items(const struct arena_view *view, const struct zset_item *items,
			  uint32_t count, const struct read_bound *b, uint32_t *ret)
{
	uint32_t low = 0;
	for (uint32_t high = count; low < high;) {
		const uint32_t middle = low + (high - low) / 2;
		struct read_element element = { 0 };
		__atomic_load(&items[middle].score, &element.score, __ATOMIC_RELAXED);
		if (element.score == b->score && !read_item(view, &items[middle], &element))
			return false;
		if (is_before(&element, b))
			low = middle + 1;
		else
			high = middle;
	}
	*ret = low;
	return true;
}

static bool rank_in_tree(const struct read_entry *e, const struct read_bound *b, uint64_t *ret)
{
	const struct otree_type *type = &zset_order_type;
	unsigned depth = 0;
	uint64_t rank = 0;
	uint32_t before = 0;
	const void *node = open_tree(e, &depth);
	for (; depth > 0; depth--) {
		const struct otree_inner *inner = node;
		const uint32_t n = open_inner(e->view, inner);
		if (n == 0 ||
		    !rank_in_items(e->view, otree_inner_key(type, inner, 1), n - 1, b, &before))
			return false;
		for (uint32_t i = 0; i < before; i++)
			rank += LOAD(inner->link[i].count);
		node = LOAD(inner->link[before].child);
	}
	const uint32_t n = open_leaf(e->view, node);
	if (n == 0 || !rank_in_items(e->view, otree_leaf_item(type, node, 0), n, b, &before))
		return false;
	*ret = rank + before;
	return true;
}

bool arena_read_rank(const struct read_entry *e, const struct read_bound *bound, uint64_t *ret)
{
	return e->encoding == ENCODING_LISTPACK ? rank_in_pack(e, bound, ret)
						: rank_in_tree(e, bound, ret);
}
