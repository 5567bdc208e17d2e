/* Reading dots, and assigning them to whole values. The mutators of each type maintain the dots of
 * single elements. Worker only. */
#include "bulkhead/store/dots.h"

#include "bulkhead/store/arena.h"
#include "keyspace/mutate-local.h"
#include "replication/dots-local.h"
#include "types/hash/store/hash-local.h"
#include "types/set/store/set-local.h"
#include "types/zset/store/zset-local.h"

static bool is_table(enum value_encoding encoding)
{
	return encoding == ENCODING_HASHTABLE || encoding == ENCODING_SKIPLIST;
}

static bool has_inline_dots(const struct entry *e)
{
	const struct value_head *head = entry_value(e);
	return head != NULL && is_table(entry_encoding(e)) && head->has_dots;
}

/* Returns the number of pack entries per element. */
static unsigned pack_width(enum value_type type, enum value_encoding encoding)
{
	if (type == TYPE_HASH)
		return hash_pack_width(encoding);
	return type == TYPE_ZSET ? 2 : 1;
}

uint64_t dots_array_length(const struct entry_plan *plan)
{
	if (is_table(plan->encoding))
		return 0;
	if (plan->type == TYPE_SET)
		return set_value_count(plan->encoding, plan->block);
	if (plan->type != TYPE_HASH && plan->type != TYPE_ZSET)
		return 0;
	return ((const struct pack *)plan->block)->count / pack_width(plan->type, plan->encoding);
}

/* ---- one element ---- */

static uint64_t dot_load(const void *slot)
{
	uint64_t dot;
	memcpy(&dot, slot, sizeof(dot));
	return dot;
}

static uint64_t table_dot(const struct entry *e, const void *member, uint64_t len)
{
	if (entry_type(e) == TYPE_HASH) {
		const struct hash_field *f = hash_table_find(entry_value(e), member, len);
		return f != NULL ? dot_load(hash_field_slot(f)) : 0;
	}
	if (entry_type(e) == TYPE_ZSET) {
		struct zset_member *m = zset_find_member(entry_value(e), member, len);
		return m != NULL ? dot_load(zset_member_slot(m)) : 0;
	}
	struct set_member m = set_member_of(member, len);
	const struct set_item *item = set_table_find(entry_value(e), &m);
	return item != NULL ? dot_load(set_item_slot(item)) : 0;
}

uint64_t element_dot(const struct entry *e, const void *member, uint64_t len)
{
	if (e == NULL)
		return 0;
	const uint64_t *dots = entry_dots(e);
	if (dots == NULL)
		return has_inline_dots(e) ? table_dot(e, member, len) : 0;
	if (entry_encoding(e) == ENCODING_INTSET) {
		struct set_member m = set_member_of(member, len);
		uint32_t index;
		if (!set_member_number(&m) || !intset_find(entry_value(e), m.number, &index))
			return 0;
		return dots[index];
	}
	const struct pack *pk = entry_value(e);
	unsigned width = pack_width(entry_type(e), entry_encoding(e));
	const uint8_t *at = pack_find(pk, pack_first(pk), width - 1, member, len);
	return at != NULL ? dots[pack_index(pk, at) / width] : 0;
}

/* ---- all elements ---- */

struct walk {
	void (*visit)(const struct element *el, void *arg);
	void *arg;
	const uint64_t *next_dot; /* in the dot array, if there is one */
	bool has_inline_dots;
};

/* Returns the slot of an element of a table or tree, whose bytes are those in its block. */
static void *inline_slot(const struct element *el)
{
	return (void *)(el->value != NULL ? el->value + el->value_len
					  : el->member + el->member_len);
}

static void visit_element(struct walk *w, struct element *el)
{
	if (w->next_dot != NULL)
		el->dot = *w->next_dot++;
	else if (w->has_inline_dots)
		el->dot = dot_load(inline_slot(el));
	w->visit(el, w->arg);
}

static void visit_field(const struct hash_item *item, void *arg)
{
	struct element el = {
		.member = item->field,
		.member_len = item->field_len,
		.value = item->value,
		.value_len = item->value_len,
		.expire_ms = item->expire_ms,
	};
	visit_element(arg, &el);
}

static bool visit_member(struct set_member *m, void *arg)
{
	struct element el = { .member = m->bytes, .member_len = m->len };
	visit_element(arg, &el);
	return true;
}

static void visit_scored(const struct zset_element *z, void *arg)
{
	struct element el = { .member = z->bytes, .member_len = z->len, .score = z->score };
	visit_element(arg, &el);
}

