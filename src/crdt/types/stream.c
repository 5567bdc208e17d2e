/* Streams: operations and states, made of heads, entries and groups (stream-local.h).
 *
 * A state is three sections, in that order. An operation is its kind, one byte, and the fields
 * listed below. Unlike other types, record() reads the value: stream mutators emit an effect only
 * when the value is consistent again.
 */
#include "bulkhead/store/notify.h"
#include "object/digest.h"
#include "object/key.h"
#include "object/object.h"
#include "object/op.h"
#include "object/scratch.h"
#include "types/stream-local.h"

enum stream_op {
	OP_ADD,    /* head, whose last id is the entry's | fields */
	OP_DELETE, /* head | id */
	OP_SET_ID, /* head */
	OP_DEFINE, /* head | state of one group */
	OP_GROUP,  /* state of one group */
	OP_TRIM,   /* lowest id | highest id */
};

static void open_stream(struct replicated_stream *s, struct object *o)
{
	*s = (struct replicated_stream){ .o = o, .derived_db = hidden_db(o->db, HIDDEN_DERIVED) };
	s->seen = replicated_vector(o->sh, o->key->partition);
	s->versions_key = object_derive_key(o, STREAM_VERSIONS, replica_buffer(o->r));
	s->marks_key = object_derive_key(o, STREAM_MARKS, replica_buffer(o->r));
	mut_stream_open(&s->data, o->sh, o->data_db, o->key, object_data(o));
	stream_heads_load(s);
	o->event_class = NOTIFY_STREAM;
}

static void drop_metadata(const struct replicated_stream *s)
{
	object_drop(s->o, s->derived_db, &s->versions_key);
	object_drop(s->o, s->derived_db, &s->marks_key);
	object_drop(s->o, s->o->meta_db, s->o->key);
}

bool stream_object_was_delivered(struct object *o, struct slice group, struct stream_id id)
{
	struct replicated_stream s;
	open_stream(&s, o);
	return stream_groups_was_delivered(&s, group, id);
}

/* ---- recording ---- */

/* Also stores the head, if the kind has one. */
static struct buf *begin_op(struct replicated_stream *s, enum stream_op kind,
			    const struct stream_head *head)
{
	if (head != NULL) {
		stream_heads_replace(s, head, NULL, kind == OP_SET_ID);
		stream_heads_store(s);
	}
	struct buf *out = object_op_begin(s->o);
	wire_put_u8(out, kind);
	if (head != NULL)
		wire_put_stream_head(out, head);
	return out;
}

static void send_group(struct replicated_stream *s, struct slice name,
		       const struct stream_head *head)
{
	stream_groups_dump_one(s, name, begin_op(s, head != NULL ? OP_DEFINE : OP_GROUP, head));
	object_op_end(s->o);
}

static void record_progress(struct replicated_stream *s, struct slice name, struct stream_id id)
{
	unsigned buffers = replica_mark(s->o->r);
	if (stream_groups_acknowledge(s, name, id))
		send_group(s, name, NULL);
	stream_groups_settle(s, name);
	replica_release(s->o->r, buffers);
}

static void record_definition(struct replicated_stream *s, struct slice name)
{
	const struct stream_head head = stream_heads_next(s);
	stream_groups_define(s, name);
	send_group(s, name, stream_groups_find(s, name) != NULL ? &head : NULL);
}

static void record_add(struct replicated_stream *s, const struct effect *e)
{
	struct stream_head head = stream_heads_next(s);
	head.last = e->id;
	head.added++;
	stream_entries_record_add(s, e->id);
	buf_append(begin_op(s, OP_ADD, &head), e->value, e->value_len);
	object_op_end(s->o);
	/* A group that was set beyond the id skips the entry; peers must not deliver it. */
	const struct stream_group *g;
	for (uint64_t i = 0; (g = stream_groups_at(s, i)) != NULL; i++) {
		if (!stream_id_is_below(g->last, e->id))
			record_progress(s, slice_of_group(g), e->id);
	}
}

static void record_delete(struct replicated_stream *s, struct stream_id id)
{
	struct stream_head head = stream_heads_next(s);
	head.max_deleted = stream_id_max(head.max_deleted, id);
	wire_put_stream_id(begin_op(s, OP_DELETE, &head), id);
	object_op_end(s->o);
	stream_entries_record_remove(s, id, id);
	stream_groups_follow(s);
}

static void record_trim(struct replicated_stream *s, struct stream_id low)
{
	struct stream_id high = stream_first_id(s->data.stream);
	if (!stream_id_decrement(&high))
		high = s->data.stream->last;
	struct buf *out = begin_op(s, OP_TRIM, NULL);
	wire_put_stream_id(out, low);
	wire_put_stream_id(out, high);
	object_op_end(s->o);
	stream_entries_record_remove(s, low, high);
	stream_groups_follow(s);
}

static void record_set_id(struct replicated_stream *s, const struct effect *e)
{
	const struct stream_head head = { s->o->sh->tx.fixed_stamp, e->id, e->id2, e->offset };
	(void)begin_op(s, OP_SET_ID, &head);
	object_op_end(s->o);
}

