/* Idempotency records, from version 3 of the peer protocol on: an observed-remove map (ADR 88).
 *
 * Only the node of a client's write evicts records or frees expired ones, and it tells its peers.
 * A node that applied the limits to what it receives would keep records by their order of arrival.
 * What has no dot stays on its node until version 3 begins.
 *
 * Invariant: of concurrent records with the same names, the one with the highest dot is in the
 * value. The others are kept, because a node may remove the winner without having seen them. They
 * are in the hash STREAM_IDMP_LOSERS, under the digests of the names.
 *
 *   names    producer | idempotent id
 *   record   dot u64 | id | names
 *   losers   struct version …, by ascending dot
 *   state    the two registers of stream_limits.c, as byte strings | record …
 */
#include "bulkhead/base/hash.h"
#include "bulkhead/effect/effect.h"
#include "types/hash/store/mutate_hash.h"
#include "types/stream/crdt/stream-local.h"
#include "types/stream/store/stream_idmp.h"

static void put_names(struct buf *out, const struct stream_idmp_record *r)
{
	wire_put_bytes(out, (struct slice){ r->producer.bytes, r->producer.len });
	wire_put_bytes(out, (struct slice){ r->iid.bytes, r->iid.len });
}

static void put_record(struct buf *out, const struct stream_idmp_record *r)
{
	wire_put_u64(out, r->dot);
	wire_put_stream_id(out, r->id);
	put_names(out, r);
}

static bool read_name(struct wire *in, struct stream_name *ret)
{
	const struct slice name = wire_bytes(in);
	*ret = stream_name_of(name);
	return wire_require(in, name.len > 0 && name.len <= EFFECT_BYTES_MAX);
}

static bool read_names(struct wire *in, struct stream_idmp_record *ret)
{
	return read_name(in, &ret->producer) && read_name(in, &ret->iid);
}

static bool read_record(struct wire *in, const struct vector *seen, struct stream_idmp_record *ret)
{
	ret->dot = wire_u64(in);
	ret->id = wire_stream_id(in);
	return read_names(in, ret) &&
	       wire_require(in, ret->dot != 0 && vector_covers(seen, ret->dot));
}

/* ---- the records with the same names ---- */

struct version {
	uint64_t dot;
	struct stream_id id;
};

/* In scratch buffers. */
struct versions {
	struct stream_idmp_record names;
	struct version *at; /* by ascending dot, with room for one more */
	size_t count;
};

static void losers_field(const struct stream_idmp_record *r, uint8_t ret[2 * HASH_SHA1_SIZE])
{
	hash_sha1(r->producer.bytes, r->producer.len, ret);
	hash_sha1(r->iid.bytes, r->iid.len, ret + HASH_SHA1_SIZE);
}

static void store_losers(struct replicated_stream *s, const struct stream_idmp_record *names,
			 const struct version *losers, size_t count)
{
	const struct key k = stream_part_key(s, STREAM_IDMP_LOSERS);
	uint8_t field[2 * HASH_SHA1_SIZE];
	if (count == 0 && keyspace_find(s->o->sh, s->derived_db, &k) == NULL)
		return;
	losers_field(names, field);
	stream_field_store(s, &k, (struct slice){ field, sizeof(field) },
			   (struct slice){ (const uint8_t *)losers, count * sizeof(*losers) });
}

static struct versions load_versions(const struct replicated_stream *s,
				     const struct stream_idmp_record *names)
{
	const struct key k = stream_part_key(s, STREAM_IDMP_LOSERS);
	const struct entry *hash = keyspace_find(s->o->sh, s->derived_db, &k);
	struct buf *all = replica_buffer(s->o->r);
	struct stream_idmp_record winner;
	if (hash != NULL) {
		uint8_t field[2 * HASH_SHA1_SIZE];
		struct hash_item losers;
		losers_field(names, field);
		if (hash_find(hash, HASH_EVERY, field, sizeof(field), &losers))
			buf_append(all, losers.value, losers.value_len);
	}
	if (stream_idmp_find(s->data.stream, names, &winner) && winner.dot != 0)
		buf_append(all, &(struct version){ winner.dot, winner.id }, sizeof(struct version));
	buf_reserve(all, sizeof(struct version));
	return (struct versions){ *names, (struct version *)(void *)all->data,
				  all->len / sizeof(struct version) };
}

static struct stream_idmp_record record_at(const struct versions *v, size_t i)
{
	return (struct stream_idmp_record){ v->names.producer, v->names.iid, v->at[i].id,
					    v->at[i].dot };
}

static void store_versions(struct replicated_stream *s, const struct versions *v)
{
	store_losers(s, &v->names, v->at, v->count > 0 ? v->count - 1 : 0);
	if (v->count == 0) {
		(void)mut_idmp_remove(&s->data, &v->names);
		return;
	}
	const struct stream_idmp_record winner = record_at(v, v->count - 1);
	mut_idmp_put(&s->data, &winner);
}

