/* Streams: operations and states, made of heads, entries, groups, the groups' records and
 * idempotency records (stream-local.h).
 *
 * A state is a section for each, in that order. The last two are left out at the end if they are
 * empty, as they are in version 2 of the peer protocol. Unlike other types, record() reads the
 * value: stream mutators emit an effect only when the value is consistent again.
 */
#include "bulkhead/store/notify.h"
#include "replica-local.h"
#include "types/stream/crdt/stream-local.h"
#include "types/zset/store/zset.h"

static void open_stream(struct replicated_stream *s, struct object *o)
{
	*s = (struct replicated_stream){ .o = o, .derived_db = hidden_db(o->db, HIDDEN_DERIVED) };
	s->seen = replicated_vector(o->sh, o->key->partition);
	s->versions_key = stream_part_key(s, STREAM_VERSIONS);
	s->marks_key = stream_part_key(s, STREAM_MARKS);
	/* When an overwrite is recorded, the key already has its new value. */
	struct entry *e = object_data(o);
	mut_stream_open(&s->data, o->sh, o->data_db, o->key,
			e != NULL && entry_type(e) == TYPE_STREAM ? e : NULL);
	if (s->data.stream != NULL)
		s->last_before = s->data.stream->last;
	stream_heads_load(s);
	o->event_class = NOTIFY_STREAM;
}

static void drop_metadata(struct replicated_stream *s)
{
	object_drop(s->o, s->derived_db, &s->versions_key);
	stream_groups_drop(s);
	for (enum stream_part part = STREAM_LIMITS; part <= STREAM_IDMP_LOSERS; part++)
		stream_part_drop(s, part);
	object_drop(s->o, s->o->meta_db, s->o->key);
}

bool stream_object_was_delivered(struct object *o, struct slice group, struct stream_id id)
{
	struct replicated_stream s;
	open_stream(&s, o);
	return stream_groups_was_delivered(&s, group, id);
}

/* ---- recording ---- */

static void send_group(struct replicated_stream *s, struct slice name,
		       const struct stream_head *head)
{
	stream_groups_dump_one(s, name,
			       stream_op_begin(s, head != NULL ? OP_DEFINE : OP_GROUP, head));
	object_op_end(s->o);
}

/* Returns how many of the group's consumers and pending entries only this node knows. */
static uint64_t find_unshared(struct replicated_stream *s, struct slice name,
			      struct group_records *ret)
{
	if (!replicated_has_local_groups(s->o->sh))
		return 0;
	stream_groups_open_records(s, name, ret);
	return ret->generations.len > 0 ? stream_records_unshared(ret) : 0;
}

/* Returns false if there are too many for one transaction, and leaves them to the upgrade walk. */
static bool share_records(struct replicated_stream *s, struct slice name)
{
	struct group_records records;
	const uint64_t count = find_unshared(s, name, &records);
	if (count > 0 && count <= STREAM_SHARE_MAX)
		stream_records_share(&records, count);
	return count <= STREAM_SHARE_MAX;
}

static void record_progress(struct replicated_stream *s, struct slice name, struct stream_id id)
{
	unsigned buffers = replica_mark(s->o->r);
	/* Peers must not skip pending entries that they lack. */
	if (share_records(s, name) && stream_groups_acknowledge(s, name, id))
		send_group(s, name, NULL);
	stream_groups_settle(s, name);
	replica_release(s->o->r, buffers);
}

static void record_definition(struct replicated_stream *s, struct slice name)
{
	const struct stream_head head = stream_heads_next(s);
	stream_groups_define(s, name);
	send_group(s, name, stream_groups_find(s, name) != NULL ? &head : NULL);
	struct group_records records;
	stream_groups_open_records(s, name, &records);
	stream_records_renew(&records);
	(void)share_records(s, name);
	if (records.group != NULL)
		stream_groups_settle(s, name);
}

