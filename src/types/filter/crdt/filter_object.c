/* How the four filter types replicate; versions.h has the model.
 *
 *   operation:  FILTER_OP_CREATE u8 | command varint | edits
 *               FILTER_OP_EDIT u8 | command varint | version u64 | share u64 | folded varint
 *                 | edits
 *   state:      for each share: struct share | its version's value as a section of edits, empty
 *               except in the first share | its subtotal likewise, empty if it is implicit
 *   window:     from varint | to varint | a section with two sizes, varints, for each share
 *               | the state of those positions, without the edits that the receiver has
 *
 * A creation also removes the versions that its origin had seen. `folded` is 0, or another share of
 * the origin that joins this one: each restart adds a share, and they must not pile up.
 */
#include <sys/param.h>

#include "bulkhead/base/settings.h"
#include "bulkhead/command/modules.h"
#include "bulkhead/store/value.h"
#include "cell/cell-local.h"
#include "object/object-local.h"
#include "object/stamps.h"
#include "replica-local.h"
#include "types/filter/crdt/versions.h"

static void put_edit(const struct filter_edit *edit, struct buf *out)
{
	buf_reserve(out, FILTER_EDIT_HEAD_MAX + edit->len);
	out->len += filter_edit_encode(edit, (uint8_t *)out->data + out->len);
}

static struct filter_edits get_edits(struct wire *in, struct slice bytes)
{
	const struct filter_edits edits = filter_edits_in(bytes.ptr, bytes.len);
	(void)wire_require(in, filter_edits_are_valid(edits));
	return edits;
}

/* ---- local writes ---- */

static void remove_all(struct versions *v)
{
	while (v->count > 0)
		version_remove(v, v->shares[0].version);
}

/* Makes the data the only version. */
static void start_version(struct versions *v)
{
	const uint64_t dot = v->o->sh->tx.fixed_stamp;
	remove_all(v);
	share_put(v, (struct share){ dot, dot, dot });
}

static void record_creation(struct versions *v, const struct effect *e, struct filter_edits value)
{
	start_version(v);
	struct buf *out = object_op_begin(v->o);
	wire_put_u8(out, FILTER_OP_CREATE);
	wire_put_varint(out, e->offset);
	for (struct filter_edit edit; filter_edits_next(&value, &edit);)
		put_edit(&edit, out);
	object_op_end(v->o);
}

/* Returns the next share of the latest version that this node may extend, or NULL. */
static struct share *own_share(const struct versions *v, const struct share *after)
{
	const struct object *o = v->o;
	const struct span own = replica_own_span(o->r, o->key->partition);
	SHARES_EACH (s, v) {
		if (s->version != v->shares[v->count - 1].version || (after != NULL && s <= after))
			continue;
		if (span_covers(&own, s->dot) || s->dot == o->sh->tx.fixed_stamp)
			return s;
	}
	return NULL;
}

/* The data can have tables that came with another version. The edits may need them. */
static void put_missing_tables(const struct versions *v, uint64_t version, struct buf *out)
{
	const struct filter *data = filter_of(object_data(v->o)),
			    *value = version_value(v, version);
	struct filter_edits header = filter_edits_of(data);
	for (uint64_t table = 0; value != NULL && table < data->count; table++) {
		const uint64_t bytes = filter_table_bytes(data, table);
		if (bytes > filter_table_bytes(value, table))
			put_edit(&(struct filter_edit){ FILTER_GROW, table, bytes, NULL, 0 }, out);
	}
	for (struct filter_edit edit;
	     out->len > 0 && filter_edits_next(&header, &edit) && edit.table == FILTER_HEADER;)
		put_edit(&edit, out);
}