/* ---- recording: a local write gets its dot ---- */

/* Writes the stream's limits to a register, and begins the operation that does so on the peers. */
static struct buf *begin_write(struct replicated_stream *s, enum stream_op kind,
			       enum stream_part part)
{
	struct stream_idmp_facts limits = s->data.stream->idmp->facts;
	limits.dot = s->o->sh->tx.fixed_stamp;
	stream_limits_write(s, part, &limits, NULL);
	stream_limits_show(s);
	const struct stream_head head = stream_heads_next(s);
	struct buf *op = stream_op_begin(s, kind, &head);
	stream_limits_put(op, &limits);
	return op;
}

static void send_limits(struct replicated_stream *s)
{
	stream_part_drop(s, STREAM_IDMP_LOSERS);
	(void)begin_write(s, OP_IDMP_LIMITS, STREAM_LIMITS);
	object_op_end(s->o);
}

static void send_record(struct replicated_stream *s, struct stream_idmp_record r)
{
	const unsigned buffers = replica_mark(s->o->r);
	r.dot = s->o->sh->tx.fixed_stamp;
	mut_idmp_put(&s->data, &r);
	store_losers(s, &r, NULL, 0);
	put_record(begin_write(s, OP_IDMP_PUT, STREAM_LIMITS_USED), &r);
	object_op_end(s->o);
	replica_release(s->o->r, buffers);
}

void stream_idmp_send(struct replicated_stream *s, const struct effect *e)
{
	const struct stream_idmp_record r = { .producer = { e->member, (uint32_t)e->member_len },
					      .iid = { e->value, (uint32_t)e->value_len },
					      .id = e->id };
	if (!replicated_uses_version_3(s->o->sh))
		return;

	if (e->kind == EFFECT_IDMP_PUT) {
		send_record(s, r);
	} else if (e->kind == EFFECT_IDMP_REMOVE) {
		store_losers(s, &r, NULL, 0);
		put_names(stream_op_begin(s, OP_IDMP_REMOVE, NULL), &r);
		object_op_end(s->o);
	} else if (e->count != 0) { /* else only its counters have changed */
		send_limits(s);
	}
}

/* New limits remove the records that peers have from this node, so all of them follow. */
void stream_idmp_share(struct replicated_stream *s)
{
	const struct stream *value = s->data.stream;
	if (value == NULL || value->idmp == NULL)
		return;
	const bool sends_limits = stream_limits_are_unshared(s);
	if (sends_limits)
		send_limits(s);
	for (uint64_t i = 0; i < stream_idmp_count(value); i++) {
		const struct stream_idmp_record r = stream_idmp_at(value, IDMP_BY_NAME, i);
		if (sends_limits || r.dot == 0)
			send_record(s, r);
	}
	if (value->idmp->facts.dot == 0) /* the defaults and no record: nothing to share */
		mut_idmp_drop(&s->data);
}

/* ---- merging ---- */

/* Leaves the versions that the other side has not seen, or that it lists. `listed` may be NULL. */
static void filter_versions(struct replicated_stream *s, struct versions *v,
			    const struct vector *seen, const struct nameset *listed)
{
	struct buf *encoded = replica_buffer(s->o->r);
	size_t kept = 0;
	for (size_t i = 0; i < v->count; i++) {
		const struct stream_idmp_record r = record_at(v, i);
		buf_clear(encoded);
		if (listed != NULL)
			put_record(encoded, &r);
		if (!vector_covers(seen, r.dot) ||
		    (listed != NULL && nameset_has(listed, slice_of_buf(encoded))))
			v->at[kept++] = v->at[i];
	}
	v->count = kept;
}

/* Adds a record in place of those with its names that `seen` covers. `seen` may be NULL. */
static void take_record(struct replicated_stream *s, const struct stream_idmp_record *r,
			const struct vector *seen)
{
	const unsigned buffers = replica_mark(s->o->r);
	struct stream_idmp_facts facts = stream_idmp_facts_of(s->o->sh, s->data.stream);
	struct versions v = load_versions(s, r);
	if (seen != NULL)
		filter_versions(s, &v, seen, NULL);
	size_t i = v.count++;
	for (; i > 0 && v.at[i - 1].dot > r->dot; i--)
		v.at[i] = v.at[i - 1];
	v.at[i] = (struct version){ r->dot, r->id };
	facts.added++;
	mut_idmp_set(&s->data, &facts, false);
	store_versions(s, &v);
	replica_release(s->o->r, buffers);
}

static void remove_versions(struct replicated_stream *s, const struct stream_idmp_record *names,
			    const struct vector *seen, const struct nameset *listed)
{
	const unsigned buffers = replica_mark(s->o->r);
	struct versions v = load_versions(s, names);
	const size_t before = v.count;
	filter_versions(s, &v, seen, listed);
	if (v.count < before)
		store_versions(s, &v);
	replica_release(s->o->r, buffers);
}

