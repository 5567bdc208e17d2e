/* Stores a filter's versions and shares; the layout is in versions.h.
 *
 * Invariant: a version's sums equal the sum of its subtotals, and the data is a function of the
 * versions' values.
 */
#include "types/filter/crdt/versions.h"

#include <sys/param.h>

#include "bulkhead/base/fault.h"
#include "bulkhead/base/num.h"
#include "cell/cell-local.h"
#include "object/object-local.h"

/* ---- places ---- */

struct place {
	unsigned db;
	struct key key;
};

static struct place data_place(const struct versions *v)
{
	return (struct place){ v->o->data_db, *v->o->key };
}

static struct place derived_place(const struct versions *v, uint64_t number)
{
	return (struct place){ hidden_db(v->o->db, HIDDEN_DERIVED),
			       object_derive_key(v->o, number, replica_buffer(v->o->r)) };
}

static struct place version_place(const struct versions *v, uint64_t version)
{
	return v->is_spread ? derived_place(v, version) : data_place(v);
}

static struct place subtotal_place(const struct versions *v, uint64_t dot)
{
	return derived_place(v, ~dot);
}

/* A peer's copy of a partition can have any value in a hidden database. */
static struct entry *find(const struct versions *v, struct place p)
{
	struct entry *e = keyspace_find(v->o->sh, p.db, &p.key);
	return e != NULL && entry_type(e) == v->o->type ? e : NULL;
}

static void drop(const struct versions *v, struct place p)
{
	object_drop(v->o, p.db, &p.key);
}

enum start { FROM_PRESENT, FROM_NOTHING };

static void begin(const struct versions *v, const struct place *p, enum start start,
		  struct filter_editor *ed)
{
	struct entry *e = find(v, *p);
	if (e == NULL)
		drop(v, *p);
	filter_begin(ed, v->o->sh, p->db, &p->key, e);
	if (e == NULL || start == FROM_NOTHING)
		filter_clear(ed, v->o->type);
}

static void write_edits(const struct versions *v, struct place p, enum start start,
			struct filter_edits edits, unsigned rules)
{
	struct filter_editor ed;
	begin(v, &p, start, &ed);
	filter_edit_all(&ed, edits, rules);
	(void)filter_end(&ed);
}

/* ---- windows ---- */

bool window_next_edit(const struct filter *f, struct value_window w, uint64_t *at,
		      struct filter_edit *ret)
{
	while (f != NULL && MAX(*at, w.from) < MIN(w.to, table_position(f->count))) {
		const uint64_t table = MAX(*at, w.from) / table_position(1);
		const uint64_t bytes = filter_table_bytes(f, table);
		const uint64_t offset = *at - byte_position(table, 0);
		if (*at <= table_position(table) && bytes > 0) {
			*at = MAX(w.from, byte_position(table, 0));
			*ret = (struct filter_edit){ FILTER_GROW, table, bytes, NULL, 0 };
			return true;
		}
		if (offset >= bytes) {
			*at = table_position(table + 1);
			continue;
		}
		const uint64_t len = MIN(FILTER_PAGE_BYTES - offset % FILTER_PAGE_BYTES,
					 MIN(bytes - offset, w.to - *at));
		*at += len;
		*ret = (struct filter_edit){ FILTER_COMBINE, table, offset,
					     filter_peek(f, table, offset), len };
		if (ret->bytes != NULL)
			return true;
	}
	return false;
}

static void clear_window(struct filter_editor *ed, struct value_window w, unsigned rules)
{
	static const uint8_t zeros[FILTER_PAGE_BYTES];
	struct filter_edit edit;
	for (uint64_t at = 0; window_next_edit(ed->value, w, &at, &edit);) {
		if (!(filter_rule(ed->value->type, edit.table) & rules))
			at = table_position(edit.table + 1);
		else if (edit.kind != FILTER_GROW)
			filter_edit(ed, &(struct filter_edit){ FILTER_PUT, edit.table, edit.offset,
							       zeros, edit.len });
		else if (w.from <= table_position(edit.table))
			filter_drop(ed, edit.table);
	}
}

static void combine_window(struct filter_editor *ed, const struct filter *from,
			   struct value_window w)
{
	struct filter_edit edit;
	for (uint64_t at = 0; window_next_edit(from, w, &at, &edit);)
		filter_edit(ed, &edit);
}

/* ---- shares ---- */

struct share *share_find(const struct versions *v, uint64_t version, uint64_t dot)
{
	SHARES_EACH (s, v) {
		if (s->version == version && s->dot == dot)
			return s;
	}
	return NULL;
}

static bool precedes(const struct share *a, const struct share *b)
{
	return a->version != b->version ? a->version < b->version : a->dot < b->dot;
}

