/* A reference names what the receiver already has, instead of containing it.
 *
 * A renewal names a filter. Origin and receiver give it the operation's dot, as the conversion of
 * standalone data does.
 *
 * A range names the members that a sorted set loses. Those with an explicit cell precede it as
 * ordinary operations, because their counters have to be reset.
 *
 * The receiver's value equals the origin's unless it has writes that the origin had not seen. It
 * then refuses the delta, and gets its result by a state sync. So it does with any other reference:
 * a primary of release 0.4.0 sends those for RENAME, MOVE and COPY.
 *
 * Invariant: a reference is applied only if the key has exactly the writes that it had on the
 * origin.
 */
#include "merge/merge.h"

#include "bulkhead/store/memory.h"
#include "bulkhead/store/notify.h"
#include "object/recent.h"
#include "crdt-local.h"
#include "types/hash/store/hash.h"
#include "types/zset/store/mutate_zset.h"
#include "types/zset/store/range.h"

static bool has_name(const struct key *k, struct slice name)
{
	return slice_equals((struct slice){ k->ptr, k->len }, name);
}

/* ---- the origin ---- */

struct range_recording {
	struct effect_sink sink;
	struct object *o;
	bool lists_all;
	uint64_t unlisted;
};

static void record_member(struct effect_sink *sink, const struct effect *e)
{
	struct range_recording *rec = (struct range_recording *)(void *)sink;
	const struct entry *meta = object_meta(rec->o);
	const unsigned mark = replica_mark(rec->o->r);
	struct hash_item cell;
	if (rec->lists_all ||
	    (meta != NULL && hash_find(meta, HASH_EVERY, e->member, e->member_len, &cell)))
		object_types[TYPE_ZSET]->record(rec->o, e);
	else
		rec->unlisted++;
	replica_release(rec->o->r, mark);
}

/* A peer that cannot take a reference needs a state sync, so operations are better as long as they
 * fit. */
static bool should_list_members(const struct replica *r, uint64_t bytes)
{
	enum { COPIES = 4 }; /* a receiver's: the delta, its undo, and the WAL frame twice */
	return bytes <= DELTA_BYTES_MAX && memory_allows_heap(r->sh, COPIES * bytes);
}

static void put_end(struct buf *out, const struct zset_element *end)
{
	uint64_t score;
	memcpy(&score, &end->score, sizeof(score));
	wire_put_u64(out, score);
	wire_put_bytes(out, (struct slice){ end->bytes, end->len });
}

void reference_record_range(struct object *o, const struct effect *range)
{
	const uint64_t bytes = range_expanded_bytes(o->sh, range);
	struct range_recording rec = {
		.sink = { record_member },
		.o = o,
		.lists_all = should_list_members(o->r, bytes),
	};
	range_expand(o->sh, range, &rec.sink);
	if (rec.unlisted == 0)
		return;
	const struct zset_ends ends = zset_range_ends(range);
	struct buf *out = op_begin(o, OP_REFERENCE, 0);
	wire_put_u8(out, OP_REFERENCE_RANGE);
	wire_put_varint(out, rec.unlisted);
	put_end(out, &ends.first);
	put_end(out, &ends.last);
	object_op_end(o);
}

/* ---- a receiver ---- */

static bool has_concurrent_writes(struct replica *r, unsigned db, const struct key *k,
				  const struct op *op)
{
	size_t count;
	const struct written_key *keys = recent_keys(r, k->partition, op->ours, op->seen, &count);
	for (size_t i = 0; keys != NULL && i < count; i++) {
		if (keys[i].db == RECENT_FLUSH || (keys[i].db == db && has_name(k, keys[i].name)))
			return true;
	}
	return keys == NULL;
}

static struct zset_element take_end(struct wire *in)
{
	const uint64_t score = wire_u64(in);
	const struct slice member = wire_bytes(in);
	struct zset_element end = { member.ptr, member.len, 0 };
	memcpy(&end.score, &score, sizeof(score));
	return end;
}

static enum refusal apply_range(struct replica *r, unsigned db, const struct key *k, struct op *op)
{
	struct wire *in = &op->payload;
	struct zset_ends ends;
	uint64_t rank;
	const uint64_t count = wire_varint(in);
	ends.first = take_end(in);
	ends.last = take_end(in);
	if (in->is_bad || in->left > 0)
		return REFUSAL_MALFORMED;
	struct entry *e = keyspace_find(r->sh, db, k);
	if (e == NULL || entry_type(e) != TYPE_ZSET ||
	    (!op->saw_everything && has_concurrent_writes(r, db, k, op)) ||
	    zset_range_find(e, &ends, &rank) != count)
		return REFUSAL_DIVERGED;
	notify(r->sh, db, k, NOTIFY_ZSET, "zrem");
	(void)mut_zset_remove_range(r->sh, db, k, e, rank, count);
	return REFUSAL_NONE;
}

enum refusal reference_apply(struct replica *r, unsigned db, const struct key *k, struct op *op)
{
	struct wire *in = &op->payload;
	const unsigned kind = wire_u8(in);
	if (kind == OP_REFERENCE_RANGE)
		return apply_range(r, db, k, op);
	const unsigned from_db = wire_u8(in);
	const struct slice from = wire_bytes(in);
	if (in->is_bad || in->left > 0 || kind > OP_REFERENCE_RANGE)
		return REFUSAL_MALFORMED;
	const struct entry *e = keyspace_find(r->sh, db, k);
	if (from_db != db || !has_name(k, from) || e == NULL || has_concurrent_writes(r, db, k, op))
		return REFUSAL_DIVERGED;
	struct object o = key_object(r, db, k, entry_type(e));
	for (struct conversion c = { 0 }; !object_methods(&o)->convert(&o, &c);)
		c.has_begun = true;
	return REFUSAL_NONE;
}