static bool has_seen_all(const struct replicated_stream *s, const struct vector *seen)
{
	const struct key k = stream_part_key(s, STREAM_IDMP_LOSERS);
	for (uint64_t i = 0; i < stream_idmp_count(s->data.stream); i++) {
		const uint64_t dot = stream_idmp_at(s->data.stream, IDMP_BY_NAME, i).dot;
		if (dot == 0 || !vector_covers(seen, dot))
			return false;
	}
	return keyspace_find(s->o->sh, s->derived_db, &k) == NULL;
}

/* Removes the records that the other side has seen and does not list. `listed` may be NULL. */
static void remove_seen(struct replicated_stream *s, const struct vector *seen,
			const struct nameset *listed)
{
	const struct stream *value = s->data.stream;
	uint64_t count = stream_idmp_count(value);
	if (count > 0 && listed == NULL && has_seen_all(s, seen)) {
		const struct stream_idmp_facts facts = value->idmp->facts;
		mut_idmp_set(&s->data, &facts, true); /* at once, however many they are */
		return;
	}
	while (count-- > 0) {
		const struct stream_idmp_record r = stream_idmp_at(value, IDMP_BY_NAME, count);
		remove_versions(s, &r, seen, listed);
	}
}

/* The counterpart of begin_write(). */
static bool apply_write(struct replicated_stream *s, enum stream_part part, struct op *op)
{
	struct stream_idmp_facts limits;
	const struct stream_head head = wire_stream_head(&op->payload, op->dot);
	if (!stream_limits_read(&op->payload, op->seen, &limits))
		return false;
	stream_heads_replace(s, &head, op->seen, false);
	(void)stream_heads_show(s);
	stream_limits_write(s, part, &limits, op->seen);
	stream_limits_show(s);
	return true;
}

bool stream_idmp_apply(struct replicated_stream *s, enum stream_op kind, struct op *op)
{
	struct stream_idmp_record r = { 0 };
	if (kind == OP_IDMP_LIMITS) {
		if (!apply_write(s, STREAM_LIMITS, op))
			return false;
		remove_seen(s, op->seen, NULL);
	} else if (kind == OP_IDMP_PUT) {
		if (!apply_write(s, STREAM_LIMITS_USED, op) ||
		    !read_record(&op->payload, op->seen, &r))
			return false;
		take_record(s, &r, op->seen);
	} else {
		if (!read_names(&op->payload, &r))
			return false;
		remove_versions(s, &r, op->seen, NULL);
	}
	return true;
}

/* ---- states ---- */

void stream_idmp_dump(const struct replicated_stream *s, struct buf *out)
{
	const struct stream *value = s->data.stream;
	if (value == NULL || value->idmp == NULL)
		return;
	const struct slice set = stream_limits_load(s, STREAM_LIMITS);
	const struct slice used = stream_limits_load(s, STREAM_LIMITS_USED);
	const size_t start = out->len;
	wire_put_bytes(out, set);
	wire_put_bytes(out, used);
	const size_t limits_end = out->len;
	const unsigned buffers = replica_mark(s->o->r);
	for (uint64_t i = 0; i < stream_idmp_count(value); i++) {
		const struct stream_idmp_record names = stream_idmp_at(value, IDMP_BY_NAME, i);
		const struct versions v = load_versions(s, &names);
		for (size_t j = 0; j < v.count; j++) {
			const struct stream_idmp_record r = record_at(&v, j);
			put_record(out, &r);
		}
		replica_release(s->o->r, buffers);
	}
	if (out->len == limits_end && set.len == 0 && used.len == 0)
		out->len = start;
}

bool stream_idmp_merge(struct replicated_stream *s, struct slice state, const struct sides *sides)
{
	struct stream_idmp_record r;
	struct wire in = wire_of(state);
	if (s->data.stream == NULL || (state.len == 0 && s->data.stream->idmp == NULL))
		return true;
	const struct slice set = state.len > 0 ? wire_bytes(&in) : (struct slice){ 0 };
	const struct slice used = state.len > 0 ? wire_bytes(&in) : (struct slice){ 0 };
	if (in.is_bad || !stream_limits_merge(s, STREAM_LIMITS, set, sides) ||
	    !stream_limits_merge(s, STREAM_LIMITS_USED, used, sides))
		return false;
	struct nameset listed = nameset_make(s->o->r);
	for (struct wire all = in; all.left > 0;) {
		const uint8_t *begin = all.at;
		if (!read_record(&all, sides->theirs, &r))
			return false;
		nameset_add(&listed, (struct slice){ begin, (uint64_t)(all.at - begin) });
	}
	nameset_index(&listed);
	remove_seen(s, sides->theirs, in.left > 0 ? &listed : NULL);
	stream_limits_show(s);
	while (in.left > 0 && read_record(&in, sides->theirs, &r)) {
		if (!vector_covers(sides->ours, r.dot))
			take_record(s, &r, NULL);
	}
	return true;
}
