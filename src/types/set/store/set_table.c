/* Sets as tables: a block per member. Worker only; changing runs in the open transaction. */
#include "types/set/store/set-local.h"

#include "bulkhead/base/hash.h"
#include "bulkhead/store/arena.h"

struct set_member set_item_member(const struct set_item *item)
{
	uint32_t len = item->len;
	const uint8_t *bytes = item->rest;
	if (len == SET_ITEM_LEN_LONG) {
		memcpy(&len, item->rest, sizeof(len));
		bytes += sizeof(len);
	}
	return set_member_of(bytes, len);
}

void *set_item_slot(const struct set_item *item)
{
	struct set_member m = set_item_member(item);
	return (void *)(m.bytes + m.len);
}

bool set_item_verify(const struct set_item *item, uint64_t usable)
{
	uint64_t head = item->len == SET_ITEM_LEN_LONG ? 1 + sizeof(uint32_t) : 1;
	if (head > usable)
		return false;
	struct set_member m = set_item_member(item);
	return m.len <= usable - head && (head == 1 || m.len >= SET_ITEM_LEN_LONG);
}

static uint64_t hash_item(const void *item)
{
	struct set_member m = set_item_member(item);
	return hash_bytes(m.bytes, m.len);
}

static bool item_equals(const void *item, const void *key, size_t len)
{
	struct set_member m = set_item_member(item);
	return m.len == len && memcmp(m.bytes, key, len) == 0;
}

const struct dict_type set_dict_type = { hash_item, item_equals };

static struct set_item *item_create(struct shard *sh, const struct set_table *t,
				    const struct set_member *m, uint64_t dot)
{
	bool is_long = m->len >= SET_ITEM_LEN_LONG;
	uint32_t len = (uint32_t)m->len;
	struct set_item *item = arena_alloc(sh, sizeof(*item) + (is_long ? sizeof(len) : 0) +
							m->len + dot_bytes(&t->head));
	uint8_t *bytes = item->rest;
	item->len = is_long ? SET_ITEM_LEN_LONG : (uint8_t)len;
	if (is_long) {
		memcpy(bytes, &len, sizeof(len));
		bytes += sizeof(len);
	}
	if (len > 0)
		memcpy(bytes, m->bytes, len);
	if (t->head.has_dots)
		dot_init(set_item_slot(item), dot);
	return item;
}

struct set_table *set_table_create(struct shard *sh, bool has_dots)
{
	struct set_table *t = arena_alloc(sh, sizeof(*t));
	t->head = (struct value_head){ .has_dots = has_dots };
	dict_init_new(sh, &t->dict);
	return t;
}

struct set_item *set_table_find(const struct set_table *t, struct set_member *m)
{
	return dict_find(&t->dict, &set_dict_type, set_member_hash(m), m->bytes, m->len);
}

void set_table_insert(struct shard *sh, struct set_table *t, struct set_member *m, uint64_t dot)
{
	struct set_item *item = item_create(sh, t, m, dot);
	dict_insert(sh, &t->dict, &set_dict_type, set_member_hash(m), item);
}

void set_table_remove(struct shard *sh, struct set_table *t, uint64_t hash, struct set_item *item)
{
	dict_remove(sh, &t->dict, hash, item);
	arena_free(sh, item);
}

struct copying {
	struct shard *sh;
	struct set_table *to;
};

static void *copy_item(const void *item, void *arg)
{
	const struct copying *c = arg;
	const struct set_member m = set_item_member(item);
	return item_create(c->sh, c->to, &m, 0);
}

void *set_table_copy(struct shard *sh, const void *table, bool has_dots)
{
	const struct set_table *t = table;
	struct copying c = { sh, set_table_create(sh, has_dots) };
	dict_copy(sh, &c.to->dict, &t->dict, copy_item, &c);
	return c.to;
}

/* ---- draws ---- */

/* Each walk repeats the draw, and meets the items in the same order. */
struct walk {
	struct set_draw draw;
	bool wants_drawn; /* or else the others */
	set_visit_fn visit;
	void *arg;
	bool is_stopped;
	struct shard *sh;
	struct set_table *target; /* gets the items, if there is no `visit` */
};

static void walk_item(void *item, void *arg)
{
	struct walk *w = arg;
	if (w->is_stopped || set_draw_takes(&w->draw) != w->wants_drawn)
		return;
	struct set_member m = set_item_member(item);
	if (w->visit != NULL)
		w->is_stopped = !w->visit(&m, w->arg);
	else
		dict_insert(w->sh, &w->target->dict, &set_dict_type, set_member_hash(&m), item);
}

static bool walk(const struct set_table *t, struct walk *w)
{
	uint64_t cursor = 0;
	do
		cursor = dict_scan(&t->dict, cursor, walk_item, w);
	while (cursor != 0 && !w->is_stopped);
	return !w->is_stopped;
}

bool set_table_each_drawn(const struct set_table *t, struct set_draw draw, set_visit_fn visit,
			  void *arg)
{
	struct walk w = { .draw = draw, .wants_drawn = true, .visit = visit, .arg = arg };
	return walk(t, &w);
}

static struct set_table *index_part(struct shard *sh, const struct set_table *t,
				    struct set_draw draw, bool is_drawn)
{
	struct walk w = { .draw = draw, .wants_drawn = is_drawn, .sh = sh };
	w.target = set_table_create(sh, t->head.has_dots);
	dict_reserve(sh, &w.target->dict, is_drawn ? draw.wanted : draw.left - draw.wanted);
	(void)walk(t, &w);
	return w.target;
}

struct set_table *set_table_split(struct shard *sh, struct set_table *t, struct set_draw draw)
{
	struct set_table *drawn = index_part(sh, t, draw, true);
	struct set_table *others = index_part(sh, t, draw, false);
	dict_destroy(sh, &t->dict); /* which saves it for undo */
	t->dict = drawn->dict;
	arena_free(sh, drawn);
	return others;
}
