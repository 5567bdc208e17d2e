/* Sets. Written as Redis 7.0 does: integers in one string, all others member by member. Read also
 * as listpacks, which Redis 7.2 writes. */
#include "bulkhead/base/bytes.h"
#include "type.h"
#include "types/set/store/mutate_set.h"

/* ---- writing ---- */

struct writing {
	struct buf *out;
	unsigned width; /* of integers */
};

static bool widen(struct set_member *m, void *arg)
{
	struct writing *w = arg;
	if (m->number < INT32_MIN || m->number > INT32_MAX)
		w->width = sizeof(int64_t);
	else if (w->width < sizeof(int32_t) && (m->number < INT16_MIN || m->number > INT16_MAX))
		w->width = sizeof(int32_t);
	return w->width < sizeof(int64_t);
}

static bool write_number(struct set_member *m, void *arg)
{
	const struct writing *w = arg;
	put_le(w->out, (uint64_t)m->number, w->width);
	return true;
}

static bool write_member(struct set_member *m, void *out)
{
	rdb_put_string(out, m->bytes, m->len);
	return true;
}

static void write_head(struct buf *out, const struct rdb_sliced *whole, unsigned version)
{
	(void)version;
	rdb_put_byte(out, RDB_SET);
	rdb_put_len(out, whole->elements);
}

static void write_slice(struct buf *out, const struct entry *e, const struct rdb_sliced *whole,
			unsigned version)
{
	(void)whole;
	(void)version;
	(void)set_each(e, write_member, out);
}

static void rdb_write_set(struct buf *out, const struct entry *e)
{
	struct writing w = { .out = out, .width = sizeof(int16_t) };
	uint64_t n = set_count(e);
	if (entry_encoding(e) != ENCODING_INTSET) {
		const struct rdb_sliced whole = { .elements = n };
		write_head(out, &whole, RDB_VERSION_WRITTEN);
		write_slice(out, e, &whole, RDB_VERSION_WRITTEN);
		return;
	}
	(void)set_each(e, widen, &w);
	rdb_put_byte(out, RDB_SET_INTSET);
	rdb_put_len(out, RDB_INTSET_HEAD_BYTES + n * w.width);
	put_le(out, w.width, 4);
	put_le(out, n, 4);
	(void)set_each(e, write_number, &w);
}

/* ---- reading ---- */

struct reading {
	struct rdb_target *target;
	struct set_edit ed;
	uint64_t n; /* members so far */
};

/* False also for a member that is there already: that is a damaged value. */
static bool add(struct reading *rd, const struct rdb_string *s)
{
	struct set_member m = set_member_of(s->bytes, s->len);
	return rdb_may_add(rd->target, rd->n++) && mut_set_add(&rd->ed, &m);
}

static bool read_members(struct reading *rd, struct rdb_reader *r)
{
	uint64_t n;
	/* Each member takes a byte at least. */
	if (!rdb_get_len(r, &n) || n > rdb_rest(r))
		return false;
	mut_set_expect(&rd->ed, n);
	for (; n > 0; n--) {
		struct rdb_string s;
		bool is_good = rdb_get_string(r, &s) && add(rd, &s);
		rdb_string_fini(&s);
		if (!is_good)
			return false;
	}
	return true;
}

static bool add_packed(struct reading *rd, uint8_t kind, struct rdb_string *s)
{
	struct rdb_packed z;
	struct rdb_string member;
	if (!rdb_packed_open(&z, kind, s))
		return false;
	mut_set_expect(&rd->ed, z.count);
	for (int64_t before = 0; rdb_packed_next(&z, &member); before = z.number) {
		const bool is_out_of_order =
			kind == RDB_SET_INTSET && rd->n > 0 && z.number <= before;
		if (is_out_of_order || !add(rd, &member))
			return false;
	}
	return true;
}

static bool read_packed(struct reading *rd, uint8_t kind, struct rdb_reader *r)
{
	struct rdb_string s;
	bool is_good = rdb_get_string(r, &s) && add_packed(rd, kind, &s);
	rdb_string_fini(&s);
	return is_good;
}

static bool rdb_read_set(struct rdb_target *t, uint8_t kind, struct rdb_reader *r)
{
	struct reading rd = { .target = t };
	mut_set_open(&rd.ed, t->sh, t->db, t->key, NULL);
	if (!(kind == RDB_SET ? read_members(&rd, r) : read_packed(&rd, kind, r)))
		return false;
	t->entry = mut_set_close(&rd.ed);
	return t->entry != NULL;
}

/* A payload has the width before the count, the store after it. */
static bool store_intset(struct rdb_target *t, const struct rdb_string *s)
{
	enum { INTSET_WORD = 4 };
	uint8_t bytes[RDB_COMPACT_BYTES_MAX];
	uint32_t count;
	if (s->len < 2 * INTSET_WORD || s->len > sizeof(bytes))
		return false;
	memcpy(bytes, s->bytes, s->len);
	memcpy(bytes, s->bytes + INTSET_WORD, INTSET_WORD);
	memcpy(bytes + INTSET_WORD, s->bytes, INTSET_WORD);
	memcpy(&count, bytes, sizeof(count));
	return count <= t->sh->limits.set_intset_entries &&
	       rdb_store_image(t, TYPE_SET, ENCODING_INTSET, bytes, s->len);
}

static bool read_compact(struct rdb_target *t, uint8_t kind, struct rdb_reader r)
{
	const struct rdb_shape shape = {
		.type = TYPE_SET,
		.width = 1,
		.members_max = t->sh->limits.set_listpack_entries,
		.text_max = t->sh->limits.set_listpack_value,
		.needs_text = true,
	};
	struct rdb_string s;
	if (kind != RDB_SET_INTSET)
		return kind == RDB_SET_LISTPACK && rdb_store_pack(t, r, shape);
	bool is_stored = rdb_get_string(&r, &s) && r.p == r.end && store_intset(t, &s);
	rdb_string_fini(&s);
	return is_stored;
}

static const struct rdb_form forms[RDB_KIND__COUNT] = {
	[RDB_SET] = { FORM_MANY(RDB_COLLECTION_SET, 1) },
	[RDB_SET_INTSET] = { FORM_PACKED(RDB_COLLECTION_SET) },
	[RDB_SET_LISTPACK] = { FORM_PACKED(RDB_COLLECTION_SET) },
};

const struct rdb_type set_rdb = {
	RDB_METHODS(rdb_write_set, rdb_read_set, forms),
	.write_head = write_head,
	.write_slice = write_slice,
	.slice_removal = EFFECT_SET_REMOVE,
	.read_compact = read_compact,
};