static void record_edit(struct versions *v, const struct effect *e, const struct share *own)
{
	const struct share share = { v->shares[v->count - 1].version,
				     own != NULL ? own->dot : e->stamp, e->stamp };
	struct share *folded = own != NULL ? own_share(v, own) : NULL;
	struct buf *edits = replica_buffer(v->o->r);
	if (v->is_spread)
		put_missing_tables(v, share.version, edits);
	buf_append(edits, e->value, e->value_len);

	struct buf *out = object_op_begin(v->o);
	wire_put_u8(out, FILTER_OP_EDIT);
	wire_put_varint(out, e->offset);
	wire_put_u64(out, share.version);
	wire_put_u64(out, share.dot);
	wire_put_varint(out, folded != NULL ? folded->dot : 0);
	buf_append(out, edits->data, edits->len);
	object_op_end(v->o);

	if (folded != NULL)
		share_fold(v, folded, share.dot);
	version_edit(v, share, filter_edits_in(slice_of_buf(edits).ptr, edits->len), true);
}

/* Returns true if peers are very likely to have the value as it was before the edit. */
static bool is_uncontended(const struct versions *v)
{
	return v->count == 1 && tx_stamp_ms(v->shares->last) < v->o->r->stable_ms;
}

/* Makes the edited data a new version. */
static void record_takeover(struct versions *v, const struct effect *e)
{
	const struct object *o = v->o;
	const struct entry *data = object_data(o);
	if (is_uncontended(v) && op_may_refer_to(o->r, data)) {
		start_version(v);
		op_put_renewal(o);
		record_edit(v, e, v->shares);
		return;
	}
	const bool fits = op_reserve(o->r, value_bytes(o->sh, data, 0));
	record_creation(v, e, filter_edits_of(fits ? filter_of(data) : NULL));
}

/* Edits that do not commute fit only the state that they were made on, which a peer may have left.
 * So only the node that created such a version edits it, and any other makes a new one. */
static void record(struct object *o, const struct effect *e)
{
	struct versions v = versions_load(o);
	const struct share *own = own_share(&v, NULL);
	if (e->operation == FILTER_OP_CREATE)
		record_creation(&v, e, filter_edits_in(e->value, e->value_len));
	else if (versions_commute(&v) ? v.count > 0 : own != NULL && !v.is_spread)
		record_edit(&v, e, own);
	else
		record_takeover(&v, e);
	versions_store_meta(&v);
}

static void record_removal(struct object *o)
{
	struct versions v = versions_load(o);
	remove_all(&v);
	versions_store_meta(&v);
}

static bool convert(struct object *o, struct conversion *c)
{
	struct versions v = versions_load(o);
	(void)c;
	start_version(&v);
	versions_store_meta(&v);
	return true;
}

static bool outlives_removal(const struct effect *e)
{
	return e->operation == FILTER_OP_CREATE ||
	       filter_rule(e->type, FILTER_HEADER) == FILTER_OVERWRITE;
}

/* ---- states ---- */

/* A share of the other side, with its version's value if it is the first. */
struct peer_share {
	struct share share;
	struct filter_edits value, subtotal;
};

struct peer_shares {
	const struct peer_share *at;
	size_t count;
};

static struct peer_shares peer_shares_in(const struct buf *list)
{
	return (struct peer_shares){ (const void *)list->data,
				     list->len / sizeof(struct peer_share) };
}

/* `dot` 0 stands for any share of the version. */
static bool peer_has(struct peer_shares theirs, uint64_t version, uint64_t dot)
{
	for (size_t i = 0; i < theirs.count; i++) {
		const struct share *s = &theirs.at[i].share;
		if (s->version == version && (dot == 0 || s->dot == dot))
			return true;
	}
	return false;
}

static struct peer_shares describe(struct object *o)
{
	const struct versions v = versions_load(o);
	struct buf *list = replica_buffer(o->r);
	SHARES_EACH (s, &v) {
		const struct peer_share described = {
			*s,
			filter_edits_of(share_is_first(&v, s) ? version_value(&v, s->version)
							      : NULL),
			filter_edits_of(share_subtotal(&v, s->dot)),
		};
		buf_append(list, &described, sizeof(described));
	}
	return peer_shares_in(list);
}

