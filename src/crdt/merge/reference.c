/* A reference names a value of the same partition instead of containing it. Origin and receiver run
 * the same steps: they move or copy their own value, and give all its elements the operation's dot,
 * as the conversion of standalone data does. The result is a state that ordinary writes could have
 * made, so it merges like any other. A reference to the key itself only renews the dots. The groups
 * of a stream can differ between nodes, so they follow as ordinary operations.
 *
 * A range names the members that a sorted set loses. Those with an explicit cell precede it as
 * ordinary operations, because their counters have to be reset.
 *
 * The receiver's value equals the origin's unless it has writes that the origin had not seen. It
 * then refuses the delta, and gets its result by a state sync.
 *
 * Invariant: a reference is applied only if both keys have exactly the writes that they had on the
 * origin.
 */
#include "merge/reference.h"

#include "bulkhead/store/memory.h"
#include "bulkhead/store/notify.h"
#include "object/key.h"
#include "object/op.h"
#include "object/recent.h"
#include "object/scratch.h"
#include "registry.h"
#include "types/hash/store/hash.h"
#include "types/zset/store/mutate_zset.h"
#include "types/zset/store/range.h"

static bool has_name(const struct key *k, struct slice name)
{
	return slice_equals((struct slice){ k->ptr, k->len }, name);
}

static bool is_in_place(const struct value_transfer *t)
{
	return t->from_db == t->to_db &&
	       has_name(t->from, (struct slice){ t->to->ptr, t->to->len });
}

/* The dots of other values are in their entries and elements, where the store sets them. */
static bool has_dots_in_metadata(enum value_type type)
{
	return type != TYPE_STRING && object_types[type]->collection == NULL;
}

static bool is_possible(const struct shard *sh, const struct value_transfer *t)
{
	if (t->value == NULL)
		return false;
	return is_in_place(t) ||
	       (key_types(sh, t->to_db, t->to) == 0 &&
		key_tables_with(sh, t->from_db, t->from, ALL_TYPES << HIDDEN_SHADOW) == 0);
}

/* Returns the target. A moved source keeps its cells until its removal, the next operation. */
static struct object run(struct replica *r, const struct value_transfer *t)
{
	const enum value_type type = entry_type(t->value);
	struct object source = key_object(r, t->from_db, t->from, type),
		      target = key_object(r, t->to_db, t->to, type);
	if (t->kind == TRANSFER_MOVE && !is_in_place(t)) {
		(void)mut_value_rename(r->sh, t->from_db, t->from, t->value, t->to_db, t->to);
		if (has_dots_in_metadata(type))
			object_types[type]->record_removal(&source);
	} else if (!is_in_place(t)) {
		(void)mut_value_copy(r->sh, t->value, t->to_db, t->to, NULL);
	}
	struct conversion c = { 0 };
	while (has_dots_in_metadata(type) && !object_types[type]->convert(&target, &c))
		c.has_begun = true;
	return target;
}

/* ---- the origin ---- */

bool reference_is_worthwhile(const struct replica *r, const struct value_transfer *t)
{
	return t->from->partition == t->to->partition && (r->poll_flags & POLL_HAS_ONE_WRITER) &&
	       !r->is_unfinished[t->to->partition] && op_may_refer_to(r, t->value);
}

struct entry *reference_record(struct replica *r, const struct value_transfer *t)
{
	if (!is_possible(r->sh, t))
		return NULL;
	struct object target = run(r, t);
	op_put_reference(&target, t->kind, t->from_db, t->from);
	if (object_types[target.type]->record_local != NULL)
		object_types[target.type]->record_local(&target);
	return object_data(&target);
}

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

/* A peer that cannot take a reference needs a state sync. Where that is likely, operations are
 * better as long as they fit. */
static bool should_list_members(const struct replica *r, unsigned partition, uint64_t bytes)
{
	enum { COPIES = 4 }; /* a receiver's: the delta, its undo, and the WAL frame twice */
	const bool is_likely_taken =
		(r->poll_flags & POLL_HAS_ONE_WRITER) && !r->is_unfinished[partition];
	return bytes <= (is_likely_taken ? r->config.backlog_bytes / 2 : DELTA_BYTES_MAX) &&
	       memory_allows_heap(r->sh, COPIES * bytes);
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
		.lists_all = should_list_members(o->r, o->key->partition, bytes),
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

static bool has_concurrent_writes(struct replica *r, const struct value_transfer *t,
				  const struct op *op)
{
	size_t count;
	const struct written_key *keys =
		recent_keys(r, t->to->partition, op->ours, op->seen, &count);
	for (size_t i = 0; keys != NULL && i < count; i++) {
		if (keys[i].db == RECENT_FLUSH ||
		    (keys[i].db == t->from_db && has_name(t->from, keys[i].name)) ||
		    (keys[i].db == t->to_db && has_name(t->to, keys[i].name)))
			return true;
	}
	return keys == NULL;
}

static void raise_events(struct shard *sh, const struct value_transfer *t)
{
	const bool is_rename = t->from_db == t->to_db;
	if (t->kind == TRANSFER_COPY) {
		notify(sh, t->to_db, t->to, NOTIFY_GENERIC, "copy_to");
		return;
	}
	notify(sh, t->from_db, t->from, NOTIFY_GENERIC, is_rename ? "rename_from" : "move_from");
	notify(sh, t->to_db, t->to, NOTIFY_GENERIC, is_rename ? "rename_to" : "move_to");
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
	const struct value_transfer t = { .from_db = db, .to_db = db, .from = k, .to = k };
	if (e == NULL || entry_type(e) != TYPE_ZSET ||
	    (!op->saw_everything && has_concurrent_writes(r, &t, op)) ||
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
	struct key from;
	if (!key_decode(in, k->partition, &from) || in->left > 0 || kind > TRANSFER_MOVE ||
	    from_db >= BH_MEMBER_DBS)
		return REFUSAL_MALFORMED;
	const struct value_transfer t = { kind,  from_db, db,
					  &from, k,       keyspace_find(r->sh, from_db, &from),
					  NULL };
	if (!is_possible(r->sh, &t) || has_concurrent_writes(r, &t, op))
		return REFUSAL_DIVERGED;
	struct object target = run(r, &t);
	if (object_types[target.type]->drop_local != NULL)
		object_types[target.type]->drop_local(&target);
	if (!is_in_place(&t))
		raise_events(r->sh, &t);
	return REFUSAL_NONE;
}
