/* Usually the backlog has the writes that the copy lacks, and they are replayed into it. Otherwise
 * a walk merges each key into its staged counterpart, and later writes are replayed into the keys
 * behind the walk. A walk can start over at any time, since merging a key twice does no harm. A
 * large value is merged in pieces, and gets the later writes meanwhile.
 *
 * Invariant: the walk moves only while `reached` includes the partition's vector.
 */
#include "copy/copy.h"

#include "bulkhead/base/fault.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/crdt/backlog.h"
#include "merge/merge.h"
#include "object/recent.h"
#include "object/size.h"
#include "crdt-local.h"

void rebase_init(struct replica *r, struct rebase *b, unsigned partition,
		 const struct vector *theirs)
{
	b->partition = partition;
	vector_copy(&b->base, theirs);
	vector_copy(&b->reached, theirs);
	b->depth = 0;
	b->is_walking = false;
	b->position = rebase_is_done(r, b) ? r->sh->page->replica.end : recent_position(r, 0);
}

void rebase_fini(struct rebase *b)
{
	buf_free(&b->large);
	buf_free(&b->piece.id);
}

static bool has_everything(const struct replica *r, const struct rebase *b)
{
	return vector_includes(&b->reached, replicated_vector(r->sh, b->partition)) ||
	       FAULT_BREAKS("copy.own_writes");
}

bool rebase_is_done(const struct replica *r, const struct rebase *b)
{
	return !b->is_walking && has_everything(r, b);
}

/* ---- the replay ---- */

struct replay {
	struct rebase *b;
	bool has_gap;
};

/* Returns true if the walk has passed the key. Any other key gets the write from the walk
 * itself. */
static bool is_behind_walk(const void *context, unsigned db, const struct key *k)
{
	const struct rebase *b = context;
	return !b->is_walking || db < b->db || (db == b->db && dict_position(k->hash) < b->cursor);
}

static enum refusal replay_records(struct replica *r, void *arg)
{
	struct replay *p = arg;
	struct rebase *b = p->b;
	const struct key_filter filter = { is_behind_walk, b };
	struct buf *records = replica_buffer(r);
	const struct recent_reading reading = { b->partition, &b->reached,
						2 * r->config.piece_bytes, MERGE_COPIES };
	struct delta d;
	p->has_gap = !recent_read(r, &reading, &b->position, records);
	for (struct wire in = wire_of(slice_of_buf(records));
	     !p->has_gap && recent_next(&in, b->partition, &b->reached, &d);) {
		/* A delta applies only after all writes that it depends on, and a reference only
		 * to the value that its origin had. */
		p->has_gap = !vector_includes(&b->reached, &d.context) || delta_has_reference(&d);
		if (p->has_gap)
			break;
		if (!merge_staged_delta(r, &d, &b->reached, &filter))
			return REFUSAL_MALFORMED;
		if (!vector_add(&b->reached, &d.span))
			return REFUSAL_EPOCHS;
	}
	b->position += records->len;
	if (!b->is_walking)
		vector_copy(&b->base, &b->reached);
	return REFUSAL_NONE;
}

/* REFUSAL_GAP: the rest of the backlog does not have the missing writes. */
static enum refusal replay(struct replica *r, struct rebase *b)
{
	struct replay p = { .b = b };
	backlog_publish(r->sh);
	enum refusal refusal =
		has_everything(r, b) ? REFUSAL_NONE : replica_transact(r, replay_records, &p);
	if (has_everything(r, b))
		b->position = r->sh->page->replica.end;
	else if (refusal == REFUSAL_NONE && (p.has_gap || b->position >= r->sh->page->replica.end))
		return REFUSAL_GAP;
	return refusal;
}

enum refusal rebase_finish(struct replica *r, struct rebase *b)
{
	enum refusal refusal = REFUSAL_NONE;
	while (refusal == REFUSAL_NONE && !has_everything(r, b))
		refusal = replay(r, b);
	return refusal;
}

/* ---- the walk ---- */

enum { STEP_COST = 256 }; /* of a key or an element, in bytes */

/* The same dot means the same write. */
static bool is_same_string(const struct object *o, const struct object *from)
{
	const struct entry *ours = object_data(o), *theirs = object_data(from);
	return o->type == TYPE_STRING && ours != NULL && theirs != NULL &&
	       ours->stamp == theirs->stamp && !object_has_meta(o) && !object_has_meta(from);
}