/* Equal states get equal bytes: zeros at the ends of pages are left out, and a subtotal's tables
 * have the sizes of its version's. */
static void put_section(struct filter_edits edits, const struct filter *version, struct buf *out)
{
	const size_t begin = wire_begin_section(out);
	for (struct filter_edit edit; version != NULL && filter_edits_next(&edits, &edit);) {
		const uint64_t whole_words = (filter_trim(edit.bytes, edit.len) + 7) / 8 * 8;
		edit.len = whole_words < edit.len ? whole_words : edit.len;
		if (edit.kind == FILTER_GROW)
			edit.offset = filter_table_bytes(version, edit.table);
		if (edit.kind == FILTER_GROW || edit.len > 0)
			put_edit(&edit, out);
	}
	wire_end_section(out, begin);
}

static void dump(struct object *o, struct buf *out)
{
	const struct peer_shares all = describe(o);
	const struct filter *version = NULL;
	for (size_t i = 0; i < all.count; i++) {
		if (all.at[i].value.value != NULL)
			version = all.at[i].value.value;
		buf_append(out, &all.at[i].share, sizeof(struct share));
		put_section(all.at[i].value, version, out);
		put_section(all.at[i].subtotal, version, out);
	}
}

/* Removes the versions that the other side has seen and does not have. */
static void remove_seen(struct versions *v, const struct vector *seen, struct peer_shares theirs)
{
	for (size_t i = 0; i < v->count;) {
		const uint64_t version = v->shares[i].version;
		if (!vector_covers(seen, version) || peer_has(theirs, version, 0)) {
			i++;
			continue;
		}
		SHARES_EACH (s, v) {
			if (s->version == version && !vector_covers(seen, s->last))
				conflict_note(v->o, CONFLICT_CHANGE_LOST, 0, s->last);
		}
		version_remove(v, version);
	}
}

/* The next three get the other side's shares of one version. A NULL window is a whole state. */
static void adopt_version(struct versions *v, struct peer_shares theirs)
{
	version_add(v, theirs.at->share.version, theirs.at->value);
	for (size_t i = 0; i < theirs.count; i++) {
		share_put(v, theirs.at[i].share);
		if (theirs.count > 1)
			share_set_subtotal(v, theirs.at[i].share.dot, theirs.at[i].subtotal,
					   WINDOW_ALL);
	}
}

/* Returns true if the merged version has several shares. */
static bool needs_subtotals(const struct versions *v, struct peer_shares theirs,
			    const struct sides *sides)
{
	SHARES_EACH (s, v) {
		if (s->version == theirs.at->share.version && !vector_covers(sides->theirs, s->dot))
			return true;
	}
	return theirs.count > 1;
}

/* A window updates the share although it brings only a part of its edits. Other windows or a whole
 * state bring the rest, so only the vector tells that the latest edit is complete. */
static bool has_edits_of(const struct versions *v, const struct share *theirs,
			 const struct vector *seen, bool is_window)
{
	const struct share *ours = share_find(v, theirs->version, theirs->dot);
	if (is_window || (ours != NULL && ours->last == theirs->last))
		return vector_covers(seen, theirs->last);
	return ours != NULL ? ours->last > theirs->last : vector_covers(seen, theirs->dot);
}

static void merge_version(struct versions *v, struct peer_shares theirs, const struct sides *sides,
			  const struct value_window *window)
{
	const struct value_window w = window != NULL ? *window : WINDOW_ALL;
	const uint64_t version = theirs.at->share.version;
	const bool has_subtotals = needs_subtotals(v, theirs, sides);
	bool has_news = false;
	for (const struct peer_share *p = theirs.at; p < theirs.at + theirs.count; p++) {
		if (has_edits_of(v, &p->share, sides->ours, window != NULL))
			continue;
		if (!has_news && has_subtotals)
			version_split(v, version);
		has_news = true;
		share_put(v, p->share);
		if (has_subtotals)
			share_set_subtotal(v, p->share.dot,
					   theirs.count > 1 ? p->subtotal : p->value, w);
	}
	if (!has_news)
		return;
	for (size_t i = v->count; i-- > 0;) {
		struct share *s = &v->shares[i];
		if (s->version == version && vector_covers(sides->theirs, s->dot) &&
		    !peer_has(theirs, version, s->dot))
			share_remove(v, s); /* it was folded into one of the newer shares */
	}
	version_join(v, version, theirs.at->value, w);
}