static void record(struct object *o, const struct effect *e)
{
	const struct slice group = { e->member, e->member_len };
	struct replicated_stream s;
	if (e->kind == EFFECT_CONSUMER_SET || e->kind == EFFECT_PENDING_SET)
		return;
	open_stream(&s, o);
	switch (e->kind) {
	case EFFECT_STREAM_ADD:
		record_add(&s, e);
		break;
	case EFFECT_STREAM_REMOVE:
		record_delete(&s, e->id);
		break;
	case EFFECT_STREAM_TRIM:
		record_trim(&s, e->id);
		break;
	case EFFECT_STREAM_SET_ID:
		record_set_id(&s, e);
		break;
	case EFFECT_GROUP_SET:
	case EFFECT_GROUP_REMOVE:
		if (e->count == GROUP_SET_BY_READING)
			record_progress(&s, group, e->id);
		else
			record_definition(&s, group);
		break;
	case EFFECT_PENDING_REMOVE:
	case EFFECT_CONSUMER_REMOVE:
		record_progress(&s, group, e->id);
		break;
	default:
		break;
	}
}

static void record_removal(struct object *o)
{
	struct replicated_stream s;
	open_stream(&s, o);
	drop_metadata(&s);
}

/* ---- operations ---- */

static bool apply_group(struct replicated_stream *s, struct op *op)
{
	const struct sides sides = { op->ours, op->seen };
	const struct slice name = wire_bytes(&op->payload), marks = wire_bytes(&op->payload);
	return stream_groups_merge_one(s, name, marks, &sides);
}

static void apply_remove(struct replicated_stream *s, enum stream_op kind, struct op *op)
{
	const struct stream_id low = wire_stream_id(&op->payload);
	const struct stream_id high = kind == OP_TRIM ? wire_stream_id(&op->payload) : low;
	stream_entries_remove(s, low, high, op->seen);
	if (s->has_removed)
		s->o->event = kind == OP_TRIM ? "xtrim" : "xdel";
}

static bool apply(struct object *o, struct op *op)
{
	struct wire *in = &op->payload;
	struct replicated_stream s;
	struct stream_head head = { 0 };
	unsigned kind = wire_u8(in);
	if (kind > OP_TRIM)
		return false;
	open_stream(&s, o);
	s.seen = op->ours;
	if (kind <= OP_DEFINE) {
		head = wire_stream_head(in, op->dot);
		stream_heads_replace(&s, &head, op->seen, kind == OP_SET_ID);
		stream_heads_store(&s);
	}
	if (kind == OP_ADD) {
		if (!stream_entries_add(&s, head.last, op->dot, wire_take(in, in->left)))
			return false;
		o->event = "xadd";
	} else if (kind == OP_DELETE || kind == OP_TRIM) {
		apply_remove(&s, kind, op);
	} else if (kind == OP_SET_ID && s.data.stream != NULL) {
		o->event = "xsetid";
	}
	if (s.heads->len > 0)
		(void)stream_heads_show(&s);
	if (s.has_added || s.has_removed)
		stream_groups_follow(&s);
	if ((kind == OP_DEFINE || kind == OP_GROUP) && !apply_group(&s, op))
		return false;
	return wire_require(in, in->left == 0);
}

/* ---- states ---- */

static void dump(struct object *o, struct buf *out)
{
	struct replicated_stream s;
	open_stream(&s, o);
	if (s.heads->len == 0)
		return;
	size_t section = wire_begin_section(out);
	stream_heads_dump(&s, out);
	wire_end_section(out, section);
	section = wire_begin_section(out);
	stream_entries_dump(&s, out);
	wire_end_section(out, section);
	section = wire_begin_section(out);
	stream_groups_dump(&s, out);
	wire_end_section(out, section);
}

/* The parts are the entries, then each group, then the heads. */
bool stream_digest(struct object *o, struct digest *d)
{
	struct replicated_stream s;
	open_stream(&s, o);
	if (d->cursor.part == 0) {
		d->cursor.part = stream_entries_digest(&s, d);
		return false;
	}
	const struct stream_group *g = stream_groups_at(&s, d->cursor.part++ - 1);
	if (g != NULL) {
		stream_groups_digest(&s, g, d);
		return false;
	}
	struct buf *heads = replica_buffer(o->r);
	stream_heads_dump(&s, heads);
	digest_add(d, o, digest_bytes(d, 0, slice_of_buf(heads)));
	return true;
}

static bool merge(struct object *o, struct wire *state, const struct sides *sides)
{
	struct slice heads = { 0 }, entries = { 0 }, groups = { 0 };
	struct replicated_stream s;
	if (state->left > 0) {
		heads = wire_section(state);
		entries = wire_section(state);
		groups = wire_section(state);
		if (!wire_require(state, state->left == 0 && heads.len > 0))
			return false;
	}
	open_stream(&s, o);
	s.seen = sides->ours;
	if (!stream_heads_merge(&s, heads, sides))
		return false;
	if (s.heads->len == 0) {
		drop_metadata(&s);
		object_drop(o, o->data_db, o->key);
		return true;
	}
	stream_heads_store(&s);
	if (!stream_entries_merge(&s, entries, sides))
		return false;
	if (stream_heads_show(&s))
		o->event = "xsetid";
	stream_groups_follow(&s);
	if (!stream_groups_merge(&s, groups, sides))
		return false;
	if (s.has_added || s.has_removed)
		o->event = s.has_added ? "xadd" : "xdel";
	return true;
}

const struct object_type stream_object = {
	.record = record,
	.record_removal = record_removal,
	.apply = apply,
	.dump = dump,
	.merge = merge,
};