void share_put(struct versions *v, struct share share)
{
	struct share *s = share_find(v, share.version, share.dot);
	if (s == NULL) {
		buf_append(v->memory, &share, sizeof(share));
		v->shares = (void *)v->memory->data;
		for (s = &v->shares[v->count++]; s > v->shares && precedes(&share, s - 1); s--)
			*s = s[-1];
	}
	*s = share;
	v->has_changed = true;
}

void share_remove(struct versions *v, struct share *s)
{
	drop(v, subtotal_place(v, s->dot));
	v->memory->len = --v->count * sizeof(*s);
	memmove(s, s + 1, (size_t)(v->shares + v->count - s) * sizeof(*s));
	v->has_changed = true;
}

const struct filter *share_subtotal(const struct versions *v, uint64_t dot)
{
	return filter_of(find(v, subtotal_place(v, dot)));
}

void share_set_subtotal(const struct versions *v, uint64_t dot, struct filter_edits sums,
			struct value_window w)
{
	const struct place p = subtotal_place(v, dot);
	struct filter_editor ed;
	begin(v, &p, FROM_PRESENT, &ed);
	clear_window(&ed, w, FILTER_SUMS);
	filter_edit_all(&ed, sums, FILTER_SUMS);
	(void)filter_end(&ed);
}

size_t version_shares(const struct versions *v, uint64_t version)
{
	size_t count = 0;
	SHARES_EACH (s, v)
		count += s->version == version;
	return count;
}

/* Returns NULL unless the version has exactly one. */
static const struct share *sole_share(const struct versions *v, uint64_t version)
{
	SHARES_EACH (s, v) {
		if (s->version == version)
			return version_shares(v, version) == 1 ? s : NULL;
	}
	return NULL;
}

void version_split(struct versions *v, uint64_t version)
{
	const struct share *sole = sole_share(v, version);
	if (sole != NULL)
		share_set_subtotal(v, sole->dot, filter_edits_of(version_value(v, version)),
				   WINDOW_ALL);
}

static void drop_sole_subtotal(const struct versions *v, uint64_t version)
{
	const struct share *sole = sole_share(v, version);
	if (sole != NULL)
		drop(v, subtotal_place(v, sole->dot));
}

void share_fold(struct versions *v, struct share *from, uint64_t into)
{
	const uint64_t version = from->version;
	write_edits(v, subtotal_place(v, into), FROM_PRESENT,
		    filter_edits_of(share_subtotal(v, from->dot)), FILTER_SUMS);
	share_remove(v, from);
	drop_sole_subtotal(v, version);
}

/* Commands never add more than a word can take, so no borrow crosses from one word to the next. */
static void subtract_from_subtotal(const struct versions *v, uint64_t dot,
				   struct filter_edits edits)
{
	const struct place p = subtotal_place(v, dot);
	struct filter_editor ed;
	uint8_t rest[FILTER_PAGE_BYTES];
	begin(v, &p, FROM_PRESENT, &ed);
	for (struct filter_edit edit; filter_edits_next(&edits, &edit);) {
		if (edit.kind != FILTER_COMBINE)
			continue;
		filter_read(ed.value, edit.table, edit.offset, edit.len, rest);
		for (unsigned i = 0, borrow = 0; i < edit.len; i++) {
			const unsigned taken = edit.bytes[i] + borrow;
			borrow = rest[i] < taken;
			rest[i] = (uint8_t)(rest[i] - taken);
		}
		edit.kind = FILTER_PUT;
		edit.bytes = rest;
		filter_edit(&ed, &edit);
	}
	(void)filter_end(&ed);
}

static void add_to_subtotal(const struct versions *v, struct share share, struct filter_edits edits)
{
	const struct filter *value = version_value(v, share.version);
	const struct place p = subtotal_place(v, share.dot);
	struct filter_editor ed;
	begin(v, &p, FROM_PRESENT, &ed);
	for (uint64_t table = 0; table < value->count; table++) {
		if (filter_rule(v->o->type, table) & FILTER_SUMS)
			filter_grow(&ed, table, filter_table_bytes(value, table));
	}
	filter_edit_all(&ed, edits, FILTER_SUMS);
	(void)filter_end(&ed);
}

/* ---- versions ---- */

const struct filter *version_value(const struct versions *v, uint64_t version)
{
	return filter_of(find(v, version_place(v, version)));
}

static uint64_t latest_version(const struct versions *v)
{
	return v->shares[v->count - 1].version;
}

/* Returns true if clients read the version, alone or combined with others. */
static bool is_read(const struct versions *v, uint64_t version)
{
	uint8_t shape[FILTER_SHAPE_BYTES], latest_shape[FILTER_SHAPE_BYTES];
	if (version == latest_version(v))
		return true;
	const struct filter *value = version_value(v, version),
			    *latest = version_value(v, latest_version(v));
	if (!versions_commute(v) || value == NULL || latest == NULL)
		return false;
	filter_read(value, FILTER_HEADER, 0, sizeof(shape), shape);
	filter_read(latest, FILTER_HEADER, 0, sizeof(shape), latest_shape);
	return memcmp(shape, latest_shape, sizeof(shape)) == 0;
}

