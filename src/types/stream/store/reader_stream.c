/* Direct reads of streams; reader.c has the rules. */
#include "types/stream/store/reader_stream.h"

#include "container/otree-local.h"
#include "keyspace/reader-local.h"

/* In a tree of groups or consumers. Its items point to blocks that end with a length and a name. */
struct name_search {
	const struct arena_view *view;
	struct stream_name name;
	size_t len_offset;
	const void *found;
};

_Static_assert(offsetof(struct stream_group, name) ==
			       offsetof(struct stream_group, name_len) + sizeof(uint32_t) &&
		       offsetof(struct stream_consumer, name) ==
			       offsetof(struct stream_consumer, name_len) + sizeof(uint32_t),
	       "the name follows its length");

static const struct otree_type pointers = { .item_bytes = sizeof(void *) };

/* Like stream_name_compare() of the block's name and the wanted one. Never 0 for a torn block. */
static int compare(const struct name_search *s, const uint8_t *block)
{
	const size_t name_offset = s->len_offset + sizeof(uint32_t);
	uint32_t len;
	if (!reader_may_load(s->view, block, name_offset))
		return 1;
	reader_copy(&len, block + s->len_offset, sizeof(len));
	if (!reader_may_load(s->view, block, name_offset + len))
		return 1;
	for (uint32_t i = 0; i < len && i < s->name.len; i++) {
		const int order = LOAD(block[name_offset + i]) - s->name.bytes[i];
		if (order != 0)
			return order;
	}
	return len < s->name.len ? -1 : len > s->name.len;
}

/* Sets s->found, or returns how many of the n items precede the name. */
static uint32_t search(struct name_search *s, const uint64_t *items, uint32_t n)
{
	uint32_t low = 0;
	while (low < n && !s->found) {
		const uint32_t middle = low + (n - low) / 2;
		const uint8_t *block = (const uint8_t *)(uintptr_t)reader_word(&items[middle]);
		const int order = compare(s, block);
		if (order == 0)
			s->found = block;
		else if (order < 0)
			low = middle + 1;
		else
			n = middle;
	}
	return low;
}

/* Returns the checked block, or NULL. The keys of inner nodes are items too. */
static const void *find(const struct arena_view *view, const struct otree *t,
			struct stream_name name, size_t len_offset)
{
	struct name_search s = { view, name, len_offset, NULL };
	const void *node = LOAD(t->root);
	for (unsigned depth = LOAD(t->depth); depth > 0; depth--) {
		const struct otree_inner *inner = node;
		if (depth > OTREE_DEPTH_MAX || !reader_may_load(view, inner, OTREE_INNER_BYTES))
			return NULL;
		const uint32_t n = LOAD(inner->count);
		if (n == 0 || n > otree_inner_cap(&pointers))
			return NULL;
		const uint32_t child = search(&s, otree_inner_key(&pointers, inner, 1), n - 1);
		node = LOAD(inner->link[child].child);
	}
	const struct otree_leaf *leaf = node;
	if (!reader_may_load(view, leaf, sizeof(*leaf)))
		return NULL;
	const uint32_t n = LOAD(leaf->count);
	if (reader_may_load(view, leaf, otree_leaf_bytes(&pointers, n)))
		(void)search(&s, otree_leaf_item(&pointers, leaf, 0), n);
	return s.found;
}

static const struct stream *open_stream(const struct read_entry *e)
{
	const struct stream *s = e->block;
	return e->type == TYPE_STREAM && reader_may_load(e->view, s, sizeof(*s)) ? s : NULL;
}

bool arena_read_stream(const struct read_entry *e, uint64_t *ret_length, struct stream_id *ret_last)
{
	const struct stream *s = open_stream(e);
	if (!s)
		return false;
	*ret_length = LOAD(s->length);
	reader_copy(ret_last, &s->last, sizeof(*ret_last));
	return true;
}

bool arena_read_group(const struct read_entry *e, struct stream_name group,
		      struct stream_name consumer, struct stream_id *ret_last)
{
	const struct stream *s = open_stream(e);
	const struct stream_group *g =
		s ? find(e->view, &s->groups, group, offsetof(struct stream_group, name_len))
		  : NULL;
	if (!g ||
	    !find(e->view, &g->consumers, consumer, offsetof(struct stream_consumer, name_len)))
		return false;
	reader_copy(ret_last, &g->last, sizeof(*ret_last));
	return true;
}
