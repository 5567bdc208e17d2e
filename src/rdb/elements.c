/* Large values, element by element. A list lies in the file as nodes that hold many elements each.
 * */
#include "file-local.h"

#include <math.h>

enum {
	NODE_PLAIN = 1,
	NODE_PACKED = 2,
	SCORE_NAN = 253,
	SCORE_INF = 254,
	SCORE_NEGATIVE_INF = 255,
};

struct taking {
	struct rdb_file *f;
	const struct rdb_form *form;
	struct rdb_reader at; /* the present element */
	uint64_t earliest;    /* what the expiries of fields count from */
	rdb_element_fn visit;
	void *arg;
};

static bool give_ziplist(struct taking *t, const struct rdb_string *s)
{
	struct rdb_packed z;
	struct rdb_string one;
	if (!rdb_ziplist_open(&z, s->bytes, s->len))
		return false;
	while (rdb_ziplist_next(&z, &one))
		t->visit(&(struct rdb_element){ .bytes = one.bytes, .len = one.len }, t->arg);
	return true;
}

static bool give_listpack(struct taking *t, struct rdb_string *s)
{
	struct rdb_listpack lp;
	const uint8_t *at;
	if (!rdb_listpack_open(s, &lp))
		return false;
	while ((at = rdb_listpack_next(&lp)) != NULL) {
		char digits[PACK_DIGITS_MAX];
		struct rdb_element e = { 0 };
		e.bytes = pack_text(at, digits, &e.len);
		t->visit(&e, t->arg);
	}
	return true;
}

static bool give_intset(struct taking *t, const struct rdb_string *s)
{
	struct rdb_intset set;
	if (!rdb_intset_open(s, &set))
		return false;
	for (uint64_t i = 0; i < set.count; i++) {
		char digits[NUM_I64_MAX];
		struct rdb_element e = { .bytes = (const uint8_t *)digits };
		e.len = num_format_i64(digits, rdb_intset_get(&set, i));
		t->visit(&e, t->arg);
	}
	return true;
}

/* A whole set, hash or sorted set in one listpack. */
static bool give_compact(struct taking *t, struct rdb_string *s)
{
	const enum rdb_collection what = t->f->collection;
	const bool has_expiry = t->f->kind == RDB_HASH_LISTPACK_EX;
	const unsigned width = what == RDB_COLLECTION_SET ? 1 : 2u + has_expiry;
	struct rdb_listpack lp;
	const uint8_t *at;
	if (!rdb_listpack_open(s, &lp) || lp.count % width != 0)
		return false;
	while ((at = rdb_listpack_next(&lp)) != NULL) {
		char digits[2][PACK_DIGITS_MAX];
		struct rdb_element e = { 0 };
		e.bytes = pack_text(at, digits[0], &e.len);
		if (width > 1)
			e.value = pack_text(rdb_listpack_next(&lp), digits[1], &e.value_len);
		if (what == RDB_COLLECTION_ZSET &&
		    !num_parse_double((const char *)e.value, e.value_len, &e.score))
			return false;
		if (has_expiry) {
			struct pack_value expiry = pack_get(rdb_listpack_next(&lp));
			if (expiry.bytes != NULL || expiry.number < 0)
				return false;
			e.expire_ms = (uint64_t)expiry.number;
		}
		t->visit(&e, t->arg);
	}
	return true;
}

static bool get_score(struct taking *t, double *ret)
{
	uint8_t len;
	if (!t->form->has_score)
		return rdb_get_double(&t->at, ret);
	if (!rdb_get_byte(&t->at, &len) || len == SCORE_NAN)
		return false;
	if (len >= SCORE_INF) {
		*ret = len == SCORE_INF ? INFINITY : -INFINITY;
		return true;
	}
	return rdb_rest(&t->at) == len && num_parse_double((const char *)t->at.p, len, ret);
}

/* The element in t->at, whose strings have been decoded. */
static bool give(struct taking *t, uint64_t number, struct rdb_string s[2])
{
	struct rdb_element e = {
		.bytes = s[0].bytes, .len = s[0].len, .value = s[1].bytes, .value_len = s[1].len
	};
	if (t->f->kind == RDB_SET_INTSET)
		return give_intset(t, &s[0]);
	if (!t->form->is_counted)
		return give_compact(t, &s[0]);
	if (t->f->kind == RDB_LIST_QUICKLIST)
		return give_ziplist(t, &s[0]);
	if (t->f->kind == RDB_LIST_QUICKLIST_2 && number == NODE_PACKED)
		return give_listpack(t, &s[0]);
	if (t->f->kind == RDB_LIST_QUICKLIST_2 && number != NODE_PLAIN)
		return false;
	if (t->f->kind == RDB_HASH_METADATA && number != 0)
		e.expire_ms = t->earliest + number - 1;
	if (t->f->kind == RDB_HASH_VALKEY && !rdb_get_valkey_expiry(&t->at, &e.expire_ms))
		return false;
	if (t->f->collection == RDB_COLLECTION_ZSET && !get_score(t, &e.score))
		return false;
	t->visit(&e, t->arg);
	return true;
}

static bool take_element(struct taking *t)
{
	size_t n;
	const uint8_t *p = input_held(t->f->in, &n);
	struct rdb_string s[2] = { { 0 } };
	uint64_t number = 0;
	t->at = (struct rdb_reader){ .p = p, .end = p + n, .string_max = t->f->value_max };
	bool is_good = t->form->numbers == 0 || rdb_get_len(&t->at, &number);
	for (unsigned i = 0; is_good && i < t->form->strings; i++)
		is_good = rdb_get_string(&t->at, &s[i]);
	is_good = is_good && give(t, number, s);
	rdb_string_fini(&s[0]);
	rdb_string_fini(&s[1]);
	return is_good || rdb_file_fail(t->f, "corrupt element");
}

static bool take_elements(struct rdb_file *f, rdb_element_fn visit, void *arg)
{
	struct taking t = { .f = f, .form = rdb_form_of(f->kind), .visit = visit, .arg = arg };
	uint64_t n = 1;
	const uint8_t *p = rdb_file_take(f, t.form->head);
	if (p == NULL)
		return false;
	for (unsigned i = 0; i < t.form->head; i++)
		t.earliest |= (uint64_t)p[i] << 8 * i;
	if (t.form->is_counted && !rdb_file_len(f, &n))
		return false;
	rdb_file_release(f);
	for (; n > 0; n--) {
		if (!rdb_file_pass_element(f, t.form))
			return false;
		if (!f->is_dropping && !take_element(&t))
			return false;
		rdb_file_release(f);
	}
	return true;
}

bool rdb_file_elements(struct rdb_file *f, rdb_element_fn visit, void *arg)
{
	const struct rdb_form *form = rdb_form_of(f->kind);
	if (form->take ? !form->take(f, visit, arg) : !take_elements(f, visit, arg))
		return false;
	if (f->is_dropping)
		f->fit = RDB_VALUE_TOO_LONG;
	return !f->is_dropping;
}