static void set_event(struct object *o, uint64_t command)
{
	const bool is_known =
		command < COMMAND__COUNT && (command_table[command].acl & ACL_FILTERS);
	o->event = is_known ? command_table[command].name : "restore";
	o->event_class = is_known ? NOTIFY_MODULE : NOTIFY_GENERIC;
}

/* Returns the shares of the version that begins at `first`. */
static struct peer_shares peer_version(struct peer_shares all, size_t first)
{
	size_t end = first;
	while (end < all.count && all.at[end].share.version == all.at[first].share.version)
		end++;
	return (struct peer_shares){ all.at + first, end - first };
}

static void merge_shares(struct object *o, struct peer_shares theirs, const struct sides *sides,
			 const struct value_window *window)
{
	struct versions v = versions_load(o);
	remove_seen(&v, sides->theirs, theirs);
	for (size_t first = 0; first < theirs.count; first += peer_version(theirs, first).count) {
		const uint64_t version = theirs.at[first].share.version;
		if (version_shares(&v, version) > 0)
			merge_version(&v, peer_version(theirs, first), sides, window);
		else if (!vector_covers(sides->ours, version))
			adopt_version(&v, peer_version(theirs, first));
	}
	versions_store(&v);
	if (v.has_changed && v.count > 0)
		set_event(o, 0);
}

static struct peer_shares get_shares(struct object *o, struct wire *state,
				     const struct sides *sides)
{
	struct buf *list = replica_buffer(o->r);
	for (uint64_t previous = 0; state->left > 0;) {
		struct peer_share p = { .share.version = wire_u64(state) };
		p.share.dot = wire_u64(state);
		p.share.last = wire_u64(state);
		p.value = get_edits(state, wire_section(state));
		p.subtotal = get_edits(state, wire_section(state));
		if (!wire_require(state, p.share.version >= previous &&
						 vector_covers(sides->theirs, p.share.version) &&
						 vector_covers(sides->theirs, p.share.dot)))
			break;
		previous = p.share.version;
		buf_append(list, &p, sizeof(p));
	}
	return peer_shares_in(list);
}

static bool merge(struct object *o, struct wire *state, const struct sides *sides)
{
	const struct peer_shares theirs = get_shares(o, state, sides);
	if (!state->is_bad)
		merge_shares(o, theirs, sides, NULL);
	return !state->is_bad;
}

/* One step, because sums must not meet an operation when they are half merged. It copies nothing,
 * and reads no page of a version that has not changed. */
static bool merge_piece(struct object *o, struct object *from, const struct sides *sides,
			struct merge_cursor *cursor)
{
	if (cursor == NULL)
		merge_shares(o, describe(from), sides, NULL);
	return true;
}

/* ---- windows ---- */

/* Returns the memory of the tables that have one of the rules. */
static int64_t written_bytes(const struct filter *f, unsigned rules)
{
	struct filter_edits edits = filter_edits_of(f);
	uint64_t bytes = 0;
	for (struct filter_edit edit; f != NULL && filter_edits_next(&edits, &edit);)
		bytes += filter_rule(f->type, edit.table) & rules ? edit.len : 0;
	return (int64_t)bytes;
}

static uint64_t unwritten_bytes(const struct entry *value)
{
	const struct filter *f = filter_of(value);
	return filter_bytes_from(f, 0) - (uint64_t)written_bytes(f, FILTER_ANY_RULE);
}

/* Returns the position after about so many bytes. Unwritten pages count, since the receiver may
 * have written them. Both numbers are multiples of 8, so no sum is cut in two. */
