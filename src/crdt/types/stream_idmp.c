/* Idempotency records and their limits, from version 3 of the peer protocol on (ADR 88).
 *
 * The records are an observed-remove map, and the limits a multi-value register; the later dot wins
 * in both. The register's versions are a string under STREAM_LIMITS, encoded as in a state.
 * Each node applies the limits itself, so expiry and eviction are no operations. For the same
 * reason records are not part of the audit's digest. What has no dot stays on its node until
 * version 3 begins.
 *
 *   limits   dot u64 | duration varint | size varint
 *   record   dot u64 | id | producer | idempotent id
 *   versions limits …, by ascending dot
 *   state    versions, as a byte string | record …
 */
#include "bulkhead/effect/effect.h"
#include "bulkhead/store/stream_idmp.h"
#include "object/key.h"
#include "object/nameset.h"
#include "object/op.h"
#include "object/scratch.h"
#include "types/stream-local.h"

static void put_limits(struct buf *out, const struct stream_idmp_facts *f)
{
	wire_put_u64(out, f->dot);
	wire_put_varint(out, f->duration_s);
	wire_put_varint(out, f->max_size);
}

/* `seen` is NULL for this node's own bytes. */
static bool read_limits(struct wire *in, const struct vector *seen, struct stream_idmp_facts *ret)
{
	ret->dot = wire_u64(in);
	ret->duration_s = wire_varint(in);
	ret->max_size = wire_varint(in);
	return wire_require(in, stream_idmp_facts_are_valid(ret) && ret->dot != 0 &&
					(seen == NULL || vector_covers(seen, ret->dot)));
}

static void put_record(struct buf *out, const struct stream_idmp_record *r)
{
	wire_put_u64(out, r->dot);
	wire_put_stream_id(out, r->id);
	wire_put_bytes(out, (struct slice){ r->producer.bytes, r->producer.len });
	wire_put_bytes(out, (struct slice){ r->iid.bytes, r->iid.len });
}

static bool read_name(struct wire *in, struct stream_name *ret)
{
	const struct slice name = wire_bytes(in);
	*ret = stream_name_of(name);
	return wire_require(in, name.len > 0 && name.len <= EFFECT_BYTES_MAX);
}

static bool read_record(struct wire *in, const struct vector *seen, struct stream_idmp_record *ret)
{
	ret->dot = wire_u64(in);
	ret->id = wire_stream_id(in);
	return read_name(in, &ret->producer) && read_name(in, &ret->iid) &&
	       wire_require(in, ret->dot != 0 && vector_covers(seen, ret->dot));
}

/* ---- the versions of the limits ---- */

static struct key versions_key(const struct replicated_stream *s)
{
	return object_derive_key(s->o, STREAM_LIMITS, replica_buffer(s->o->r));
}

static struct slice load_versions(const struct replicated_stream *s)
{
	const struct key k = versions_key(s);
	const struct entry *e = keyspace_find(s->o->sh, s->derived_db, &k);
	struct buf *copy = replica_buffer(s->o->r);
	char digits[24];
	uint64_t len;
	if (e != NULL) {
		const uint8_t *bytes = entry_string(e, digits, &len);
		buf_append(copy, bytes, len);
	}
	return slice_of_buf(copy);
}

static void store_versions(struct replicated_stream *s, const struct buf *versions)
{
	struct shard *sh = s->o->sh;
	const struct key k = versions_key(s);
	if (versions->len == 0)
		object_drop(s->o, s->derived_db, &k);
	else
		(void)mut_string_set(sh, s->derived_db, &k, keyspace_find(sh, s->derived_db, &k),
				     versions->data, versions->len, TTL_NONE);
}

void stream_idmp_drop_limits(struct replicated_stream *s)
{
	store_versions(s, &(struct buf){ 0 });
}

/* ---- recording: a local write gets its dot ---- */

void stream_idmp_send_limits(struct replicated_stream *s)
{
	struct stream_idmp_facts facts = s->data.stream->idmp->facts;
	facts.dot = s->o->sh->tx.fixed_stamp;
	mut_idmp_set(&s->data, &facts, false);
	struct buf *versions = replica_buffer(s->o->r);
	put_limits(versions, &facts);
	store_versions(s, versions);
	const struct stream_head head = stream_heads_next(s);
	stream_heads_replace(s, &head, NULL, false);
	stream_heads_store(s);
	struct buf *op = object_op_begin(s->o);
	wire_put_u8(op, OP_IDMP_LIMITS);
	wire_put_stream_head(op, &head);
	put_limits(op, &facts);
	object_op_end(s->o);
}

