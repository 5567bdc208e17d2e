/* Merging a peer's delta or a partition's whole state, each in one transaction with its vector.
 *
 *   state:     partition u8 | vector | a section for each database
 *   database:  for each key, its name as a byte string | a bit per type varint | a section per type
 *
 * Invariant: a delta is merged only after its context, and at most once. A refusal leaves the data
 * and the vector unchanged.
 */
#include "merge/merge.h"

#include "bulkhead/crdt/backlog.h"
#include "bulkhead/store/notify.h"
#include "bulkhead/store/scripts.h"
#include "bulkhead/store/tracking.h"
#include "bulkhead/store/unchanged.h"
#include "object/recent.h"
#include "object/size.h"
#include "object/stamps.h"
#include "plain/plain.h"
#include "crdt-local.h"

struct merge {
	struct replica *r;
	unsigned partition;
	struct vector ours;
	struct vector *theirs;
	struct sides sides;
	struct wire in;
	struct slice bytes;
	const struct span *span;         /* of a delta */
	const struct key_filter *staged; /* NULL: the delta is for the partition itself */
	enum refusal failure;            /* what it means if an operation is not applied */
	struct last_event last_event;
};

/* Marks the input as malformed if it names an unknown type. */
static unsigned read_types(struct wire *in)
{
	const uint64_t types = wire_varint(in);
	return wire_require(in, types <= ALL_TYPES) ? (unsigned)types : 0;
}

/* Merges the key's objects; the input has a section for each of `types`. */
static bool merge_key(struct merge *m, unsigned db, const struct key *k, unsigned types,
		      struct wire *in)
{
	struct replica *r = m->r;
	unsigned mark = replica_mark(r);
	for (unsigned left = types | key_types(r->sh, db, k); left != 0; left &= left - 1) {
		unsigned type = (unsigned)__builtin_ctz(left);
		struct object o = key_locate(r, db, k, type);
		struct wire state =
			wire_of(types >> type & 1 ? wire_section(in) : (struct slice){ 0 });
		size_t events = notify_mark(r->sh);
		if (!object_types[type]->merge(&o, &state, &m->sides))
			return false;
		event_raise(&m->last_event, &o, events);
	}
	key_settle(r, db, k);
	m->last_event.name = NULL;
	replica_release(r, mark);
	return !in->is_bad;
}

static bool merge_db(struct merge *m, unsigned db, struct wire in)
{
	unsigned mark = replica_mark(m->r);
	struct buf *own = replica_buffer(m->r);
	struct nameset theirs = nameset_make(m->r);
	struct key k;
	audit_cancel(m->r, m->partition);
	key_list(m->r->sh, db, m->partition, own);
	while (in.left > 0) {
		if (!key_decode(&in, m->partition, &k) ||
		    !merge_key(m, db, &k, read_types(&in), &in))
			return false;
		if (own->len > 0)
			nameset_add(&theirs, (struct slice){ k.ptr, k.len });
	}
	nameset_index(&theirs);
	for (struct wire names = wire_of(slice_of_buf(own)); names.left > 0;) {
		struct slice name = wire_bytes(&names);
		if (nameset_has(&theirs, name))
			continue;
		k = key_in_partition(m->partition, name);
		(void)merge_key(m, db, &k, 0, &in);
	}
	replica_release(m->r, mark);
	return true;
}

static enum refusal check_span(const struct merge *m, const struct span *s)
{
	const struct replica *r = m->r;
	bool is_own_epoch = stamp_node(s->last) == r->config.node_id &&
			    tx_stamp_ms(s->last) >= replicated_epoch_start_ms(r->sh, m->partition);
	if (vector_conflicts(&m->ours, s))
		return REFUSAL_OVERLAP;
	if (vector_covers(&m->ours, s->last))
		return REFUSAL_NONE;
	if (is_own_epoch)
		return REFUSAL_OVERLAP;
	return replica_is_stamp_early(r, s->last) ? REFUSAL_CLOCK : REFUSAL_NONE;
}

