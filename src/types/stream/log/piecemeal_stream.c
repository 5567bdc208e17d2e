/* A stream written in pieces: its entries by their ids, then what it counts and its idempotency
 * records, then group by group with its consumers, each group's pending entries by their ids. */
#include "bulkhead/store/replicated.h"
#include "checkpoint-local.h"
#include "types/stream/store/stream_idmp.h"
#include "types/zset/store/zset.h"

/* ---- writing ---- */

static bool write_entries(struct checkpoint *c, const struct effect *base, const struct stream *s)
{
	struct piecemeal *v = &c->value;
	struct stream_id from = v->entry;
	struct stream_walk w;
	struct stream_entry e;
	if (!stream_id_increment(&from))
		return true;
	stream_walk_init(&w, s, from, STREAM_ID_MAX, false);
	while (!checkpoint_has_enough(c)) {
		if (!stream_walk_next(&w, &e))
			return true;
		v->entry = e.id;
		v->at++;
		stream_tell_entry(&c->teller, base, &e, &c->scratch);
	}
	return false;
}

static struct stream_name group_name(const struct piecemeal *v)
{
	return (struct stream_name){ (const uint8_t *)v->group.data, (uint32_t)v->group.len };
}

static bool write_pending(struct checkpoint *c, const struct effect *base,
			  const struct stream_group *g)
{
	struct piecemeal *v = &c->value;
	struct stream_id from = v->pending;
	if (!stream_id_increment(&from))
		return true;
	struct otree_pos pos = otree_lower(&g->pending, &stream_item_type, &from);
	for (; !otree_is_end(pos); pos = otree_next(&stream_item_type, pos)) {
		if (checkpoint_has_enough(c))
			return false;
		const struct stream_item *item = otree_item(&stream_item_type, pos);
		v->pending = item->id;
		stream_tell_pending(&c->teller, base, g, item);
	}
	return true;
}

/* The first group behind the one that was written last; NULL: there is none. */
static const struct stream_group *next_group(const struct piecemeal *v, const struct stream *s)
{
	const struct stream_name name = group_name(v);
	struct otree_pos pos = otree_lower(&s->groups, &stream_group_type, &name);
	if (v->has_group && !otree_is_end(pos) && stream_group_find(s, name) != NULL)
		pos = otree_next(&stream_group_type, pos);
	if (otree_is_end(pos))
		return NULL;
	return *(struct stream_group **)otree_item(&stream_group_type, pos);
}

static void begin_group(struct checkpoint *c, const struct effect *base,
			const struct stream_group *g)
{
	struct piecemeal *v = &c->value;
	v->has_group = true;
	v->group_is_followed = false;
	v->pending = STREAM_ID_MIN;
	buf_clear(&v->group);
	buf_append(&v->group, g->name, g->name_len);
	stream_tell_group(&c->teller, base, g);
}

bool piecemeal_stream_go_on(struct checkpoint *c, const struct effect *base, const struct stream *s)
{
	struct piecemeal *v = &c->value;
	if (!v->has_entries) {
		if (!write_entries(c, base, s))
			return false;
		stream_tell_ids(&c->teller, base, s);
		stream_tell_idmp(&c->teller, base, s);
		v->has_entries = true;
	}
	for (;;) {
		const struct stream_group *g = NULL;
		if (v->has_group && !v->group_is_followed)
			g = stream_group_find(s, group_name(v));
		if (g != NULL && !write_pending(c, base, g))
			return false;
		g = next_group(v, s);
		if (g == NULL)
			return true;
		begin_group(c, base, g);
	}
}

/* ---- following ---- */

/* While entries are written. */
static bool has_entry(struct piecemeal *v, struct effect *e)
{
	switch (e->kind) {
	case EFFECT_STREAM_INSERT:
		if (stream_id_compare(e->id, v->entry) > 0)
			return false;
		v->at++;
		return true;
	case EFFECT_STREAM_REMOVE:
		if (stream_id_compare(e->id, v->entry) > 0)
			return false;
		v->at--;
		return true;
	case EFFECT_STREAM_TRIM:
		if (e->count > v->at)
			e->count = v->at;
		v->at -= e->count;
		return e->count > 0;
	case EFFECT_STREAM_SET_ID:
		/* XSETID may go back to the last entry that there is: new ones may then come before
		 * those that were written and have been removed. */
		if (stream_id_compare(e->id, v->entry) >= 0)
			return false;
		v->entry = e->id;
		return true;
	default:
		return false;
	}
}

/* While groups are written. */
static bool has_group(struct piecemeal *v, const struct effect *e)
{
	int order = -1;
	if (!v->has_group)
		return false;
	order = zset_compare_bytes(e->member, e->member_len, v->group.data, v->group.len);
	if (order != 0 || v->group_is_followed)
		return order <= 0;
	if (e->kind == EFFECT_PENDING_SET || e->kind == EFFECT_PENDING_REMOVE)
		return stream_id_compare(e->id, v->pending) <= 0;
	v->group_is_followed = e->kind == EFFECT_GROUP_REMOVE;
	return true;
}

bool piecemeal_stream_has(struct piecemeal *v, struct effect *e)
{
	if (!v->has_entries)
		return has_entry(v, e);
	return (effect_fields(e->kind) & FIELD_MEMBER) == 0 || effect_is_of_idmp(e) ||
	       has_group(v, e);
}
