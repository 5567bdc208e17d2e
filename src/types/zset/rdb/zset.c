/* Sorted sets in RDB files. The kinds that are read:
 *
 *   ZSET            count, then member and score as text, with a length byte for the text
 *   ZSET_2          count, then member and score as a double
 *   ZSET_LISTPACK   a listpack in a string: member, score, member, score …
 *   ZSET_ZIPLIST    the same in the format before listpacks
 *
 * The order of members does not matter: it is made anew, and duplicates are refused.
 */
#include <math.h>
#include <stdlib.h>

#include "bulkhead/base/mem.h"
#include "type.h"
#include "types/zset/store/mutate_zset.h"

enum {
	MEMBER_BYTES_MIN = 2,  /* of a member with its score, in any kind */
	MEMBER_OVERHEAD = 128, /* of a member in memory, tables included */
	SCORE_TEXT_MAX = 64,
};

/* The members that were read, with the strings that own their bytes. */
struct members {
	struct zset_element *elements;
	struct rdb_string *strings;
	uint64_t n, cap;
};

static bool members_init(struct members *m, struct rdb_target *t, uint64_t cap)
{
	*m = (struct members){ .cap = cap };
	if (!rdb_may_take(t, (cap + 1) * (sizeof(*m->elements) + sizeof(*m->strings)), 0))
		return false;
	m->elements = mem_calloc(cap + 1, sizeof(*m->elements));
	m->strings = mem_calloc(cap + 1, sizeof(*m->strings));
	return true;
}

static void members_fini(struct members *m)
{
	for (uint64_t i = 0; m->strings != NULL && i < m->n; i++)
		rdb_string_fini(&m->strings[i]);
	mem_free(m->strings);
	mem_free(m->elements);
}

static int compare(const void *a, const void *b)
{
	return zset_compare(a, b);
}

static int compare_bytes(const void *a, const void *b)
{
	const struct zset_element *x = a, *y = b;
	return zset_compare_bytes(x->bytes, x->len, y->bytes, y->len);
}

static bool has_duplicates(struct members *m)
{
	qsort(m->elements, m->n, sizeof(*m->elements), compare_bytes);
	for (uint64_t i = 1; i < m->n; i++)
		if (compare_bytes(&m->elements[i - 1], &m->elements[i]) == 0)
			return true;
	return false;
}

static bool store(struct rdb_target *t, struct members *m)
{
	uint64_t bytes = 0;
	for (uint64_t i = 0; i < m->n; i++) {
		if (isnan(m->elements[i].score))
			return false;
		bytes += m->elements[i].len + MEMBER_OVERHEAD;
	}
	if (has_duplicates(m) || !rdb_may_take(t, bytes, m->n * 2 + 1))
		return false;
	qsort(m->elements, m->n, sizeof(*m->elements), compare);
	if (m->n > 0)
		t->entry = mut_zset_build(t->sh, t->db, t->key, m->elements, m->n, NULL);
	return true;
}

/* ---- one member after the other ---- */

static bool text_score(const void *text, uint64_t len, double *ret)
{
	return len < SCORE_TEXT_MAX && num_parse_double(text, len, ret);
}

static bool get_text_score(struct rdb_reader *r, double *ret)
{
	uint8_t len;
	if (!rdb_get_byte(r, &len) || len == RDB_SCORE_NAN)
		return false;
	if (len == RDB_SCORE_PLUS_INF || len == RDB_SCORE_MINUS_INF) {
		*ret = len == RDB_SCORE_PLUS_INF ? INFINITY : -INFINITY;
		return true;
	}
	if (len > rdb_rest(r) || !text_score(r->p, len, ret))
		return false;
	r->p += len;
	return true;
}

static bool get_members(struct members *m, uint8_t kind, struct rdb_reader *r)
{
	for (; m->n < m->cap; m->n++) {
		struct rdb_string *s = &m->strings[m->n];
		struct zset_element *e = &m->elements[m->n];
		if (!rdb_get_string(r, s)) {
			rdb_string_fini(s);
			return false;
		}
		e->bytes = s->bytes;
		e->len = s->len;
		if (kind == RDB_ZSET_2 ? !rdb_get_double(r, &e->score)
				       : !get_text_score(r, &e->score)) {
			rdb_string_fini(s);
			return false;
		}
	}
	return true;
}