/* The last place of a vector is kept for this node. */
static bool add_span(const struct merge *m, const struct span *s)
{
	struct shard *sh = m->r->sh;
	m->r->is_reported[m->partition] = false;
	return mut_vector_add(sh, m->partition, s) &&
	       (replicated_vector(sh, m->partition)->count < VECTOR_SPANS_MAX ||
		m->ours.count == VECTOR_SPANS_MAX);
}

/* Leaves the unused spans uninitialized: they are most of the structure. */
static void merge_init(struct merge *m, struct replica *r, unsigned partition,
		       struct vector *theirs)
{
	m->r = r;
	m->partition = partition;
	vector_copy(&m->ours, replicated_vector(r->sh, partition));
	m->theirs = theirs;
	m->sides = (struct sides){ &m->ours, theirs };
	m->last_event.name = NULL;
	m->staged = NULL;
	m->failure = REFUSAL_MALFORMED;
}

/* ---- deltas ---- */

/* Returns the keys with writes that the delta's origin had not seen; NULL if they are unknown. */
static const struct written_key *concurrent_keys(struct merge *m, size_t *ret_count)
{
	if (m->staged != NULL && !vector_includes(m->theirs, &m->ours))
		return NULL;
	return recent_keys(m->r, m->partition, &m->ours, m->theirs, ret_count);
}

/* Leaves the tables to be freed in the background, and stores again what is left of the keys that
 * were written concurrently. Returns false, with nothing changed, if those are unknown. */
static bool flush_tables(struct merge *m, unsigned db)
{
	struct replica *r = m->r;
	struct buf *kept = replica_buffer(r);
	size_t count;
	const struct written_key *written = concurrent_keys(m, &count);
	if (written == NULL)
		return false;
	for (size_t i = 0; i < count; i++) {
		const struct key k = key_in_partition(m->partition, written[i].name);
		if (written[i].db != db)
			continue;
		(void)merge_key(m, db, &k, 0, &(struct wire){ 0 });
		merge_dump_key(r, db, &k, kept);
	}
	audit_cancel(r, m->partition);
	mut_flush_partition(r->sh, db, m->partition);
	if (m->staged == NULL)
		tracking_flushed(r->sh);
	for (struct wire in = wire_of(slice_of_buf(kept)); in.left > 0;) {
		const struct key k = key_in_partition(m->partition, wire_bytes(&in));
		(void)merge_load_key(r, db, &k, replicated_vector(r->sh, m->partition), &in);
	}
	return true;
}

/* A flush is a merge with an empty state. Like a local one it raises no events. Version 2 has no
 * effect for the flush of one partition. */
static void apply_flush(struct merge *m, unsigned flushed)
{
	size_t events = notify_mark(m->r->sh);
	unsigned mark = replica_mark(m->r);
	for (unsigned i = 0; i < BH_MEMBER_DBS; i++) {
		unsigned db = m->staged != NULL ? STAGED_DB + i : i;
		if (flushed != i && flushed != OP_ALL_DBS)
			continue;
		if (!replica_can_copy(m->r) || !size_is_large_db(m->r, db, m->partition) ||
		    !flush_tables(m, db))
			(void)merge_db(m, db, (struct wire){ 0 });
		replica_release(m->r, mark);
	}
	notify_drop(m->r->sh, events);
}

/* A large value that nobody has written concurrently goes without a visit to its elements. */
static bool was_seen_whole(struct merge *m, const struct object *o)
{
	if (!size_is_large_value(m->r, keyspace_find(m->r->sh, o->db, o->key)))
		return false;
	size_t count;
	const struct written_key *written = concurrent_keys(m, &count);
	for (size_t i = 0; written != NULL && i < count; i++) {
		if (written[i].db == o->db &&
		    slice_equals(written[i].name, (struct slice){ o->key->ptr, o->key->len }))
			return false;
	}
	return written != NULL;
}

static void remove_objects(struct merge *m, const struct object *like, unsigned types,
			   const struct op *op)
{
	for (; types != 0; types &= types - 1) {
		struct object o =
			key_locate(m->r, like->db, like->key, (unsigned)__builtin_ctz(types));
		size_t events = notify_mark(o.sh);
		o.reason = like->reason;
		if (object_types[o.type]->remove != NULL)
			object_types[o.type]->remove(&o, op);
		else
			(void)object_types[o.type]->merge(&o, &(struct wire){ 0 }, &m->sides);
		event_raise(&m->last_event, &o, events);
	}
}