/* Merges the key's small values and notes the large ones. Returns the bytes that it has handled. */
static uint64_t merge_key(struct replica *r, struct rebase *b, const struct key *k,
			  const struct sides *sides)
{
	const unsigned mark = replica_mark(r), staged = STAGED_DB + b->db;
	uint64_t work = STEP_COST;
	for (unsigned left = key_types(r->sh, b->db, k) | key_types(r->sh, staged, k); left != 0;
	     left &= left - 1) {
		const unsigned type = (unsigned)__builtin_ctz(left);
		struct object o = key_locate(r, staged, k, type),
			      from = key_locate(r, b->db, k, type);
		if (object_types[type]->merge_piece != NULL &&
		    (size_is_large_value(r, object_data(&o)) ||
		     size_is_large_value(r, object_data(&from)))) {
			(void)object_types[type]->merge_piece(&o, &from, sides, NULL);
			wire_put_u8(&b->large, type);
			wire_put_bytes(&b->large, (struct slice){ k->ptr, k->len });
		} else if (!is_same_string(&o, &from)) {
			struct buf *state = replica_buffer(r);
			object_types[type]->dump(&from, state);
			struct wire in = wire_of(slice_of_buf(state));
			(void)object_types[type]->merge(&o, &in, sides);
			work += state->len;
		}
	}
	key_settle(r, staged, k);
	replica_release(r, mark);
	return work;
}

static void forget_piece(struct rebase *b)
{
	b->piece = (struct merge_cursor){ .id = b->piece.id };
	buf_clear(&b->piece.id);
}

/* Returns an estimate of the bytes that it has handled. */
static uint64_t merge_piece(struct replica *r, struct rebase *b, const struct sides *sides)
{
	const unsigned mark = replica_mark(r), staged = STAGED_DB + b->db;
	struct wire in = wire_of(slice_of_buf(&b->large));
	const unsigned type = wire_u8(&in);
	const struct key k = key_in_partition(b->partition, wire_bytes(&in));
	struct object o = key_locate(r, staged, &k, type), from = key_locate(r, b->db, &k, type);
	bool is_last = object_types[type]->merge_piece(&o, &from, sides, &b->piece);
	key_settle(r, staged, &k);
	replica_release(r, mark);
	if (is_last) {
		buf_consume(&b->large, b->large.len - in.left);
		forget_piece(b);
	}
	return object_types[type]->collection != NULL ? 8 * STEP_COST : r->config.piece_bytes;
}

static uint64_t merge_bucket(struct replica *r, struct rebase *b, const struct sides *sides)
{
	const unsigned mark = replica_mark(r);
	struct buf *names = replica_buffer(r);
	uint64_t work = 0, next = key_scan_both(r->sh, b->db, b->partition, b->cursor, names);
	b->cursor = next != 0 ? next : UINT64_MAX;
	for (struct wire in = wire_of(slice_of_buf(names)); in.left > 0;) {
		const struct key k = key_in_partition(b->partition, wire_bytes(&in));
		work += merge_key(r, b, &k, sides);
	}
	replica_release(r, mark);
	return work;
}

static enum refusal walk(struct replica *r, void *arg)
{
	struct rebase *b = arg;
	BH_ASSERT(b->is_walking && has_everything(r, b));
	const struct sides sides = { &b->base, replicated_vector(r->sh, b->partition) };
	r->sh->tx.fixed_stamp = tx_stamp(r->sh);
	for (uint64_t work = 0; b->db < BH_MEMBER_DBS && work < r->config.piece_bytes;) {
		if (b->large.len > 0) {
			work += merge_piece(r, b, &sides);
		} else if (b->cursor != UINT64_MAX) {
			work += merge_bucket(r, b, &sides);
		} else {
			b->db++;
			b->cursor = 0;
		}
	}
	b->is_walking = b->db < BH_MEMBER_DBS;
	if (!b->is_walking)
		vector_copy(&b->base, &b->reached);
	return REFUSAL_NONE;
}

static enum refusal begin_walk(const struct replica *r, struct rebase *b)
{
	b->is_walking = true;
	b->db = 0;
	b->cursor = 0;
	buf_clear(&b->large);
	forget_piece(b);
	b->position = r->sh->page->replica.end;
	return vector_join(&b->reached, replicated_vector(r->sh, b->partition)) ? REFUSAL_NONE
										: REFUSAL_EPOCHS;
}

enum refusal rebase_step(struct replica *r, struct rebase *b)
{
	enum refusal refusal = replay(r, b);
	/* A walk reads the whole partition, so older parts of the backlog are tried first. */
	if (refusal == REFUSAL_GAP && (b->is_walking || recent_is_oldest(r, b->depth))) {
		refusal = begin_walk(r, b);
	} else if (refusal == REFUSAL_GAP) {
		b->position = recent_position(r, ++b->depth);
		return REFUSAL_NONE;
	}
	/* A key that the walk merged now would get the outstanding writes a second time. */
	if (refusal != REFUSAL_NONE || !b->is_walking || !has_everything(r, b))
		return refusal;
	return replica_transact(r, walk, b);
}