/* ---- packs ---- */

/* Numbers among the members are written to the strings' digits, so these are filled in place. */
static bool get_packed(struct members *m, struct rdb_packed *z)
{
	struct rdb_string score;
	for (; rdb_packed_next(z, &m->strings[m->n]); m->n++) {
		struct zset_element *e = &m->elements[m->n];
		e->bytes = m->strings[m->n].bytes;
		e->len = m->strings[m->n].len;
		if (!rdb_packed_next(z, &score) || !text_score(score.bytes, score.len, &e->score))
			return false;
	}
	return true;
}

static bool read_pack(struct rdb_target *t, uint8_t kind, struct rdb_reader *r)
{
	struct members m = { 0 };
	struct rdb_string s;
	struct rdb_packed z;
	bool is_good = rdb_get_string(r, &s) && rdb_packed_open(&z, kind, &s) && z.count > 0 &&
		       z.count % 2 == 0 && members_init(&m, t, z.count / 2) && get_packed(&m, &z) &&
		       store(t, &m);
	members_fini(&m);
	rdb_string_fini(&s);
	return is_good;
}

/* ---- whole values ---- */

/* From the highest score down, as Redis does. */
static void write_slice(struct buf *out, const struct entry *e, const struct rdb_sliced *whole,
			unsigned version)
{
	uint64_t n = zset_count(e);
	struct zset_iter it;
	struct zset_element element;
	(void)whole;
	(void)version;
	zset_iter_init(&it, e, n - 1, true);
	while (zset_iter_next(&it, &element)) {
		rdb_put_string(out, element.bytes, element.len);
		rdb_put_double(out, element.score);
	}
}

static void write_head(struct buf *out, const struct rdb_sliced *whole, unsigned version)
{
	(void)version;
	rdb_put_byte(out, RDB_ZSET_2);
	rdb_put_len(out, whole->elements);
}

static void rdb_write_zset(struct buf *out, const struct entry *e)
{
	if (entry_encoding(e) == ENCODING_LISTPACK) {
		rdb_put_byte(out, RDB_ZSET_LISTPACK);
		rdb_put_listpack(out, entry_value(e));
	} else {
		const struct rdb_sliced whole = { .elements = zset_count(e) };
		write_head(out, &whole, RDB_VERSION_WRITTEN);
		write_slice(out, e, &whole, RDB_VERSION_WRITTEN);
	}
}

static bool rdb_read_zset(struct rdb_target *t, uint8_t kind, struct rdb_reader *r)
{
	struct members m;
	uint64_t n;
	if (kind == RDB_ZSET_LISTPACK || kind == RDB_ZSET_ZIPLIST)
		return read_pack(t, kind, r);
	if (!rdb_get_len(r, &n) || n > rdb_rest(r) / MEMBER_BYTES_MIN)
		return false;
	bool is_good = members_init(&m, t, n) && get_members(&m, kind, r) && store(t, &m);
	members_fini(&m);
	return is_good;
}

static bool read_compact(struct rdb_target *t, uint8_t kind, struct rdb_reader r)
{
	const struct rdb_shape shape = {
		.type = TYPE_ZSET,
		.width = 2,
		.members_max = t->sh->limits.zset_listpack_entries,
		.text_max = t->sh->limits.zset_listpack_value,
		.has_scores = true,
	};
	return kind == RDB_ZSET_LISTPACK && rdb_store_pack(t, r, shape);
}

static const struct rdb_form forms[RDB_KIND__COUNT] = {
	[RDB_ZSET] = { FORM_MANY(RDB_COLLECTION_ZSET, 1), .has_score = true },
	[RDB_ZSET_2] = { FORM_MANY(RDB_COLLECTION_ZSET, 1), .tail_bytes = sizeof(double) },
	[RDB_ZSET_ZIPLIST] = { FORM_ONE_STRING },
	[RDB_ZSET_LISTPACK] = { FORM_PACKED(RDB_COLLECTION_ZSET) },
};

const struct rdb_type zset_rdb = {
	RDB_METHODS(rdb_write_zset, rdb_read_zset, forms),
	.write_head = write_head,
	.write_slice = write_slice,
	.slice_removal = EFFECT_ZSET_REMOVE,
	.read_compact = read_compact,
};