void version_add(struct versions *v, uint64_t version, struct filter_edits value)
{
	if (v->count > 0 && !v->is_spread) {
		write_edits(v, derived_place(v, latest_version(v)), FROM_NOTHING,
			    filter_edits_of(version_value(v, latest_version(v))), FILTER_ANY_RULE);
		v->is_spread = true;
	}
	write_edits(v, version_place(v, version), FROM_NOTHING, value, FILTER_ANY_RULE);
	if (v->count > 0 && !is_read(v, version))
		conflict_note_writes(v->o, version, latest_version(v));
	v->is_stale = true;
}

void version_remove(struct versions *v, uint64_t version)
{
	for (size_t i = v->count; i-- > 0;) {
		if (v->shares[i].version == version)
			share_remove(v, &v->shares[i]);
	}
	if (v->is_spread)
		drop(v, derived_place(v, version));
	v->is_spread &= v->count > 0;
	v->is_stale = true;
}

void version_edit(struct versions *v, struct share share, struct filter_edits edits, bool is_local)
{
	const bool is_in_version = is_local && !v->is_spread;
	const struct share *sole = sole_share(v, share.version);
	const bool has_subtotals = sole == NULL || sole->dot != share.dot;
	if (sole != NULL && has_subtotals) {
		version_split(v, share.version);
		if (is_in_version && !FAULT_BREAKS("filter.subtotal"))
			subtract_from_subtotal(v, sole->dot, edits);
	}
	share_put(v, share);
	if (!is_in_version)
		write_edits(v, version_place(v, share.version), FROM_PRESENT, edits,
			    FILTER_ANY_RULE);
	if (!is_local && v->is_spread && is_read(v, share.version))
		write_edits(v, data_place(v), FROM_PRESENT, edits, FILTER_ANY_RULE);
	if (has_subtotals)
		add_to_subtotal(v, share, edits);
}

void version_join(struct versions *v, uint64_t version, struct filter_edits theirs,
		  struct value_window w)
{
	const struct place p = version_place(v, version);
	struct filter_editor ed;
	drop_sole_subtotal(v, version);
	begin(v, &p, FROM_PRESENT, &ed);
	clear_window(&ed, w, FILTER_OVERWRITE | FILTER_SUMS);
	filter_edit_all(&ed, theirs,
			sole_share(v, version) != NULL ? FILTER_ANY_RULE
						       : FILTER_OVERWRITE | FILTER_OR);
	SHARES_EACH (s, v) {
		if (s->version == version)
			combine_window(&ed, share_subtotal(v, s->dot), w);
	}
	(void)filter_end(&ed);
	v->joined = w;
}

/* ---- all of them ---- */

static bool has_several(const struct versions *v)
{
	return v->count > 0 && v->shares[0].version != latest_version(v);
}

struct versions versions_load(struct object *o)
{
	struct versions v = { .o = o, .memory = replica_buffer(o->r) };
	const struct entry *meta = object_meta(o);
	buf_reserve(v.memory, sizeof(struct share));
	if (meta != NULL && entry_type(meta) == TYPE_STRING) {
		char digits[NUM_I64_MAX];
		uint64_t len;
		const uint8_t *bytes = entry_string(meta, digits, &len);
		v.count = len / sizeof(struct share);
		buf_append(v.memory, bytes, v.count * sizeof(struct share));
	}
	v.shares = (void *)v.memory->data;
	v.is_spread = has_several(&v);
	return v;
}

void versions_store_meta(const struct versions *v)
{
	const struct object *o = v->o;
	if (v->count == 0)
		object_drop(o, o->meta_db, o->key);
	else if (v->has_changed)
		(void)mut_string_set(o->sh, o->meta_db, o->key, object_meta(o), v->shares,
				     v->count * sizeof(*v->shares), TTL_NONE);
}

static void rebuild_data(const struct versions *v)
{
	const struct place p = data_place(v);
	struct filter_editor ed;
	const struct value_window w = v->is_stale ? WINDOW_ALL : v->joined;
	begin(v, &p, v->is_stale ? FROM_NOTHING : FROM_PRESENT, &ed);
	clear_window(&ed, w, FILTER_ANY_RULE);
	SHARES_EACH (s, v) {
		if (share_is_first(v, s) && is_read(v, s->version))
			combine_window(&ed, version_value(v, s->version), w);
	}
	(void)filter_end(&ed);
	if (!has_several(v))
		drop(v, derived_place(v, latest_version(v)));
}

void versions_store(struct versions *v)
{
	if (v->count == 0)
		drop(v, data_place(v));
	else if (v->is_spread && (v->is_stale || v->joined.to > 0))
		rebuild_data(v);
	versions_store_meta(v);
}
