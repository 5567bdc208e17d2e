/* Direct reads of sorted sets, by the rules in keyspace/reader.c. Proxy. */
#include "container/otree-local.h"
#include "container/pack-local.h"
#include "keyspace/reader-local.h"
#include "types/zset/store/zset-local.h"

enum { TABLE = offsetof(struct zset, members) };

bool zset_direct_count(const struct read_entry *e, uint64_t *ret)
{
	if (e->encoding == ENCODING_LISTPACK)
		return reader_count_pack(e, 2, ret);
	return reader_count_table(e, TABLE, ret);
}

static enum read_result match_scored(const void *item, void *arg)
{
	const struct zset_member *m = item;
	struct reader_search *s = arg;
	if (!reader_may_load(s->view, m, ZSET_MEMBER_HEAD))
		return READ_ASK;
	if (LOAD(m->len) != s->len)
		return READ_ABSENT;
	if (!reader_may_load(s->view, m, ZSET_MEMBER_HEAD + (uint64_t)s->len))
		return READ_ASK;
	reader_copy(&s->score, &m->score, sizeof(s->score));
	return reader_equal(m->bytes, s->name, s->len) ? READ_FOUND : READ_ABSENT;
}

enum read_result arena_read_score(const struct read_collection *c, const uint8_t *name,
				  uint32_t len, double *ret)
{
	struct reader_search s = { .view = c->entry->view, .name = name, .len = len };
	const uint8_t *score = NULL;
	enum read_result result = c->entry->encoding == ENCODING_LISTPACK
					  ? reader_find_in_pack(c, name, len, &score)
					  : reader_find_in_table(c->entry, TABLE, match_scored, &s);
	if (result == READ_FOUND)
		*ret = score ? zset_pack_score(score) : s.score;
	return result;
}

/* --- packs ---------------------------------------------------------------------------------- */

static bool read_pair(struct pack_cursor *c, struct read_element *ret)
{
	uint8_t score[ELEMENT_HEAD_MAX + ZSET_SCORE_TEXT_MAX] = { 0 };
	if (!pack_cursor_next(c, &ret->text))
		return false;
	const uint32_t at = c->at;
	if (!pack_cursor_next(c, NULL) || c->at - at > sizeof(score))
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
	bool is_good =
		pack_cursor_open(e->view, e->block, &c) && pack_cursor_seek(&c, 2 * r->first);
	for (uint64_t i = 0; is_good && i < r->count; i++) {
		if (r->with_scores)
			is_good = read_pair(&c, &ret[i]);
		else
			is_good = pack_cursor_next(&c, &ret[i].text) &&
				  pack_cursor_skip(&c, 1, false);
	}
	return is_good;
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

bool zset_direct_range(const struct read_entry *e, const struct read_range *r,
		       struct read_element *ret)
{
	return e->encoding == ENCODING_LISTPACK ? read_pack(e, r, ret) : read_tree(e, r, ret);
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
	if (!pack_cursor_open(e->view, e->block, &c))
		return false;
	uint64_t low = 0;
	for (uint64_t high = c.count / 2; low < high;) {
		const uint64_t middle = (low + high) / 2;
		struct pack_cursor probe = c;
		struct read_element element;
		if (!pack_cursor_skip(&probe, 2 * (middle - low), false) ||
		    !read_pair(&probe, &element))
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