static bool apply_reference(struct merge *m, unsigned db, const struct key *k, struct op *op)
{
	const enum refusal refusal =
		m->staged == NULL ? reference_apply(m->r, db, k, op) : REFUSAL_DIVERGED;
	if (refusal != REFUSAL_NONE)
		m->failure = refusal;
	return refusal == REFUSAL_NONE;
}

/* Returns NULL if there is no key that an index could have. */
static struct entry *find_indexed(struct shard *sh, unsigned db, const struct key *k)
{
	return db == 0 && scripts_of(sh)->index_count > 0 ? keyspace_find(sh, db, k) : NULL;
}

/* SKIPINITIALSCAN goes by a key's stamp. But a late write lowers it, and one that changes no value
 * does not raise it. */
static void keep_indexed(struct shard *sh, unsigned db, const struct key *k, const struct op *op,
			 uint64_t old_stamp)
{
	const uint64_t latest = op->is_write && op->dot > old_stamp ? op->dot : old_stamp;
	struct entry *e = find_indexed(sh, db, k);
	if (e != NULL && e->stamp < latest)
		(void)mut_unchanged_renew(sh, db, k, e, latest);
}

static bool apply_op(struct merge *m, struct op *op)
{
	struct replica *r = m->r;
	struct wire *in = &op->payload;
	unsigned head = wire_u8(in), removal = wire_u8(in);
	unsigned db = head >> OP_DB_SHIFT, target = head & (BH_MEMBER_DBS - 1);
	struct key k;
	r->sh->tx.fixed_stamp = op->dot = wire_u64(in);
	if (!span_covers(op->origin, op->dot) || vector_covers(&m->ours, op->dot))
		return false;
	if (target == OP_FLUSH) {
		(void)wire_bytes(in);
		apply_flush(m, wire_u8(in));
		return !in->is_bad;
	}
	if (!key_decode(in, m->partition, &k) || (target >= TYPE__COUNT && target < OP_REFERENCE))
		return false;
	if (m->staged == NULL)
		audit_note_write(r, db, &k);
	else if (m->staged->takes(m->staged->context, db, &k))
		db += STAGED_DB;
	else
		return true;
	if (target == OP_REFERENCE)
		return apply_reference(m, db, &k, op);
	const int old_type = event_type_before(r->sh, db, &k);
	const struct entry *old = find_indexed(r->sh, db, &k);
	const uint64_t old_stamp = old != NULL ? old->stamp : 0;
	struct object o = { .db = db, .key = &k, .reason = removal >> OP_REASON_SHIFT };
	unsigned removed = op_removed_types(target, removal, in);
	if (removed != 0)
		removed &= key_types(r->sh, db, &k);
	if (!op->saw_everything && (removed != 0 || (target < TYPE__COUNT && in->left == 0)))
		op->saw_everything = was_seen_whole(m, &o);
	remove_objects(m, &o, removed, op);
	if (target != OP_REMOVES_ONLY) {
		size_t events = notify_mark(r->sh);
		o = key_locate(r, db, &k, target);
		o.reason = removal >> OP_REASON_SHIFT;
		if (!object_types[target]->apply(&o, op))
			return false;
		event_raise_overwritten(&o, old_type);
		event_raise(&m->last_event, &o, events);
	}
	key_settle(r, db, &k);
	keep_indexed(r->sh, db, &k, op, old_stamp);
	return !in->is_bad;
}

static bool apply_ops(struct merge *m)
{
	struct op op = { .seen = m->theirs, .origin = m->span, .ours = &m->ours };
	const bool saw_everything = vector_includes(m->theirs, &m->ours);
	const unsigned mark = replica_mark(m->r);
	while (m->in.left > 0) {
		op.payload = wire_of(wire_bytes(&m->in));
		op.saw_everything = saw_everything;
		op.is_write = false;
		if (!apply_op(m, &op))
			return false;
		replica_release(m->r, mark);
	}
	return true;
}