static void send_record(struct replicated_stream *s, struct stream_idmp_record r)
{
	r.dot = s->o->sh->tx.fixed_stamp;
	mut_idmp_put(&s->data, &r);
	struct buf *op = object_op_begin(s->o);
	wire_put_u8(op, OP_IDMP_PUT);
	put_record(op, &r);
	object_op_end(s->o);
}

void stream_idmp_send_put(struct replicated_stream *s, const struct effect *e)
{
	send_record(s,
		    (struct stream_idmp_record){ .producer = { e->member, (uint32_t)e->member_len },
						 .iid = { e->value, (uint32_t)e->value_len },
						 .id = e->id });
}

/* New limits remove the records that peers have from this node, so all of them follow. */
void stream_idmp_share(struct replicated_stream *s)
{
	const struct stream *value = s->data.stream;
	if (value == NULL || value->idmp == NULL)
		return;
	const struct stream_idmp_facts *own = &value->idmp->facts;
	const struct stream_idmp_facts defaults = stream_idmp_facts_of(s->o->sh, NULL);
	const bool sends_limits = own->dot == 0 && (own->duration_s != defaults.duration_s ||
						    own->max_size != defaults.max_size);
	if (sends_limits)
		stream_idmp_send_limits(s);
	for (uint64_t i = 0; i < stream_idmp_count(value); i++) {
		const struct stream_idmp_record r = stream_idmp_at(value, IDMP_BY_NAME, i);
		if (sends_limits || r.dot == 0)
			send_record(s, r);
	}
}

/* ---- merging ---- */

static void take_limits(struct replicated_stream *s, const struct stream_idmp_facts *limits,
			bool clears)
{
	struct stream_idmp_facts facts = stream_idmp_facts_of(s->o->sh, s->data.stream);
	facts.dot = limits->dot;
	facts.duration_s = limits->duration_s;
	facts.max_size = limits->max_size;
	mut_idmp_set(&s->data, &facts, clears);
}

static void take_record(struct replicated_stream *s, const struct stream_idmp_record *r)
{
	struct stream_idmp_record old;
	if (stream_idmp_find(s->data.stream, r, &old) && old.dot > r->dot)
		return;
	mut_idmp_add(&s->data, r);
	mut_idmp_expire(&s->data);
}

static bool is_seen(const struct vector *seen, uint64_t dot)
{
	return dot != 0 && vector_covers(seen, dot);
}

/* Removes the records that the other side has seen and does not list. `listed` may be NULL. */
static void remove_seen(struct replicated_stream *s, const struct vector *seen,
			const struct nameset *listed)
{
	const struct stream *value = s->data.stream;
	struct buf *encoded = replica_buffer(s->o->r);
	uint64_t count = stream_idmp_count(value), covered = 0;
	while (listed == NULL && covered < count &&
	       is_seen(seen, stream_idmp_at(value, IDMP_BY_NAME, covered).dot))
		covered++;
	if (count > 0 && covered == count) { /* at once, however many they are */
		take_limits(s, &value->idmp->facts, true);
		return;
	}
	while (count-- > 0) {
		const struct stream_idmp_record r = stream_idmp_at(value, IDMP_BY_NAME, count);
		buf_clear(encoded);
		put_record(encoded, &r);
		if (is_seen(seen, r.dot) &&
		    (listed == NULL || !nameset_has(listed, slice_of_buf(encoded))))
			(void)mut_idmp_remove(&s->data, &r);
	}
}

/* Reads the next version, or leaves one that sorts last. */
static void next_version(struct wire *in, const struct vector *seen, struct stream_idmp_facts *ret)
{
	const uint64_t previous = ret->dot;
	if (in->left == 0 || !read_limits(in, seen, ret) || !wire_require(in, ret->dot > previous))
		ret->dot = UINT64_MAX;
}