static uint64_t position_after(const struct filter *f, uint64_t from, uint64_t bytes)
{
	enum { TABLE_BYTES = 16 };
	for (uint64_t table = from / table_position(1); f != NULL && table < f->count; table++) {
		const uint64_t start = MAX(from, byte_position(table, 0));
		const uint64_t end = byte_position(table, roundup(filter_table_bytes(f, table), 8));
		if (start + bytes < end)
			return start + bytes;
		bytes -= MIN(bytes, MAX(start, end) - start + TABLE_BYTES);
	}
	return UINT64_MAX;
}

static void put_window(const struct filter *f, struct value_window w, struct buf *out)
{
	struct filter_edit edit;
	for (uint64_t at = 0; window_next_edit(f, w, &at, &edit);)
		put_edit(&edit, out);
}

/* Returns the value of the share's version if the other node lacks an edit of it, or NULL. */
static const struct filter *unseen_value(const struct versions *v, const struct share *first,
					 const struct vector *seen)
{
	SHARES_EACH (s, v) {
		if (s->version == first->version && !vector_covers(seen, s->last))
			return share_is_first(v, first) ? version_value(v, s->version) : NULL;
	}
	return NULL;
}

/* Edits have no stamps, so a version with an unseen one is sent in full. The header tells which
 * versions are combined, so each window has it. */
static bool dump_window(struct object *o, const struct vector *seen, struct value_window *rest,
			struct buf *within, uint64_t bytes_max, struct buf *out)
{
	const struct versions v = versions_load(o);
	const uint64_t step = MIN(o->r->config.piece_bytes, bytes_max) / (v.count + 1) / 8 * 8 + 8;
	struct value_window w = *rest;
	(void)within;
	SHARES_EACH (s, &v)
		w.to = MIN(w.to, position_after(unseen_value(&v, s, seen), w.from, step));
	wire_put_varint(out, w.from);
	wire_put_varint(out, w.to);
	size_t begin = wire_begin_section(out);
	for (size_t i = 0; i < v.count && rest->from == 0 && rest->to == UINT64_MAX; i++) {
		const struct filter *value = version_value(&v, v.shares[i].version),
				    *subtotal = share_subtotal(&v, v.shares[i].dot);
		wire_put_varint(out, written_bytes(value, FILTER_ANY_RULE));
		wire_put_varint(out,
				written_bytes(subtotal != NULL ? subtotal : value, FILTER_SUMS));
	}
	wire_end_section(out, begin);
	SHARES_EACH (s, &v) {
		const struct filter *value = unseen_value(&v, s, seen);
		buf_append(out, s, sizeof(*s));
		begin = wire_begin_section(out);
		if (versions_commute(&v))
			put_window(value, (struct value_window){ 0, table_position(1) }, out);
		put_window(value, w, out);
		wire_end_section(out, begin);
		begin = wire_begin_section(out);
		put_window(vector_covers(seen, s->last) ? NULL : share_subtotal(&v, s->dot), w,
			   out);
		wire_end_section(out, begin);
	}
	rest->from = w.to;
	return true;
}

/* Returns the sizes. */
static struct wire get_window_head(struct wire *state, struct value_window *ret)
{
	ret->from = wire_varint(state);
	ret->to = wire_varint(state);
	return wire_of(wire_section(state));
}

static bool merge_window(struct object *o, struct wire *state, const struct sides *sides)
{
	struct value_window w;
	(void)get_window_head(state, &w);
	const struct peer_shares theirs = get_shares(o, state, sides);
	if (!state->is_bad)
		merge_shares(o, theirs, sides, &w);
	return !state->is_bad;
}

