/* Direct reads of lists, by the rules in keyspace/reader.c. Proxy. */
#include "keyspace/reader-local.h"
#include "types/list/store/list-local.h"

enum { SKIPPED_NODES_MAX = 32 };

bool list_direct_count(const struct read_entry *e, uint64_t *ret)
{
	const struct list *list = e->block;
	if (e->encoding == ENCODING_LISTPACK)
		return reader_count_pack(e, 1, ret);
	if (!reader_may_load(e->view, list, sizeof(*list)))
		return false;
	*ret = LOAD(list->count);
	return true;
}

static bool read_pack(const struct read_entry *e, const struct read_range *r,
		      struct read_element *ret)
{
	struct pack_cursor c;
	bool is_good = pack_cursor_open(e->view, e->block, &c) && pack_cursor_seek(&c, r->first);
	for (uint64_t i = 0; is_good && i < r->count; i++)
		is_good = pack_cursor_next(&c, &ret[i].text);
	return is_good;
}

static bool open_node(const struct arena_view *view, const struct list_node *node,
		      struct pack_cursor *c)
{
	return reader_may_load(view, node, sizeof(*node)) &&
	       pack_cursor_open(view, LOAD(node->pack), c);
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
			return pack_cursor_seek(c, is_backward ? c->count - 1 - left : left) ? node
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
		if (!pack_cursor_next(&c, &ret[i].text))
			return false;
	}
	return true;
}

bool list_direct_range(const struct read_entry *e, const struct read_range *r,
		       struct read_element *ret)
{
	return e->encoding == ENCODING_LISTPACK ? read_pack(e, r, ret) : read_list(e, r, ret);
}