/* Keeps the versions that both sides have, or that the other has not seen, and shows the latest. */
static bool merge_limits(struct replicated_stream *s, struct slice versions,
			 const struct sides *sides)
{
	const struct slice before = load_versions(s);
	struct wire our_bytes = wire_of(before), their_bytes = wire_of(versions);
	struct stream_idmp_facts ours = { 0 }, theirs = { 0 };
	struct stream_idmp_facts latest = stream_idmp_facts_of(s->o->sh, NULL);
	struct buf *merged = replica_buffer(s->o->r);
	next_version(&our_bytes, NULL, &ours);
	next_version(&their_bytes, sides->theirs, &theirs);
	while (ours.dot != UINT64_MAX || theirs.dot != UINT64_MAX) {
		const bool is_ours = ours.dot <= theirs.dot, is_theirs = theirs.dot <= ours.dot;
		const struct stream_idmp_facts *version = is_ours ? &ours : &theirs;
		if ((is_ours && is_theirs) ||
		    !vector_covers(is_ours ? sides->theirs : sides->ours, version->dot)) {
			put_limits(merged, version);
			latest = *version;
		}
		if (is_ours)
			next_version(&our_bytes, NULL, &ours);
		if (is_theirs)
			next_version(&their_bytes, sides->theirs, &theirs);
	}
	if (their_bytes.is_bad)
		return false;
	if (!slice_equals(before, slice_of_buf(merged))) {
		store_versions(s, merged);
		take_limits(s, &latest, false);
	}
	return true;
}

static bool apply_limits(struct replicated_stream *s, struct op *op)
{
	struct stream_idmp_facts limits, version = { 0 };
	const struct stream_head head = wire_stream_head(&op->payload, op->dot);
	if (!read_limits(&op->payload, op->seen, &limits))
		return false;
	stream_heads_replace(s, &head, op->seen, false);
	stream_heads_store(s);
	(void)stream_heads_show(s);
	remove_seen(s, op->seen, NULL);
	struct buf *versions = replica_buffer(s->o->r), *later = replica_buffer(s->o->r);
	for (struct wire in = wire_of(load_versions(s)); in.left > 0;) {
		if (read_limits(&in, NULL, &version) && !vector_covers(op->seen, version.dot))
			put_limits(version.dot < limits.dot ? versions : later, &version);
	}
	put_limits(versions, &limits);
	if (later->len > 0)
		buf_append(versions, later->data, later->len);
	else
		take_limits(s, &limits, false);
	store_versions(s, versions);
	return true;
}

bool stream_idmp_apply(struct replicated_stream *s, enum stream_op kind, struct op *op)
{
	struct stream_idmp_record r;
	if (kind == OP_IDMP_LIMITS)
		return apply_limits(s, op);
	if (!read_record(&op->payload, op->seen, &r))
		return false;
	if (s->data.stream != NULL)
		take_record(s, &r);
	return true;
}

/* ---- states ---- */

/* Expired records are left out, because nodes remove them at different times. */
void stream_idmp_dump(const struct replicated_stream *s, struct buf *out)
{
	const struct stream *value = s->data.stream;
	if (value == NULL || value->idmp == NULL)
		return;
	const size_t start = out->len;
	const struct slice versions = load_versions(s);
	wire_put_bytes(out, versions);
	const size_t limits_end = out->len;
	for (uint64_t i = 0; i < stream_idmp_count(value); i++) {
		const struct stream_idmp_record r = stream_idmp_at(value, IDMP_BY_NAME, i);
		if (r.dot != 0 && !stream_idmp_has_expired(s->o->sh, value, r.id))
			put_record(out, &r);
	}
	if (out->len == limits_end && versions.len == 0)
		out->len = start;
}

bool stream_idmp_merge(struct replicated_stream *s, struct slice state, const struct sides *sides)
{
	struct stream_idmp_record r;
	struct wire in = wire_of(state);
	if (s->data.stream == NULL || (state.len == 0 && s->data.stream->idmp == NULL))
		return true;
	const struct slice versions = state.len > 0 ? wire_bytes(&in) : (struct slice){ 0 };
	if (in.is_bad || !merge_limits(s, versions, sides))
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
	while (in.left > 0 && read_record(&in, sides->theirs, &r)) {
		if (!vector_covers(sides->ours, r.dot))
			take_record(s, &r);
	}
	return true;
}