static void record_consumer_or_pending(struct replicated_stream *s, const struct effect *e)
{
	const struct slice group = { e->member, e->member_len };
	struct group_records records;
	if (!replicated_uses_version_3(s->o->sh)) {
		if (e->kind == EFFECT_PENDING_REMOVE || e->kind == EFFECT_CONSUMER_REMOVE)
			record_progress(s, group, e->id);
		return;
	}
	stream_groups_open_records(s, group, &records);
	if (e->kind == EFFECT_CONSUMER_SET || e->kind == EFFECT_CONSUMER_REMOVE)
		stream_records_write_consumer(&records, (struct slice){ e->value, e->value_len });
	else
		stream_records_write_pending(&records, e->id);
	/* Pending entries may have held the group's marks back. */
	if (replicated_has_local_groups(s->o->sh))
		record_progress(s, group, e->id);
}

void stream_object_share(struct object *o, uint64_t *budget)
{
	unsigned all_buffers = replica_mark(o->r);
	struct replicated_stream s;
	open_stream(&s, o);
	unsigned buffers = replica_mark(o->r);
	const struct stream_group *g;
	for (uint64_t i = 0; *budget > 0 && (g = stream_groups_at(&s, i)) != NULL; i++) {
		struct group_records records;
		const uint64_t all = find_unshared(&s, slice_of_group(g), &records);
		const uint64_t count = all < *budget ? all : *budget;
		if (count > 0) {
			stream_records_share(&records, count);
			record_progress(&s, slice_of_group(g), g->last);
			*budget -= count;
		}
		replica_release(o->r, buffers);
	}
	stream_idmp_share(&s);
	replica_release(o->r, all_buffers);
}

static void record_add(struct replicated_stream *s, const struct effect *e)
{
	struct stream_head head = stream_heads_next(s);
	head.last = e->id;
	head.added++;
	stream_entries_record_add(s, e->id);
	buf_append(stream_op_begin(s, OP_ADD, &head), e->value, e->value_len);
	object_op_end(s->o);
	/* A group that was set beyond the id skips the entry; peers must not deliver it. */
	if (!stream_groups_may_be_ahead(s))
		return;
	const struct stream_group *g;
	STREAM_EACH_GROUP (g, s->data.stream) {
		if (!stream_id_is_below(g->last, e->id))
			record_progress(s, slice_of_group(g), e->id);
		else if (g->standing == STANDING_UNCHECKED)
			stream_groups_settle(s, slice_of_group(g));
	}
}

static void record_delete(struct replicated_stream *s, struct stream_id id)
{
	struct stream_head head = stream_heads_next(s);
	head.max_deleted = stream_id_max(head.max_deleted, id);
	wire_put_stream_id(stream_op_begin(s, OP_DELETE, &head), id);
	object_op_end(s->o);
	stream_entries_record_remove(s, id, id);
	stream_groups_follow(s);
}

static void record_trim(struct replicated_stream *s, struct stream_id low)
{
	struct stream_id high = stream_first_id(s->data.stream);
	if (!stream_id_decrement(&high))
		high = s->data.stream->last;
	struct buf *out = stream_op_begin(s, OP_TRIM, NULL);
	wire_put_stream_id(out, low);
	wire_put_stream_id(out, high);
	object_op_end(s->o);
	stream_entries_record_remove(s, low, high);
	stream_groups_follow(s);
}

static void record_set_id(struct replicated_stream *s, const struct effect *e)
{
	const struct stream_head head = { s->o->sh->tx.fixed_stamp, e->id, e->id2, e->offset };
	(void)stream_op_begin(s, OP_SET_ID, &head);
	object_op_end(s->o);
}