/* Returns by how much a version that stays grows. `sizes` has two for each of their shares. */
static int64_t version_growth(const struct versions *v, struct peer_shares theirs,
			      const int64_t *sizes, const struct sides *sides)
{
	const uint64_t version = theirs.at->share.version;
	const struct filter *ours =
		version_shares(v, version) > 0 ? version_value(v, version) : NULL;
	const bool has_subtotals = needs_subtotals(v, theirs, sides);
	int64_t growth = MAX(0, sizes[0] - written_bytes(ours, FILTER_ANY_RULE));
	bool splits = has_subtotals && version_shares(v, version) == 1, has_news = false;
	for (size_t i = 0; i < theirs.count; i++) {
		const struct share *s = &theirs.at[i].share;
		if (vector_covers(sides->ours, s->last))
			continue;
		has_news = true;
		splits &= share_find(v, version, s->dot) == NULL;
		if (has_subtotals)
			growth += sizes[2 * i + 1] -
				  written_bytes(share_subtotal(v, s->dot), FILTER_SUMS);
	}
	return has_news ? growth + (splits ? written_bytes(ours, FILTER_SUMS) : 0) : 0;
}

/* Several versions need the data beside them, which has about the size of the largest. */
static int64_t window_growth(struct object *o, struct wire *state, const struct sides *sides)
{
	const struct versions v = versions_load(o);
	struct value_window w;
	struct wire head = get_window_head(state, &w);
	const struct peer_shares theirs = get_shares(o, state, sides);
	if (state->is_bad || w.from > 0 || (head.left == 0 && theirs.count > 0))
		return 0;
	struct buf *list = replica_buffer(o->r);
	for (size_t i = 0; i < 2 * theirs.count; i++)
		wire_put_u64(list, wire_varint(&head) % BH_ARENA_STRIDE);
	const int64_t *sizes = (const void *)list->data;
	int64_t growth = 0, largest = 0, versions = 0;
	SHARES_EACH (s, &v) {
		const int64_t bytes =
			written_bytes(share_is_first(&v, s) ? version_value(&v, s->version) : NULL,
				      FILTER_ANY_RULE);
		if (vector_covers(sides->theirs, s->version) && !peer_has(theirs, s->version, 0)) {
			growth -= bytes + written_bytes(share_subtotal(&v, s->dot), FILTER_SUMS);
			continue;
		}
		versions += share_is_first(&v, s);
		largest = MAX(largest, bytes);
	}
	for (size_t i = 0; i < theirs.count; i += peer_version(theirs, i).count) {
		const uint64_t version = theirs.at[i].share.version;
		if (version_shares(&v, version) == 0 && vector_covers(sides->ours, version))
			continue;
		growth += version_growth(&v, peer_version(theirs, i), sizes + 2 * i, sides);
		versions += version_shares(&v, version) == 0;
		largest = MAX(largest, sizes[2 * i]);
	}
	return growth + (versions > 1 ? largest : 0) -
	       written_bytes(v.is_spread ? filter_of(object_data(o)) : NULL, FILTER_ANY_RULE);
}

/* A creation or a fold changes all. */
static void list_written(struct wire op, uint64_t dot, struct buf *windows, struct buf *within)
{
	const unsigned operation = wire_u8(&op);
	(void)dot;
	(void)within;
	(void)wire_varint(&op);
	(void)wire_take(&op, 2 * sizeof(uint64_t));
	if (operation != FILTER_OP_EDIT || wire_varint(&op) != 0)
		return;
	struct filter_edits edits = filter_edits_in(op.at, op.left);
	for (struct filter_edit e; filter_edits_next(&edits, &e);) {
		struct value_window w = { table_position(e.table), table_position(e.table + 1) };
		if (e.kind == FILTER_PUT || e.kind == FILTER_COMBINE)
			w = (struct value_window){ byte_position(e.table, e.offset / 8 * 8),
						   byte_position(e.table,
								 roundup(e.offset + e.len, 8)) };
		buf_append(windows, &w, sizeof(w));
	}
}

/* ---- operations ---- */

static bool apply_creation(struct versions *v, struct op *op)
{
	struct wire *in = &op->payload;
	const struct peer_share created = { .share = { op->dot, op->dot, op->dot },
					    .value = get_edits(in, wire_take(in, in->left)) };
	if (in->is_bad)
		return false;
	remove_seen(v, op->seen, (struct peer_shares){ 0 });
	adopt_version(v, (struct peer_shares){ &created, 1 });
	return true;
}

