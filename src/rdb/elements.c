/* Large values, element by element. A list lies in the file as nodes that hold many elements each.
 * */
#include "file-local.h"

#include <math.h>

struct taking {
	struct rdb_file *f;
	const struct rdb_form *form;
	struct rdb_reader at; /* the present element */
	uint64_t earliest;    /* what the expiries of fields count from */
	rdb_element_fn visit;
	void *arg;
};

/* A node of a list, or a whole set, hash or sorted set in one string. */
static bool give_packed(struct taking *t, struct rdb_string *s)
{
	const bool has_score = t->f->collection == RDB_COLLECTION_ZSET;
	const bool has_value = has_score || t->f->collection == RDB_COLLECTION_HASH;
	const bool has_expiry = t->f->kind == RDB_HASH_LISTPACK_EX;
	struct rdb_packed z;
	struct rdb_string name, value = { 0 };
	if (!rdb_packed_open(&z, t->f->kind, s) || z.count % (1u + has_value + has_expiry) != 0)
		return false;
	while (rdb_packed_next(&z, &name)) {
		if (has_value)
			(void)rdb_packed_next(&z, &value);
		struct rdb_element e = { .bytes = name.bytes,
					 .len = name.len,
					 .value = value.bytes,
					 .value_len = value.len };
		if ((has_score &&
		     !num_parse_double((const char *)e.value, e.value_len, &e.score)) ||
		    (has_expiry && !rdb_packed_expiry(&z, &e.expire_ms)))
			return false;
		t->visit(&e, t->arg);
	}
	return true;
}

static bool get_score(struct taking *t, double *ret)
{
	uint8_t len;
	if (!t->form->has_score)
		return rdb_get_double(&t->at, ret);
	if (!rdb_get_byte(&t->at, &len) || len == RDB_SCORE_NAN)
		return false;
	if (len >= RDB_SCORE_PLUS_INF) {
		*ret = len == RDB_SCORE_PLUS_INF ? INFINITY : -INFINITY;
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
	if (!t->form->is_counted || t->f->kind == RDB_LIST_QUICKLIST ||
	    (t->f->kind == RDB_LIST_QUICKLIST_2 && number == RDB_NODE_LISTPACK))
		return give_packed(t, &s[0]);
	if (t->f->kind == RDB_LIST_QUICKLIST_2 && number != RDB_NODE_PLAIN)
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
	if (!rdb_file_number(f, t.form->head, &t.earliest) ||
	    (t.form->is_counted && !rdb_file_len(f, &n)))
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
