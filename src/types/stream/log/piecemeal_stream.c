/* A stream written in pieces: its entries by their ids, then what it counts and its idempotency
 * records, then group by group with its consumers, each group's pending entries by their ids. */
#include "bulkhead/store/replicated.h"
#include "checkpoint-local.h"
#include "types/stream/store/stream_idmp.h"
#include "types/zset/store/zset.h"

/* The last entry; then group by group, its pending entries up to `pending`. The group's name is
 * piecemeal.name. */
struct stream_place {
	struct stream_id entry, pending;
	bool has_entries;
	bool has_group, group_is_followed;
};

static struct stream_place *place(const struct piecemeal *v)
{
	return (void *)v->state.data;
}

/* ---- writing ---- */

static bool write_entries(struct checkpoint *c, const struct effect *base, const struct stream *s)
{
	struct piecemeal *v = &c->value;
	struct stream_id from = place(v)->entry;
	struct stream_walk w;
	struct stream_entry e;
	if (!stream_id_increment(&from))
		return true;
	stream_walk_init(&w, s, from, STREAM_ID_MAX, false);
	while (!checkpoint_has_enough(c)) {
		if (!stream_walk_next(&w, &e))
			return true;
		place(v)->entry = e.id;
		v->at++;
		stream_tell_entry(&c->teller, base, &e, &c->scratch);
	}
	return false;
}

static struct stream_name group_name(const struct piecemeal *v)
{
	return (struct stream_name){ (const uint8_t *)v->name.data, (uint32_t)v->name.len };
}

static bool write_pending(struct checkpoint *c, const struct effect *base,
			  const struct stream_group *g)
{
	struct piecemeal *v = &c->value;
	struct stream_id from = place(v)->pending;
	if (!stream_id_increment(&from))
		return true;
	struct otree_pos pos = otree_lower(&g->pending, &stream_item_type, &from);
	for (; !otree_is_end(pos); pos = otree_next(pos)) {
		if (checkpoint_has_enough(c))
			return false;
		const struct stream_item *item = otree_item(&stream_item_type, pos);
		place(v)->pending = item->id;
		stream_tell_pending(&c->teller, base, g, item);
	}
	return true;
}

/* The first group behind the one that was written last; NULL: there is none. */
static const struct stream_group *next_group(const struct piecemeal *v, const struct stream *s)
{
	const struct stream_name name = group_name(v);
	struct otree_pos pos = otree_lower(&s->groups, &stream_group_type, &name);
	if (place(v)->has_group && !otree_is_end(pos) && stream_group_find(s, name) != NULL)
		pos = otree_next(pos);
	return otree_is_end(pos) ? NULL : stream_group_at(pos);
}

static void begin_group(struct checkpoint *c, const struct effect *base,
			const struct stream_group *g)
{
	struct piecemeal *v = &c->value;
	place(v)->has_group = true;
	place(v)->group_is_followed = false;
	place(v)->pending = STREAM_ID_MIN;
	buf_clear(&v->name);
	buf_append(&v->name, g->name, g->name_len);
	stream_tell_group(&c->teller, base, g);
}

static bool write_stream(struct checkpoint *c, const struct effect *base, const struct entry *e)
{
	const struct stream *s = stream_of(e);
	struct piecemeal *v = &c->value;
	if (!place(v)->has_entries) {
		if (!write_entries(c, base, s))
			return false;
		stream_tell_ids(&c->teller, base, s);
		stream_tell_idmp(&c->teller, base, s);
		place(v)->has_entries = true;
	}
	for (;;) {
		const struct stream_group *g = NULL;
		if (place(v)->has_group && !place(v)->group_is_followed)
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
		if (stream_id_compare(e->id, place(v)->entry) > 0)
			return false;
		v->at++;
		return true;
	case EFFECT_STREAM_REMOVE:
		if (stream_id_compare(e->id, place(v)->entry) > 0)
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
		if (stream_id_compare(e->id, place(v)->entry) >= 0)
			return false;
		place(v)->entry = e->id;
		return true;
	default:
		return false;
	}
}

/* While groups are written. */
static bool has_group(struct piecemeal *v, const struct effect *e)
{
	int order = -1;
	if (!place(v)->has_group)
		return false;
	order = zset_compare_bytes(e->member, e->member_len, v->name.data, v->name.len);
	if (order != 0 || place(v)->group_is_followed)
		return order <= 0;
	if (e->kind == EFFECT_PENDING_SET || e->kind == EFFECT_PENDING_REMOVE)
		return stream_id_compare(e->id, place(v)->pending) <= 0;
	place(v)->group_is_followed = e->kind == EFFECT_GROUP_REMOVE;
	return true;
}

static bool stream_has(struct piecemeal *v, struct effect *e)
{
	if (!place(v)->has_entries)
		return has_entry(v, e);
	return (effect_fields(e->kind) & FIELD_MEMBER) == 0 || effect_is_of_idmp(e) ||
	       has_group(v, e);
}

const struct piece_ops stream_pieces = {
	PIECE_METHODS(write_stream, stream_has),
	.state_bytes = sizeof(struct stream_place),
};