bool merge_staged_delta(struct replica *r, struct delta *d, const struct vector *ours,
			const struct key_filter *filter)
{
	struct merge m;
	merge_init(&m, r, d->partition, &d->context);
	vector_copy(&m.ours, ours);
	m.in = wire_of(d->ops);
	m.span = &d->span;
	m.staged = filter;
	return vector_add(&d->context, &d->span) && apply_ops(&m);
}

/* The vector has the delta's span already, and so its form. */
static enum refusal apply_body(struct merge *m)
{
	struct replica *r = m->r;
	const bool was_plain = vector_is_plain(&m->ours);
	const bool is_plain =
		span_term(m->span) != 0 ? replica_is_plain(r, m->partition) : was_plain;
	if ((was_plain || is_plain) && !vector_includes(m->theirs, &m->ours))
		return REFUSAL_DIVERGED;
	if (was_plain != is_plain)
		return m->in.left == 0 ? form_follow(r, m->partition) : REFUSAL_MALFORMED;
	if (is_plain)
		return effects_apply(r, m->partition, m->span, m->in);
	form_keep_metadata(r);
	if (!vector_add(m->theirs, m->span))
		return REFUSAL_EPOCHS;
	return apply_ops(m) ? REFUSAL_NONE : m->failure;
}

static enum refusal apply_delta(struct replica *r, void *arg)
{
	struct merge *m = arg;
	if (!add_span(m, m->span))
		return REFUSAL_EPOCHS;
	const enum refusal refusal = apply_body(m);
	if (refusal != REFUSAL_NONE)
		return refusal;
	const uint64_t end = r->sh->page->replica.end;
	if (backlog_takes(r->sh, 1, r->merged_bytes + m->bytes.len))
		backlog_append(r->sh, BACKLOG_MERGED, m->bytes);
	r->merged_bytes += r->sh->page->replica.end - end;
	r->sh->page->replica.deltas_merged++;
	return REFUSAL_NONE;
}

static enum refusal merge_decoded(struct replica *r, struct delta *d, struct slice bytes)
{
	struct merge m;
	merge_init(&m, r, d->partition, &d->context);
	enum refusal refusal = check_span(&m, &d->span);
	if (refusal != REFUSAL_NONE || vector_covers(&m.ours, d->span.last))
		return refusal;
	if (r->is_unfinished[d->partition])
		return REFUSAL_GAP;
	if (!vector_includes(&m.ours, &d->context) && !FAULT_BREAKS("replica.causal"))
		return REFUSAL_GAP;
	struct delta assembled;
	if (d->form == DELTA_STUB) {
		if ((refusal = assembly_find(r, d, &bytes)) != REFUSAL_NONE)
			return refusal;
		(void)delta_decode(bytes, &assembled);
	}
	const struct delta *whole = d->form == DELTA_STUB ? &assembled : d;
	m.in = wire_of(whole->ops);
	m.bytes = bytes;
	m.span = &d->span;
	return replica_transact(r, apply_delta, &m);
}

enum refusal merge_delta(struct replica *r, struct slice delta, enum refusal pressure)
{
	struct delta d;
	if (!delta_decode(delta, &d) || !replica_owns(r, d.partition))
		return REFUSAL_MALFORMED;
	if (d.form == DELTA_PIECE) {
		assembly_add(r, &d, pressure);
		return REFUSAL_NONE;
	}
	const enum refusal refusal =
		pressure != REFUSAL_NONE ? pressure : merge_decoded(r, &d, delta);
	if (d.form == DELTA_STUB)
		assembly_drop(r, &d);
	return refusal;
}

enum refusal replica_merge_delta(struct replica *r, struct slice delta)
{
	return merge_delta(r, delta, REFUSAL_NONE);
}

/* ---- states ---- */

