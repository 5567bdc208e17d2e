/* Reading dots, and assigning them to whole values. The mutators of each type maintain the dots of
 * single elements. Worker only. */
#include "bulkhead/store/dots.h"

#include "bulkhead/store/pack.h"
#include "keyspace/mutate-local.h"
#include "replication/dots-local.h"
#include "replication/fold-local.h"

static const struct element_ops *ops_of(enum value_type type)
{
	return value_types[type]->elements;
}

static bool is_table(enum value_type type, enum value_encoding encoding)
{
	return ops_of(type) != NULL && value_types[type]->encodings[encoding]->blocks != NULL;
}

static bool has_inline_dots(const struct entry *e)
{
	const struct value_head *head = entry_value(e);
	return head != NULL && is_table(entry_type(e), entry_encoding(e)) && head->has_dots;
}

uint64_t dots_array_length(const struct entry_plan *plan)
{
	if (ops_of(plan->type) == NULL || is_table(plan->type, plan->encoding))
		return 0;
	return ops_of(plan->type)->count(plan->encoding, plan->block);
}

/* ---- one element ---- */

uint64_t dots_find_in_pack(const struct entry *e, unsigned width, const void *member, uint64_t len)
{
	const struct pack *pk = entry_value(e);
	const uint8_t *at = pack_find(pk, pack_first(pk), width - 1, member, len);
	return at != NULL ? dot_array_get(entry_dots(e), pack_index(pk, at) / width) : 0;
}

uint64_t element_dot(const struct entry *e, const void *member, uint64_t len)
{
	if (e == NULL || (entry_dots(e) == NULL && !has_inline_dots(e)))
		return 0;
	return ops_of(entry_type(e))->find_dot(e, member, len);
}

void dots_stamp(struct shard *sh, struct entry *e, struct dot_slot slot)
{
	if (slot.at != NULL) {
		dot_store(sh, slot.at, e->stamp);
		return;
	}
	struct dot_array *dots = entry_dots(e);
	dot_array_set(sh, &dots, slot.count, slot.index, e->stamp);
	if (dots == entry_dots(e))
		return;
	uint8_t *pointer = e->rest + entry_dots_offset(e->flags);
	tx_touch(sh, pointer, sizeof(dots));
	memcpy(pointer, &dots, sizeof(dots));
}

/* ---- all elements ---- */

struct element_walk {
	void (*visit)(const struct element *el, void *arg);
	void *arg;
	const struct dot_array *dots; /* or NULL */
	bool has_inline_dots;
	uint64_t index; /* of the next element */
};

/* Returns the slot of an element of a table or tree, whose bytes are those in its block. */
static void *inline_slot(const struct element *el)
{
	if (el->compressed.bytes != NULL)
		return (void *)(el->compressed.bytes + el->compressed.len);
	return (void *)(el->value != NULL ? el->value + el->value_len
					  : el->member + el->member_len);
}

void dots_visit(struct element_walk *w, struct element *el)
{
	if (w->dots != NULL)
		el->dot = dot_array_get(w->dots, w->index++);
	else if (w->has_inline_dots)
		el->dot = dot_load(inline_slot(el));
	w->visit(el, w->arg);
}

void elements_each(const struct entry *e, void (*visit)(const struct element *el, void *arg),
		   void *arg)
{
	if (e == NULL)
		return;
	struct element_walk w = { visit, arg, entry_dots(e), has_inline_dots(e), 0 };
	ops_of(entry_type(e))->each(e, &w);
}

uint64_t elements_scan(const struct entry *e, uint64_t cursor,
		       void (*visit)(const struct element *el, void *arg), void *arg)
{
	if (e == NULL || !is_table(entry_type(e), entry_encoding(e))) {
		elements_each(e, visit, arg);
		return 0;
	}
	struct element_walk w = { visit, arg, NULL, has_inline_dots(e), 0 };
	return ops_of(entry_type(e))->scan(e, cursor, &w);
}

/* ---- whole values ---- */

static bool adapt_table(struct shard *sh, struct entry_plan *plan, bool has_dots)
{
	void *old = plan->block;
	if ((((const struct value_head *)old)->has_dots != 0) == has_dots)
		return false;
	plan->block = ops_of(plan->type)->copy_table(sh, old, has_dots);
	value_release(sh, (uint8_t)(plan->type << 4 | plan->encoding), old);
	return true;
}

bool dots_adapt(struct shard *sh, unsigned db, struct entry_plan *plan)
{
	bool has_dots = dots_are_on(sh, db);
	if (is_table(plan->type, plan->encoding))
		return adapt_table(sh, plan, has_dots);
	if ((plan->dots != NULL) == has_dots)
		return false;
	if (!has_dots) {
		dot_array_free(sh, plan->dots);
		plan->dots = NULL;
		return true;
	}
	if (dots_array_length(plan) == 0)
		return false;
	plan->dots = dot_array_create(sh);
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
	mut_before_change(sh, db, k, old);
	tx_lock_partition(sh, k->partition);
	dot_array_free(sh, plan->dots);
	plan->dots = NULL;
	is_new |= dots_adapt(sh, db, plan);
	struct entry *e = mut_place(sh, db, k, old, plan);
	if (plan->dots != NULL) {
		dot_array_fill(sh, plan->dots, e->stamp);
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

bool value_has_metadata(const struct entry *e)
{
	return (e->flags & ENTRY_FOLDED) || entry_dots(e) != NULL || has_inline_dots(e);
}

/* A new entry gives back the room that the metadata took. */
void mut_value_shed(struct shard *sh, unsigned db, const struct key *k, struct entry *e)
{
	tx_lock_partition(sh, k->partition);
	fold_before_change(sh, db, k, e);
	struct entry_plan plan = entry_plan_of(e);
	(void)dots_adapt(sh, db, &plan);
	struct entry *bare = entry_create(sh, k->ptr, k->len, &plan);
	bare->stamp = e->stamp;
	memcpy(bare->lru, e->lru, sizeof(e->lru));
	mut_replace_entry(sh, db, k, e, bare);
}
