/* Without the WAL, a node cannot tell its unsent writes, but it can tell their keys. A key is *in
 * doubt* if the primary lacks its last write, or has it from before the failover while this node
 * does not. Each becomes the commands that give the key this node's value (ADR 197).
 *
 * Invariant: the text has every key to which this node has an unsent write, unless both nodes lack
 * it, or this node has removed it and the successor has written it.
 */
#include "diff/doubt.h"

#include "bulkhead/crdt/history.h"
#include "bulkhead/crdt/unfinished.h"
#include "bulkhead/effect/effect.h"
#include "bulkhead/resp/writer.h"
#include "bulkhead/store/memory.h"
#include "bulkhead/store/value.h"
#include "diff/unit.h"
#include "history/commands.h"
#include "object/key.h"
#include "object/walk.h"

enum {
	FILE_SHARE = 4, /* of the largest whole object */
	TEXT_COPIES = 5,
	SAMPLES = 8,
};

static uint64_t file_bytes(const struct replica *r)
{
	return unit_whole_bytes_max(r) / FILE_SHARE;
}

static struct slice key_of(const struct effect *e)
{
	return (struct slice){ e->key, e->key_len };
}

static struct slice name_of_value(const struct doubts *d)
{
	return (struct slice){ (const uint8_t *)d->key.data + 1, d->key.len - 1 };
}

/* ---- the text ---- */

static void select_db(struct doubts *d, unsigned db)
{
	resp_write_array_head(&d->text, 2);
	resp_write_bulk_str(&d->text, "SELECT");
	resp_write_bulk_int(&d->text, db);
	d->db = db;
}

/* Returns the text, for a command on that database. No command needs MULTI, which would hide its
 * error from `redis-cli --pipe`. */
static struct buf *text_for(struct doubts *d, unsigned db)
{
	if (d->text.len == 0 || d->db != db)
		select_db(d, db);
	return &d->text;
}

static void put_value(struct doubts *d, const struct effect *e, const struct entry *value)
{
	commands_of_value(key_of(e), value, text_for(d, e->db));
}

/* Appends the SADD before the commands of a large value, or the SREM after them. */
static void put_unfinished(struct doubts *d, unsigned db, struct slice key, bool begins)
{
	struct buf *text = text_for(d, 0), member = { 0 };
	buf_append(&member, key.ptr, key.len);
	buf_printf(&member, " in database %u", db);
	resp_write_array_head(text, 3);
	resp_write_bulk_str(text, begins ? "SADD" : "SREM");
	resp_write_bulk_str(text, UNFINISHED_KEY);
	resp_write_bulk(text, member.data, member.len);
	buf_free(&member);
	if (!begins)
		return;
	resp_write_array_head(text, 3);
	resp_write_bulk_str(text, "EXPIRE");
	resp_write_bulk_str(text, UNFINISHED_KEY);
	resp_write_bulk_str(text, UNFINISHED_SECONDS);
}

/* Its key has expired while it was read, or is saved in another way. */
static void abandon_steps(struct doubts *d)
{
	if (d->steps.count > 0) {
		const unsigned db = (uint8_t)d->key.data[0];
		steps_abandon(&d->steps, text_for(d, db));
		put_unfinished(d, db, name_of_value(d), false);
	}
	steps_free(&d->steps);
}

void doubt_put_text(const struct replica *r, struct comparison *c, struct buf *out)
{
	struct doubts *d = &c->doubts;
	if (d->is_complete)
		abandon_steps(d);
	if (d->text.len == 0 || (d->text.len < file_bytes(r) && !d->is_complete)) {
		wire_put_varint(out, 0);
		return;
	}
	select_db(d, 0); /* gossip may append definitions */
	wire_put_bytes(out, slice_of_buf(&d->text));
	buf_free(&d->text);
}

/* ---- the keys ---- */

static bool next_effect(struct wire *in, struct effect *ret)
{
	const size_t len = in->left > 0 ? effect_decode(in->at, in->left, ret) : 0;
	(void)wire_take(in, len);
	return len > 0;
}