static bool apply_edit(struct versions *v, struct op *op)
{
	struct wire *in = &op->payload;
	const uint64_t version = wire_u64(in), dot = wire_u64(in), folded_dot = wire_varint(in);
	const struct filter_edits edits = get_edits(in, wire_take(in, in->left));
	if (!wire_require(in, folded_dot != dot && vector_covers(op->seen, dot)))
		return false;
	if (version_shares(v, version) == 0) {
		conflict_note(v->o, CONFLICT_CHANGE_LOST, 0, op->dot);
		return true;
	}
	struct share *folded = share_find(v, version, folded_dot);
	if (folded != NULL && share_find(v, version, dot) != NULL)
		share_fold(v, folded, dot);
	version_edit(v, (struct share){ version, dot, op->dot }, edits, false);
	return true;
}

static bool apply(struct object *o, struct op *op)
{
	struct versions v = versions_load(o);
	const unsigned operation = wire_u8(&op->payload);
	const uint64_t command = wire_varint(&op->payload);
	if (operation > FILTER_OP_EDIT ||
	    !(operation == FILTER_OP_CREATE ? apply_creation(&v, op) : apply_edit(&v, op)))
		return false;
	versions_store(&v);
	if (v.has_changed)
		set_event(o, command);
	return true;
}

/* ---- the audit ---- */

/* Part 0 is the data. Each share has two more: its version's value, and its subtotal. */
static const struct filter *part_value(const struct versions *v, uint64_t part)
{
	if (part == 0)
		return filter_of(object_data(v->o));
	const struct share *s = &v->shares[(part - 1) / 2];
	if (part % 2 == 0)
		return share_subtotal(v, s->dot);
	return v->is_spread && share_is_first(v, s) ? version_value(v, s->version) : NULL;
}

/* Leaves out zeros at the ends of pages: a subtotal's size depends on the order of edits. */
static bool digest(struct object *o, struct digest *d)
{
	const struct versions v = versions_load(o);
	struct digest_cursor *c = &d->cursor;
	if (c->part > 2 * v.count) {
		digest_add(d, o, digest_bytes(d, 0, slice_of_buf(v.memory)));
		return true;
	}
	struct filter_edits edits = { .value = part_value(&v, c->part),
				      .table = c->at,
				      .step = c->minor };
	for (const uint64_t end = d->work + DIGEST_PIECE; d->work < end; d->work++) {
		struct filter_edit edit;
		if (!filter_edits_next(&edits, &edit)) {
			*c = (struct digest_cursor){ .part = c->part + 1 };
			return false;
		}
		const struct slice bytes = { edit.bytes, filter_trim(edit.bytes, edit.len) };
		const uint64_t place =
			digest_mix(digest_mix(digest_mix(0, c->part), edit.table), edit.offset);
		if (bytes.len > 0)
			digest_add(d, o, digest_bytes(d, place, bytes));
	}
	*c = (struct digest_cursor){ c->part, edits.table, edits.step };
	return false;
}

static void name_event(struct object *o, const struct effect *e, unsigned hint)
{
	(void)hint;
	set_event(o, e->offset);
}

static const struct window_type windows = { dump_window, merge_window, list_written,
					    .growth = window_growth };

#define FILTER_METHODS \
	OBJECT_METHODS(record, record_removal, apply, dump, merge, digest, convert, \
		       outlives_removal), \
		.merge_piece = merge_piece, .windows = &windows, \
		.unwritten_bytes = unwritten_bytes, .drop_derived = record_removal, \
		.name_event = name_event

const struct object_type bloom_object = { FILTER_METHODS };
const struct object_type cuckoo_object = { FILTER_METHODS };
const struct object_type cms_object = { FILTER_METHODS };
const struct object_type topk_object = { FILTER_METHODS };
