/* With one writer, a replica has the very state in which the primary made a write. So it repeats
 * the write's effects, as a recovery does.
 *
 * Invariant: an effect from a peer changes only the visible databases of its delta's partition.
 */
#include "plain/plain.h"

#include "bulkhead/effect/effect.h"
#include "bulkhead/store/notify.h"
#include "bulkhead/store/tracking.h"
#include "cell/cell-local.h"
#include "crdt-local.h"
#include "merge/merge.h"

enum { EFFECT_OVERHEAD_MAX = 256 };

static struct key key_of(const struct effect *e)
{
	return key_in_partition(e->partition, (struct slice){ e->key, e->key_len });
}

static void tell_audit(struct replica *r, const struct effect *e)
{
	if (r->audit[e->partition] == NULL)
		return;
	if (e->kind == EFFECT_FLUSH) {
		audit_cancel(r, e->partition);
		return;
	}
	struct key k = key_of(e);
	audit_note_write(r, e->db, &k);
	if (e->kind != EFFECT_KEY_MOVE)
		return;
	const struct effect removal = effect_source_removal(e);
	k = key_of(&removal);
	audit_note_write(r, removal.db, &k);
}

/* ---- the primary ---- */

/* Returns false if the transaction is too large for a delta, so that peers will take a copy. */
static bool has_room(struct replica *r, const struct effect *e)
{
	struct buf *ops = &r->sh->recording.ops;
	const uint64_t bytes = EFFECT_OVERHEAD_MAX + e->key_len + e->member_len + e->value_len;
	if (r->omitted_tx == r->sh->tx.begun_id)
		return false;
	effect_spill_removals(r->sh, e, ops);
	return ops->len + bytes <= ops->cap || op_reserve(r, ops->len + bytes);
}

void effects_record(struct replica *r, const struct effect *e)
{
	struct shard *sh = r->sh;
	const unsigned hint =
		e->kind == EFFECT_GROUP_SET ? (unsigned)e->count : sh->recording.intent.use;
	if (effect_is_hidden(e))
		return;
	replicated_reserve_span(sh, e->partition); /* a commit must not allocate */
	tell_audit(r, e);
	const bool fits = has_room(r, e);
	struct buf *out = op_begin_tagged(r, e->partition | OP_TAG_EFFECT);
	if (fits)
		effect_encode(e, out);
	if (fits && hint != 0)
		wire_put_u8(out, hint);
	wire_end_section(out, r->op_begin);
}

/* ---- a replica ---- */

static bool is_for_peers(const struct effect *e)
{
	if (e->kind == EFFECT_FLUSH)
		return e->db < BH_MEMBER_DBS || e->db == EFFECT_ALL_DBS;
	return e->key != NULL && e->db < BH_MEMBER_DBS && e->stamp != 0 &&
	       (e->kind != EFFECT_KEY_MOVE || e->offset < BH_MEMBER_DBS);
}

static void name_event(struct object *o, const struct effect *e, unsigned hint)
{
	if (object_methods(o)->name_event != NULL)
		object_methods(o)->name_event(o, e, hint);
	else
		change_set_event(o, change_event_of(e));
}

/* As for any other write, the events name the changes and not the command. */
static void announce_move(struct replica *r, const struct effect *e, const struct key *k)
{
	const struct effect removal = effect_source_removal(e);
	const struct key source = key_of(&removal);
	const bool is_string = entry_type(keyspace_find(r->sh, e->db, k)) == TYPE_STRING;
	notify(r->sh, e->db, k, is_string ? NOTIFY_STRING : NOTIFY_GENERIC,
	       is_string ? "set" : "restore");
	notify(r->sh, removal.db, &source, NOTIFY_GENERIC, "del");
}

static bool redo_with_event(struct replica *r, const struct effect *e, unsigned hint,
			    struct last_event *last)
{
	const struct key k = key_of(e);
	const int type = effect_value_type(e), old_type = event_type_before(r->sh, e->db, &k);
	const size_t mark = notify_mark(r->sh);
	struct object o = key_object(r, e->db, &k, type >= 0 ? (unsigned)type : TYPE_STRING);
	if (e->kind != EFFECT_KEY_MOVE)
		name_event(&o, e, hint);
	if (!effect_redo(r->sh, e))
		return false;
	if (e->kind == EFFECT_KEY_MOVE)
		announce_move(r, e, &k);
	const struct collection_type *elements = object_methods(&o)->collection;
	if (elements != NULL && elements->has_subkey_events)
		o.event_field = (struct slice){ e->member, e->member_len };
	event_raise_overwritten(&o, old_type);
	event_raise(last, &o, mark);
	return true;
}

enum refusal effects_apply(struct replica *r, unsigned partition, const struct span *origin,
			   struct wire ops)
{
	struct shard *sh = r->sh;
	struct last_event last = { 0 };
	sh->tx.fixed_stamp = origin->last;
	while (ops.left > 0) {
		const struct slice op = wire_bytes(&ops);
		struct effect e;
		const size_t len = effect_decode(op.ptr, op.len, &e);
		if (len == 0 || e.partition != partition || e.stamp > origin->last ||
		    !is_for_peers(&e))
			return REFUSAL_MALFORMED;
		tell_audit(r, &e);
		if (e.kind == EFFECT_FLUSH) {
			mut_flush_partition(sh, e.db, partition);
			tracking_flushed(sh);
		} else if (sh->notify != 0
				   ? !redo_with_event(r, &e, len < op.len ? op.ptr[len] : 0, &last)
				   : !effect_redo(sh, &e)) {
			return REFUSAL_DIVERGED;
		}
	}
	return REFUSAL_NONE;
}

/* ---- one key ---- */

struct dump {
	struct effect_sink sink;
	struct buf *out;
};

static void append(struct effect_sink *sink, const struct effect *e)
{
	effect_encode(e, ((struct dump *)(void *)sink)->out);
}

void effects_dump_key(struct replica *r, unsigned db, const struct key *k, struct buf *out)
{
	struct dump dump = { { append }, out };
	const struct effect target = { .db = (uint16_t)db, .key = k->ptr, .key_len = k->len };
	wire_put_bytes(out, (struct slice){ k->ptr, k->len });
	if (keyspace_find(r->sh, db, k) != NULL)
		mut_emit_move_target(r->sh, &target, &dump.sink);
}

bool effects_load_key(struct replica *r, unsigned db, const struct key *k, struct wire effects)
{
	const struct slice name = { k->ptr, k->len };
	while (effects.left > 0) {
		struct effect e;
		const size_t len = effect_decode(effects.at, effects.left, &e);
		if (len == 0 || e.db != db || e.key == NULL || e.kind == EFFECT_KEY_MOVE ||
		    !slice_equals((struct slice){ e.key, e.key_len }, name))
			return false;
		e.stamp = r->sh->tx.fixed_stamp;
		if (!effect_redo(r->sh, &e))
			return false;
		(void)wire_take(&effects, len);
	}
	return true;
}