enum refusal merge_check_vector(struct replica *r, unsigned partition, const struct vector *theirs)
{
	struct merge m;
	enum refusal refusal = REFUSAL_NONE;
	merge_init(&m, r, partition, NULL);
	for (uint64_t i = 0; i < theirs->count && refusal == REFUSAL_NONE; i++)
		refusal = check_span(&m, &theirs->span[i]);
	return refusal;
}

bool merge_add_vector(struct replica *r, unsigned partition, const struct vector *theirs)
{
	struct merge m;
	merge_init(&m, r, partition, NULL);
	for (uint64_t i = 0; i < theirs->count; i++) {
		if (!add_span(&m, &theirs->span[i]))
			return false;
	}
	if (theirs->count > 0 && !replica_is_plain(r, partition))
		form_keep_metadata(r);
	return true;
}

static enum refusal apply_state(struct replica *r, void *arg)
{
	struct merge *m = arg;
	struct wire in = m->in;
	if (vector_is_plain(m->theirs))
		return REFUSAL_MALFORMED;
	if (vector_is_plain(&m->ours))
		return REFUSAL_GAP;
	if (!merge_add_vector(r, m->partition, m->theirs))
		return REFUSAL_EPOCHS;
	r->sh->tx.fixed_stamp = tx_stamp(r->sh);
	for (unsigned db = 0; db < BH_MEMBER_DBS; db++) {
		struct slice keys = wire_section(&in);
		if (in.is_bad || !merge_db(m, db, wire_of(keys)))
			return REFUSAL_MALFORMED;
	}
	r->sh->page->replica.states_merged++;
	return REFUSAL_NONE;
}

enum refusal replica_merge_state(struct replica *r, struct slice state)
{
	struct vector theirs;
	struct merge m;
	m.in = wire_of(state);
	unsigned partition = wire_u8(&m.in);
	if (!wire_vector(&m.in, &theirs) || !replica_owns(r, partition))
		return REFUSAL_MALFORMED;
	merge_init(&m, r, partition, &theirs);
	enum refusal refusal = merge_check_vector(r, partition, &theirs);
	if (refusal != REFUSAL_NONE || vector_includes(&m.ours, &theirs))
		return refusal;
	if (r->is_unfinished[partition])
		return REFUSAL_GAP;
	return replica_transact(r, apply_state, &m);
}

bool merge_load_key(struct replica *r, unsigned db, const struct key *k, const struct vector *seen,
		    struct wire *state)
{
	static const struct vector nothing;
	struct merge m = { .r = r, .partition = k->partition, .sides = { &nothing, seen } };
	return merge_key(&m, db, k, read_types(state), state);
}

void merge_dump_key(struct replica *r, unsigned db, const struct key *k, struct buf *out)
{
	unsigned types = key_types(r->sh, db, k), mark = replica_mark(r);
	wire_put_bytes(out, (struct slice){ k->ptr, k->len });
	wire_put_varint(out, types);
	for (; types != 0; types &= types - 1) {
		struct object o = key_locate(r, db, k, (unsigned)__builtin_ctz(types));
		size_t begin = wire_begin_section(out);
		object_types[o.type]->dump(&o, out);
		wire_end_section(out, begin);
	}
	replica_release(r, mark);
}

enum refusal replica_dump_state(struct replica *r, unsigned partition, struct buf *out)
{
	size_t start = out->len;
	if (replica_is_plain(r, partition))
		return REFUSAL_GAP;
	wire_put_u8(out, partition);
	wire_put_vector(out, replicated_vector(r->sh, partition));
	for (unsigned db = 0; db < BH_MEMBER_DBS; db++) {
		struct buf *names = replica_buffer(r);
		size_t begin = wire_begin_section(out);
		key_list(r->sh, db, partition, names);
		for (struct wire in = wire_of(slice_of_buf(names));
		     in.left > 0 && out->len - start <= STATE_BYTES_MAX;) {
			const struct key k = key_in_partition(partition, wire_bytes(&in));
			merge_dump_key(r, db, &k, out);
		}
		wire_end_section(out, begin);
		replica_release(r, 0);
	}
	if (out->len - start <= STATE_BYTES_MAX)
		return REFUSAL_NONE;
	out->len = start;
	return REFUSAL_TOO_LARGE;
}