/* A copy has one such effect for each key, with the stamp of its last write. */
static bool ends_value(const struct effect *e)
{
	return e->kind == EFFECT_IMAGE_SET || e->kind == EFFECT_TTL_SET;
}

static const struct entry *find(const struct replica *r, const struct effect *e)
{
	const struct key k = key_in_partition(e->partition, key_of(e));
	return keyspace_find(r->sh, e->db, &k);
}

/* A state sync leaves a stamp that is no write's. The copy may be newer than `theirs`. */
static bool is_successors(const struct comparison *c, uint64_t stamp)
{
	bool is_latest = true;
	for (uint64_t i = 0; i < c->theirs.count; i++) {
		const struct span *s = &c->theirs.span[i];
		is_latest &= span_term(s) != 0 || stamp > s->last;
	}
	return !vector_covers(&c->saved, stamp) && (is_latest || vector_covers(&c->theirs, stamp));
}

void doubt_note_theirs(const struct replica *r, struct comparison *c, struct slice effects)
{
	struct wire in = wire_of(effects);
	for (struct effect e; next_effect(&in, &e);) {
		if (e.db < BH_MEMBER_DBS && ends_value(&e) && find(r, &e) == NULL &&
		    !is_successors(c, e.stamp))
			put_value(&c->doubts, &e, NULL);
	}
}

/* A key's stamp is that of its latest write only on the node that made the writes. */
static bool is_in_doubt(const struct replica *r, const struct comparison *c, const struct entry *e)
{
	for (const struct span *s = c->saved.span; s < c->saved.span + c->saved.count; s++) {
		if (stamp_node(s->last) != r->config.node_id && span_term(s) == 0 &&
		    !vector_covers_span(&c->theirs, s))
			return true;
	}
	return !vector_covers(&c->theirs, e->stamp);
}

static bool continues_value(const struct doubts *d, const struct effect *e)
{
	return d->is_in_value && d->key.data[0] == (char)e->db &&
	       slice_equals(name_of_value(d), key_of(e));
}

static void begin_value(struct doubts *d, const struct effect *e)
{
	abandon_steps(d);
	buf_clear(&d->key);
	wire_put_u8(&d->key, e->db);
	buf_append(&d->key, e->key, e->key_len);
}

/* Returns false if no command expresses the effect. */
static bool put_part(const struct replica *r, struct doubts *d, const struct effect *e,
		     const struct entry *value)
{
	const struct object_type *type = r->types[entry_type(value)];
	struct steps *s = &d->steps;
	if (ends_value(e)) {
		const bool has_parts = s->temporary.len > 0, has_steps = s->count > 0;
		if (has_parts)
			steps_finish(s, entry_expire(value), text_for(d, e->db));
		if (has_steps)
			put_unfinished(d, e->db, key_of(e), false);
		return has_parts;
	}
	if (s->temporary.len == 0)
		steps_begin(s, key_of(e));
	struct effect part = *e;
	part.key = slice_of_buf(&s->temporary).ptr;
	part.key_len = (uint32_t)s->temporary.len;
	if (type->commands_of_copy != NULL)
		type->commands_of_copy(&part, value, &s->commands);
	else if (e->kind == EFFECT_GROUP_SET)
		commands_of_group(&part, true, false, &s->commands);
	else if (!commands_of_effect(&part, &s->commands))
		return false;
	if (s->commands.len < r->config.piece_bytes)
		return true;
	if (s->count == 0)
		put_unfinished(d, e->db, key_of(e), true);
	steps_put(s, text_for(d, e->db));
	return true;
}