static void record(struct object *o, const struct effect *e)
{
	const struct slice group = { e->member, e->member_len };
	struct replicated_stream s;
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
	case EFFECT_CONSUMER_SET:
	case EFFECT_CONSUMER_REMOVE:
	case EFFECT_PENDING_SET:
	case EFFECT_PENDING_REMOVE:
		record_consumer_or_pending(&s, e);
		break;
	case EFFECT_IDMP_SET:
	case EFFECT_IDMP_PUT:
	case EFFECT_IDMP_REMOVE:
		stream_idmp_send(&s, e);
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
	if (kind > OP_IDMP_REMOVE)
		return false;
	open_stream(&s, o);
	s.seen = op->ours;
	if (kind >= OP_RECORD)
		replicated_begin_version_3(o->sh); /* gossip may not have said so yet */
	if (kind > OP_RECORD)
		return stream_idmp_apply(&s, kind, op) && in->left == 0;
	if (kind == OP_RECORD) {
		struct group_records records;
		stream_groups_open_records(&s, wire_bytes(in), &records);
		return stream_records_apply(&records, op) && in->left == 0;
	}
	if (kind <= OP_DEFINE) {
		head = wire_stream_head(in, op->dot);
		stream_heads_replace(&s, &head, op->seen, kind == OP_SET_ID);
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

/* Of both kinds. */
static void dump_records(struct replicated_stream *s, struct buf *out)
{
	unsigned buffers = replica_mark(s->o->r);
	size_t start = out->len, section = wire_begin_section(out), empty = out->len;
	const struct stream_group *g;
	for (uint64_t i = 0; (g = stream_groups_at(s, i)) != NULL; i++) {
		struct group_records records;
		stream_records_open(&records, s, slice_of_group(g), (struct slice){ 0 });
		stream_records_dump(&records, out);
		replica_release(s->o->r, buffers);
	}
	struct buf *idmp = replica_buffer(s->o->r);
	stream_idmp_dump(s, idmp);
	if (out->len == empty && idmp->len == 0) {
		out->len = start;
		return;
	}
	wire_end_section(out, section);
	if (idmp->len > 0) {
		section = wire_begin_section(out);
		buf_append(out, idmp->data, idmp->len);
		wire_end_section(out, section);
	}
}

static void dump_sections(struct object *o, bool has_entries, struct buf *out)
{
	struct replicated_stream s;
	open_stream(&s, o);
	if (s.heads->len == 0)
		return;
	size_t section = wire_begin_section(out);
	stream_heads_dump(&s, out);
	wire_end_section(out, section);
	section = wire_begin_section(out);
	if (has_entries)
		stream_entries_dump(&s, out);
	wire_end_section(out, section);
	section = wire_begin_section(out);
	stream_groups_dump(&s, out);
	wire_end_section(out, section);
	dump_records(&s, out);
}

static void dump(struct object *o, struct buf *out)
{
	dump_sections(o, true, out);
}

/* In a plain partition the group itself has what records have elsewhere. */
static bool digest_plain_group(const struct object *o, const struct stream_group *g,
			       struct digest *d)
{
	const uint64_t group = digest_bytes(d, 0, slice_of_group(g));
	for (const uint64_t limit = d->work + DIGEST_PIECE; d->cursor.at < g->pending.count;) {
		if (d->work >= limit)
			return false;
		const struct stream_item *item =
			otree_item(&stream_item_type, otree_at(&g->pending, d->cursor.at++));
		const struct stream_pending *p = item->ptr;
		const uint64_t id = digest_mix(digest_mix(group, item->id.ms), item->id.seq);
		digest_add(d, o,
			   digest_bytes(d, digest_mix(id, p->count),
					(struct slice){ p->consumer->name,
							p->consumer->name_len }));
	}
	digest_add(d, o, digest_mix(digest_mix(group, g->last.ms), g->last.seq));
	return true;
}

/* Adds a piece of the table in the cursor's `minor`, or after the tables the marks. Returns true
 * after those. */
static bool digest_group(struct replicated_stream *s, const struct stream_group *g,
			 struct digest *d)
{
	struct group_records records;
	if (d->is_plain)
		return digest_plain_group(s->o, g, d);
	if (d->cursor.minor == RECORD_TABLES) {
		stream_groups_digest(s, g, d);
		return true;
	}
	stream_records_open(&records, s, slice_of_group(g), (struct slice){ 0 });
	d->cursor.minor += stream_records_digest(&records, (enum record_table)d->cursor.minor, d);
	return false;
}

/* The parts are the entries, then each group, then the heads. */
static bool stream_digest(struct object *o, struct digest *d)
{
	struct replicated_stream s;
	open_stream(&s, o);
	const struct stream_group *g = stream_groups_at(&s, d->cursor.part - 1);
	if (d->cursor.part == 0 || g != NULL) {
		if (g != NULL ? digest_group(&s, g, d) : stream_entries_digest(&s, d))
			d->cursor = (struct digest_cursor){ .part = d->cursor.part + 1 };
		return false;
	}
	struct buf *heads = replica_buffer(o->r);
	stream_heads_dump(&s, heads);
	digest_add(d, o, digest_bytes(d, 0, slice_of_buf(heads)));
	return true;
}

/* Reads on to the group's tables. They are empty if the state does not list it. */
static void seek_records(struct wire *in, struct slice group, struct slice ret[RECORD_TABLES])
{
	while (in->left > 0) {
		struct wire next = *in;
		const struct slice name = wire_bytes(&next);
		int order = zset_compare_bytes(name.ptr, name.len, group.ptr, group.len);
		if (order > 0)
			return;
		*in = next;
		for (unsigned table = 0; table < RECORD_TABLES; table++) {
			const struct slice records = wire_section(in);
			if (order == 0)
				ret[table] = records;
		}
	}
}

static bool merge_records(struct replicated_stream *s, struct slice state,
			  const struct sides *sides)
{
	unsigned buffers = replica_mark(s->o->r);
	struct wire in = wire_of(state);
	const struct stream_group *g;
	for (uint64_t i = 0; (g = stream_groups_at(s, i)) != NULL; i++) {
		struct slice tables[RECORD_TABLES] = { 0 };
		struct group_records records;
		seek_records(&in, slice_of_group(g), tables);
		stream_groups_open_records(s, slice_of_group(g), &records);
		if (in.is_bad || !stream_records_merge(&records, tables, sides))
			return false;
		replica_release(s->o->r, buffers);
	}
	return true;
}

static bool merge_sections(struct object *o, bool has_entries, struct wire *state,
			   const struct sides *sides)
{
	struct slice heads = { 0 }, entries = { 0 }, groups = { 0 }, records = { 0 }, idmp = { 0 };
	struct replicated_stream s;
	if (state->left > 0) {
		heads = wire_section(state);
		entries = wire_section(state);
		groups = wire_section(state);
		if (state->left > 0) {
			records = wire_section(state);
			replicated_begin_version_3(o->sh);
		}
		if (state->left > 0)
			idmp = wire_section(state);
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
	if (has_entries && !stream_entries_merge(&s, entries, sides))
		return false;
	if (stream_heads_show(&s))
		o->event = "xsetid";
	stream_groups_follow(&s);
	if (!stream_groups_merge(&s, groups, sides) || !merge_records(&s, records, sides) ||
	    !stream_idmp_merge(&s, idmp, sides))
		return false;
	if (s.has_added || s.has_removed)
		o->event = s.has_added ? "xadd" : "xdel";
	return true;
}

static bool merge(struct object *o, struct wire *state, const struct sides *sides)
{
	return merge_sections(o, true, state, sides);
}

/* ---- parts: PART_REST u8, a state without entries; PART_RANGE u8 | lowest id | highest id ---- */

static void put_range(struct buf *out, struct stream_id low, struct stream_id high)
{
	wire_put_u8(out, PART_RANGE);
	wire_put_stream_id(out, low);
	wire_put_stream_id(out, high);
}

static bool read_range(struct slice part, struct stream_id *low, struct stream_id *high)
{
	struct wire in = wire_of(part);
	const unsigned kind = wire_u8(&in);
	*low = wire_stream_id(&in);
	*high = wire_stream_id(&in);
	return wire_require(&in, kind == PART_RANGE && !stream_id_is_below(*high, *low));
}

/* Lists the rest, and the range unless it is empty. */
static void list_with_range(struct buf *names, struct stream_id low, struct stream_id high)
{
	const uint8_t rest = PART_REST;
	struct buf name = { 0 };
	wire_put_bytes(names, (struct slice){ &rest, 1 });
	if (stream_id_is_below(high, low))
		return;
	put_range(&name, low, high);
	wire_put_bytes(names, slice_of_buf(&name));
	buf_free(&name);
}

static uint64_t list_parts(struct object *o, uint64_t cursor, struct buf *names)
{
	(void)o;
	(void)cursor;
	list_with_range(names, STREAM_ID_MIN, STREAM_ID_MAX);
	return 0;
}

static void list_written(struct wire payload, struct buf *names)
{
	const unsigned kind = wire_u8(&payload);
	struct stream_id low = STREAM_ID_MAX, high = STREAM_ID_MIN;
	if (kind == OP_ADD || kind == OP_DELETE)
		low = high = wire_stream_head(&payload, 0).last;
	if (kind == OP_DELETE || kind == OP_TRIM)
		low = high = wire_stream_id(&payload);
	if (kind == OP_TRIM)
		high = wire_stream_id(&payload);
	list_with_range(names, low, high);
}

static bool dump_part(struct object *o, struct slice part, const struct part_dump *out)
{
	struct replicated_stream s;
	struct stream_id low, high;
	if (part.ptr[0] == PART_REST) {
		dump_sections(o, false, out->state);
		return true;
	}
	if (!read_range(part, &low, &high))
		return false;
	struct stream_id last = high;
	open_stream(&s, o);
	stream_entries_dump_piece(&s, low, &last, out->state);
	if (stream_id_is_below(last, high)) {
		put_range(out->taken, low, last);
		(void)stream_id_increment(&last);
		put_range(out->rest, last, high);
	}
	return true;
}

/* New entries may come before their heads, which the rest of the stream then brings. */
static bool merge_range(struct object *o, struct stream_id low, struct stream_id high,
			struct slice state, const struct sides *sides)
{
	struct replicated_stream s;
	open_stream(&s, o);
	s.seen = sides->ours;
	s.may_lack_heads = true;
	if (!stream_entries_merge_range(&s, low, high, state, sides))
		return false;
	if (s.heads->len > 0) {
		(void)stream_heads_show(&s);
		stream_groups_follow(&s);
	}
	return true;
}

static bool merge_part(struct object *o, struct slice part, struct slice state,
		       const struct sides *sides)
{
	struct wire sections = wire_of(state), entries = sections;
	struct stream_id low, high;
	if (part.len > 0 && part.ptr[0] != PART_REST)
		return read_range(part, &low, &high) && merge_range(o, low, high, state, sides);
	/* An empty rest says that the other node has no stream, and so no entries. Their removal
	 * must not depend on the last head going too, since this node may write a new one. */
	const bool has_entries = part.len == 0 || state.len == 0;
	(void)wire_section(&entries);
	return merge_sections(o, false, &sections, sides) &&
	       (!has_entries ||
		merge_range(o, STREAM_ID_MIN, STREAM_ID_MAX, wire_section(&entries), sides));
}

static uint64_t known_bytes(struct object *o, struct slice part, struct slice state,
			    const struct vector *seen)
{
	(void)o;
	return part.ptr[0] == PART_RANGE ? stream_entries_known_bytes(state, seen) : 0;
}

static const struct part_type parts = {
	list_parts,        list_written, dump_part, merge_part, .known_bytes = known_bytes,
	.has_ranges = true
};

/* The heads and groups come first. The entries then arrive like late ones. */
static bool merge_piece(struct object *o, struct object *from, const struct sides *sides,
			struct merge_cursor *c)
{
	if (c == NULL) {
		struct buf *state = replica_buffer(o->r);
		dump_sections(from, false, state);
		struct wire in = wire_of(slice_of_buf(state));
		(void)merge_sections(o, false, &in, sides);
		return false;
	}
	struct replicated_stream s, theirs;
	struct wire id = wire_of(slice_of_buf(&c->id));
	struct stream_id low = id.left > 0 ? wire_stream_id(&id) : STREAM_ID_MIN;
	open_stream(&s, o);
	open_stream(&theirs, from);
	if (s.heads->len == 0)
		return true;
	struct buf *state = replica_buffer(o->r);
	struct stream_id high = STREAM_ID_MAX;
	stream_entries_dump_piece(&s, low, &high, state); /* both sides limit the piece */
	stream_entries_dump_piece(&theirs, low, &high, state);
	(void)merge_range(o, low, high, slice_of_buf(state), sides);
	const bool is_last = !stream_id_increment(&high);
	buf_clear(&c->id);
	wire_put_stream_id(&c->id, high);
	return is_last;
}

static bool convert(struct object *o, struct conversion *c)
{
	struct replicated_stream s;
	struct stream_walk w;
	struct stream_entry e;
	if (!c->has_begun)
		record_removal(o); /* the metadata of an earlier attempt */
	const unsigned all_buffers = replica_mark(o->r);
	open_stream(&s, o);
	const unsigned buffers = replica_mark(o->r);
	struct stream_head head = stream_heads_next(&s);
	bool has_more = stream_id_increment(&c->last);
	stream_walk_init(&w, s.data.stream, c->last, STREAM_ID_MAX, false);
	for (uint64_t left = conversion_elements(o->r);
	     has_more && left > 0 && (has_more = stream_walk_next(&w, &e)); left--) {
		c->last = e.id;
		stream_entries_record_add(&s, e.id);
		replica_release(o->r, buffers);
	}
	head.last = s.data.stream->last;
	head.max_deleted = s.data.stream->max_deleted;
	head.added = s.data.stream->added;
	stream_heads_replace(&s, &head, NULL, true);
	replica_release(o->r, all_buffers);
	return !has_more;
}

struct recording_sink {
	struct effect_sink sink;
	struct object *o;
};

static void record_told(struct effect_sink *sink, const struct effect *e)
{
	struct object *o = ((struct recording_sink *)(void *)sink)->o;
	const unsigned buffers = replica_mark(o->r);
	record(o, e);
	replica_release(o->r, buffers);
}

/* Records what the stream has besides its entries, as if a client had just written it. */
static void record_local(struct object *o)
{
	struct recording_sink to = { { record_told }, o };
	const struct effect base = object_effect(o, EFFECT__NONE);
	stream_tell_rest(&to.sink, &base, stream_of(object_data(o)));
}

static bool outlives_removal(const struct effect *e)
{
	if (e->kind == EFFECT_GROUP_SET)
		return e->count != GROUP_SET_BY_READING;
	return e->kind == EFFECT_STREAM_ADD || e->kind == EFFECT_STREAM_REMOVE ||
	       e->kind == EFFECT_STREAM_SET_ID;
}

/* ---- plain partitions ---- */

static const struct stream_group *find_group(const struct object *o, const struct effect *e)
{
	const struct entry *data = object_data(o);
	if (data == NULL || entry_type(data) != TYPE_STREAM)
		return NULL;
	return stream_group_find(entry_value(data),
				 (struct stream_name){ e->member, (uint32_t)e->member_len });
}

static void name_event(struct object *o, const struct effect *e, unsigned hint)
{
	static const char *const events[EFFECT__COUNT] = {
		[EFFECT_STREAM_ADD] = "xadd",
		[EFFECT_STREAM_INSERT] = "xadd",
		[EFFECT_STREAM_REMOVE] = "xdel",
		[EFFECT_STREAM_TRIM] = "xtrim",
		[EFFECT_STREAM_SET_ID] = "xsetid",
		[EFFECT_GROUP_REMOVE] = "xgroup-destroy",
		[EFFECT_CONSUMER_REMOVE] = "xgroup-delconsumer",
	};
	const struct stream_name consumer = { e->value, (uint32_t)e->value_len };
	const struct stream_group *g;
	o->event = events[e->kind];
	o->event_class = NOTIFY_STREAM;
	if (e->kind == EFFECT_GROUP_SET && hint != GROUP_SET_BY_READING)
		o->event = find_group(o, e) == NULL ? "xgroup-create" : "xgroup-setid";
	else if (e->kind == EFFECT_CONSUMER_SET && (g = find_group(o, e)) != NULL &&
		 stream_consumer_find(g, consumer) == NULL)
		o->event = "xgroup-createconsumer";
}

/* Each node works out the position of a group by itself. */
static bool may_differ(const struct entry *e)
{
	return ((const struct stream *)entry_value(e))->groups.count > 0;
}

static void restate(struct object *o)
{
	struct replicated_stream s = { .o = o };
	struct buf *name = replica_buffer(o->r);
	const struct stream_group *g;
	mut_stream_open(&s.data, o->sh, o->db, o->key, object_data(o));
	for (uint64_t rank = 0; (g = stream_groups_at(&s, rank)) != NULL; rank++) {
		buf_clear(name);
		buf_append(name, g->name, g->name_len);
		(void)mut_group_set(&s.data,
				    (struct stream_name){ slice_of_buf(name).ptr, g->name_len },
				    g->last, g->entries_read);
	}
}

const struct object_type stream_object = {
	OBJECT_METHODS(record, record_removal, apply, dump, merge, stream_digest, convert,
		       outlives_removal),
	.merge_piece = merge_piece,
	.parts = &parts,
	.drop_derived = record_removal,
	.record_local = record_local,
	.name_event = name_event,
	.may_differ = may_differ,
	.restate = restate,
};
