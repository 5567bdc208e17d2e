/* A reference names a value of the same partition instead of containing it. Origin and receiver run
 * the same steps: they move or copy their own value, and give all its elements the operation's dot,
 * as the conversion of standalone data does. The result is a state that ordinary writes could have
 * made, so it merges like any other. A reference to the key itself only renews the dots. The groups
 * of a stream can differ between nodes, so they follow as ordinary operations.
 *
 * The receiver's value equals the origin's unless it has writes that the origin had not seen. It
 * then refuses the delta, and gets its result by a state sync.
 *
 * Invariant: a reference is applied only if both keys have exactly the writes that they had on the
 * origin.
 */
#include "merge/reference.h"

#include "bulkhead/store/notify.h"
#include "object/key.h"
#include "object/op.h"
#include "object/recent.h"
#include "registry.h"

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

enum refusal reference_apply(struct replica *r, unsigned db, const struct key *k, struct op *op)
{
	struct wire *in = &op->payload;
	const unsigned kind = wire_u8(in), from_db = wire_u8(in);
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