enum refusal doubt_note_ours(const struct replica *r, struct comparison *c, struct slice effects)
{
	struct doubts *d = &c->doubts;
	struct wire in = wire_of(effects);
	for (struct effect e; next_effect(&in, &e);) {
		const struct entry *value = e.db < BH_MEMBER_DBS ? find(r, &e) : NULL;
		if (value == NULL || e.reason == REMOVE_EXPIRED || !is_in_doubt(r, c, value))
			continue;
		const bool is_first = !continues_value(d, &e);
		const uint64_t bytes =
			is_first || ends_value(&e) ? value_bytes(r->sh, value, SAMPLES) : 0;
		if (is_first) {
			begin_value(d, &e);
			d->needs_value = bytes <= file_bytes(r) || e.kind == EFFECT_IMAGE_SET;
		}
		d->is_in_value = !ends_value(&e);
		d->needs_value = d->needs_value || !put_part(r, d, &e, value);
		if (!d->needs_value || d->is_in_value)
			continue;
		abandon_steps(d);
		if (bytes > file_bytes(r) && rdb_payload_has_pieces(value)) {
			wire_put_u8(&d->dumped, e.db);
			wire_put_bytes(&d->dumped, key_of(&e));
		} else if (bytes <= file_bytes(r) ||
			   memory_allows_heap(r->sh, TEXT_COPIES * bytes)) {
			put_value(d, &e, value);
		} else {
			return REFUSAL_MEMORY;
		}
	}
	return REFUSAL_NONE;
}

/* A write meanwhile ends the withdrawal, and the next attempt saves the key again. */
void doubt_dump_piece(const struct replica *r, struct comparison *c)
{
	struct doubts *d = &c->doubts;
	struct wire in = wire_of(slice_of_buf(&d->dumped));
	struct effect e = { .partition = (uint16_t)c->partition, .db = (uint16_t)wire_u8(&in) };
	struct buf commands = { 0 };
	const struct slice key = wire_bytes(&in);
	e.key = key.ptr;
	e.key_len = (uint32_t)key.len;
	const struct entry *value = find(r, &e);
	if (d->cursor.written == 0)
		put_unfinished(d, e.db, key, true);
	const bool is_done =
		value == NULL || !rdb_payload_has_pieces(value) ||
		commands_of_value_piece(key, value, &d->cursor, r->config.piece_bytes, &commands);
	if (commands.len > 0)
		buf_append(text_for(d, e.db), commands.data, commands.len);
	buf_free(&commands);
	if (is_done) {
		put_unfinished(d, e.db, key, false);
		buf_consume(&d->dumped, d->dumped.len - in.left);
		d->cursor = (struct rdb_cursor){ 0 };
	}
}

/* ---- all keys ---- */

/* Each value is saved whole, since it could change between two pieces. */
static enum refusal save_bucket(const struct replica *r, struct doubts *d, const struct bucket *b)
{
	for (struct wire in = wire_of(slice_of_buf(b->names)); in.left > 0;) {
		const struct slice name = wire_bytes(&in);
		const struct key k = key_in_partition(b->partition, name);
		const struct entry *value = keyspace_find(r->sh, b->db, &k);
		const uint64_t bytes = value_bytes(r->sh, value, SAMPLES);
		if (bytes > STATE_BYTES_MAX / 2)
			return REFUSAL_TOO_LARGE;
		if (bytes > file_bytes(r) && !memory_allows_heap(r->sh, TEXT_COPIES * bytes))
			return REFUSAL_MEMORY;
		commands_of_value(name, value, text_for(d, b->db));
	}
	return REFUSAL_NONE;
}

enum refusal doubt_note_all(const struct replica *r, struct comparison *c)
{
	struct doubts *d = &c->doubts;
	struct buf names = { 0 };
	struct bucket b = { .names = &names };
	const size_t len_max = d->text.len + r->config.piece_bytes;
	enum refusal refusal = REFUSAL_NONE;
	while (!d->is_complete && refusal == REFUSAL_NONE && d->text.len < len_max) {
		d->is_complete =
			!walk_next(r, &d->walk, WALK_VISIBLE, &b) || b.partition != c->partition;
		if (!d->is_complete)
			refusal = save_bucket(r, d, &b);
	}
	buf_free(&names);
	return refusal;
}