static void walk_zset(const struct entry *e, struct walk *w)
{
	struct zset_iter it;
	struct zset_element z;
	zset_iter_init(&it, e, 0, false);
	while (zset_iter_next(&it, &z))
		visit_scored(&z, w);
}

void elements_each(const struct entry *e, void (*visit)(const struct element *el, void *arg),
		   void *arg)
{
	if (e == NULL)
		return;
	struct walk w = { visit, arg, entry_dots(e), has_inline_dots(e) };
	if (entry_type(e) == TYPE_HASH)
		hash_each(e, HASH_EVERY, visit_field, &w);
	else if (entry_type(e) == TYPE_SET)
		(void)set_each(e, visit_member, &w);
	else
		walk_zset(e, &w);
}

uint64_t elements_scan(const struct entry *e, uint64_t cursor,
		       void (*visit)(const struct element *el, void *arg), void *arg)
{
	if (e == NULL || !is_table(entry_encoding(e))) {
		elements_each(e, visit, arg);
		return 0;
	}
	struct walk w = { visit, arg, NULL, has_inline_dots(e) };
	if (entry_type(e) == TYPE_HASH)
		return hash_scan(e, HASH_EVERY, cursor, visit_field, &w);
	if (entry_type(e) == TYPE_SET)
		return set_scan(e, cursor, visit_member, &w);
	return zset_scan(e, cursor, visit_scored, &w);
}

/* ---- whole values ---- */

static bool adapt_table(struct shard *sh, struct entry_plan *plan, bool has_dots)
{
	void *old = plan->block;
	if ((((const struct value_head *)old)->has_dots != 0) == has_dots)
		return false;
	if (plan->type == TYPE_HASH)
		plan->block = hash_table_copy(sh, old, has_dots);
	else if (plan->type == TYPE_SET)
		plan->block = set_table_copy(sh, old, has_dots);
	else
		plan->block = zset_tree_copy(sh, old, has_dots);
	value_release(sh, (uint8_t)(plan->type << 4 | plan->encoding), old);
	return true;
}

bool dots_adapt(struct shard *sh, unsigned db, struct entry_plan *plan)
{
	bool has_dots = dots_are_on(sh, db);
	if (is_table(plan->encoding))
		return adapt_table(sh, plan, has_dots);
	if ((plan->dots != NULL) == has_dots)
		return false;
	if (!has_dots) {
		dot_array_free(sh, plan->dots);
		plan->dots = NULL;
		return true;
	}
	uint64_t bytes = dots_array_length(plan) * DOT_BYTES;
	if (bytes == 0)
		return false;
	plan->dots = arena_alloc(sh, bytes);
	memset(plan->dots, 0, bytes);
	return true;
}

struct entry *dots_adapt_entry(struct shard *sh, unsigned db, const struct key *k, struct entry *e)
{
	struct entry_plan plan = entry_plan_of(e);
	plan.has_moved_old = true;
	return dots_adapt(sh, db, &plan) ? mut_place(sh, db, k, e, &plan) : e;
}

struct fill {
	struct shard *sh;
	uint64_t dot;
	bool is_new;
};

static void fill_slot(const struct element *el, void *arg)
{
	const struct fill *f = arg;
	if (f->is_new)
		dot_init(inline_slot(el), f->dot);
	else
		dot_store(f->sh, inline_slot(el), f->dot);
}

struct entry *dots_place_whole(struct shard *sh, unsigned db, const struct key *k,
			       struct entry *old, struct entry_plan *plan, bool is_new)
{
	tx_lock_partition(sh, k->partition);
	is_new |= dots_adapt(sh, db, plan);
	struct entry *e = mut_place(sh, db, k, old, plan);
	if (plan->dots != NULL) {
		uint64_t count = dots_array_length(plan);
		if (!is_new)
			tx_touch(sh, plan->dots, count * DOT_BYTES);
		for (uint64_t i = 0; i < count; i++)
			plan->dots[i] = e->stamp;
	} else if (has_inline_dots(e)) {
		struct fill f = { sh, e->stamp, is_new };
		elements_each(e, fill_slot, &f);
	}
	return e;
}

struct entry *mut_value_restamp(struct shard *sh, unsigned db, const struct key *k, struct entry *e)
{
	struct entry_plan plan = entry_plan_of(e);
	uint8_t lru[sizeof(e->lru)];
	memcpy(lru, e->lru, sizeof(lru));
	plan.has_moved_old = true;
	e = dots_place_whole(sh, db, k, e, &plan, false);
	memcpy(e->lru, lru, sizeof(lru));
	mut_emit_value(sh, db, k, e, true);
	return e;
}
