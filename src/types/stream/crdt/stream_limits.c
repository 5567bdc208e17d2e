/* The limits of a stream's idempotency records: two multi-value registers (ADR 88).
 *
 * XCFGSET writes STREAM_LIMITS. Each new record writes STREAM_LIMITS_USED, with the limits that its
 * node applied. The stream shows the latest version of the first, or else of the second, so XADD
 * never undoes a concurrent XCFGSET. Without a version it has no idempotency state.
 *
 * Invariant: every record with a dot causally precedes some version, or has its dot.
 *
 * A register is a string, encoded as in a state:
 *
 *   limits   dot u64 | duration varint | size varint
 *   register limits …, by ascending dot
 */
#include "types/stream/crdt/stream-local.h"
#include "types/stream/store/stream_idmp.h"

void stream_limits_put(struct buf *out, const struct stream_idmp_facts *f)
{
	wire_put_u64(out, f->dot);
	wire_put_varint(out, f->duration_s);
	wire_put_varint(out, f->max_size);
}

bool stream_limits_read(struct wire *in, const struct vector *seen, struct stream_idmp_facts *ret)
{
	ret->dot = wire_u64(in);
	ret->duration_s = wire_varint(in);
	ret->max_size = wire_varint(in);
	return wire_require(in, stream_idmp_facts_are_valid(ret) && ret->dot != 0 &&
					ret->dot != STREAM_IDMP_GONE &&
					(seen == NULL || vector_covers(seen, ret->dot)));
}

struct slice stream_limits_load(const struct replicated_stream *s, enum stream_part part)
{
	const struct key k = stream_part_key(s, part);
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

static void store(struct replicated_stream *s, enum stream_part part, const struct buf *versions)
{
	struct shard *sh = s->o->sh;
	const struct key k = stream_part_key(s, part);
	if (versions->len == 0)
		object_drop(s->o, s->derived_db, &k);
	else
		(void)mut_string_set(sh, s->derived_db, &k, keyspace_find(sh, s->derived_db, &k),
				     versions->data, versions->len, TTL_NONE);
}

void stream_limits_write(struct replicated_stream *s, enum stream_part part,
			 const struct stream_idmp_facts *limits, const struct vector *seen)
{
	struct buf *versions = replica_buffer(s->o->r), *later = replica_buffer(s->o->r);
	struct wire in = wire_of(seen != NULL ? stream_limits_load(s, part) : (struct slice){ 0 });
	struct stream_idmp_facts version;
	while (in.left > 0 && stream_limits_read(&in, NULL, &version)) {
		if (!vector_covers(seen, version.dot))
			stream_limits_put(version.dot < limits->dot ? versions : later, &version);
	}
	stream_limits_put(versions, limits);
	buf_append(versions, later->data, later->len);
	store(s, part, versions);
}

/* Reads the next version, or leaves one that sorts last. */
static void next_version(struct wire *in, const struct vector *seen, struct stream_idmp_facts *ret)
{
	const uint64_t previous = ret->dot;
	if (in->left == 0 || !stream_limits_read(in, seen, ret) ||
	    !wire_require(in, ret->dot > previous))
		ret->dot = UINT64_MAX;
}

/* Keeps the versions that both sides have, or that the other has not seen. */
bool stream_limits_merge(struct replicated_stream *s, enum stream_part part, struct slice versions,
			 const struct sides *sides)
{
	const struct slice before = stream_limits_load(s, part);
	struct wire our_bytes = wire_of(before), their_bytes = wire_of(versions);
	struct stream_idmp_facts ours = { 0 }, theirs = { 0 };
	struct buf *merged = replica_buffer(s->o->r);
	next_version(&our_bytes, NULL, &ours);
	next_version(&their_bytes, sides->theirs, &theirs);
	while (ours.dot != UINT64_MAX || theirs.dot != UINT64_MAX) {
		const bool is_ours = ours.dot <= theirs.dot, is_theirs = theirs.dot <= ours.dot;
		const struct stream_idmp_facts *version = is_ours ? &ours : &theirs;
		if ((is_ours && is_theirs) ||
		    !vector_covers(is_ours ? sides->theirs : sides->ours, version->dot))
			stream_limits_put(merged, version);
		if (is_ours)
			next_version(&our_bytes, NULL, &ours);
		if (is_theirs)
			next_version(&their_bytes, sides->theirs, &theirs);
	}
	if (their_bytes.is_bad)
		return false;
	if (!slice_equals(before, slice_of_buf(merged)))
		store(s, part, merged);
	return true;
}

bool stream_limits_are_unshared(const struct replicated_stream *s)
{
	const struct stream_idmp_facts own = stream_idmp_facts_of(s->o->sh, s->data.stream);
	const struct stream_idmp_facts defaults = stream_idmp_facts_of(s->o->sh, NULL);
	return replicated_has_local_groups(s->o->sh) && own.dot == 0 &&
	       (own.duration_s != defaults.duration_s || own.max_size != defaults.max_size);
}

static bool find_latest(const struct replicated_stream *s, enum stream_part part,
			struct stream_idmp_facts *ret)
{
	bool is_found = false;
	for (struct wire in = wire_of(stream_limits_load(s, part)); in.left > 0;)
		is_found = stream_limits_read(&in, NULL, ret);
	return is_found;
}

void stream_limits_show(struct replicated_stream *s)
{
	const struct stream_idmp_facts old = stream_idmp_facts_of(s->o->sh, s->data.stream);
	struct stream_idmp_facts new = old;
	if (find_latest(s, STREAM_LIMITS, &new) ||
	    (!stream_limits_are_unshared(s) && find_latest(s, STREAM_LIMITS_USED, &new))) {
		if (old.dot == 0 || new.duration_s != old.duration_s ||
		    new.max_size != old.max_size)
			mut_idmp_set(&s->data, &new, false);
	} else if (old.dot != 0 && stream_idmp_count(s->data.stream) == 0) {
		mut_idmp_drop(&s->data);
	}
}
