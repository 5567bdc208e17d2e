/* Where values in an RDB file end. Numbers and strings are as in string.c; what is built of them is
 * told by the forms of the types, but for modules. */
#include "type.h"

#include "bulkhead/rdb/indexes.h"

enum {
	LEN_6 = 0,
	LEN_14 = 1,
	LEN_MASK = 0x3f,
	LEN_32 = 0x80,
	LEN_64 = 0x81,
	INT_8 = 0xc0,
	INT_32 = 0xc2,
	COMPRESSED = 0xc3,
};

/* The length whose first byte is `head`. */
static bool len_after(struct rdb_file *f, unsigned head, uint64_t *ret)
{
	unsigned more = head >> 6 == LEN_6 ? 0 : head >> 6 == LEN_14 ? 1 : head == LEN_32 ? 4 : 8;
	uint64_t v = more <= 1 ? head & LEN_MASK : 0;
	if (more == 8 && head != LEN_64)
		return rdb_file_fail(f, "unknown length encoding");
	const uint8_t *p = rdb_file_take(f, more);
	if (p == NULL)
		return false;
	for (unsigned i = 0; i < more; i++)
		v = v << 8 | p[i];
	*ret = v;
	return true;
}

bool rdb_file_len(struct rdb_file *f, uint64_t *ret)
{
	const uint8_t *p = rdb_file_take(f, 1);
	return p != NULL && len_after(f, *p, ret);
}

bool rdb_file_pass_string(struct rdb_file *f)
{
	const uint8_t *p = rdb_file_take(f, 1);
	uint64_t len = 0, plain;
	if (p == NULL)
		return false;
	unsigned head = *p;
	if (head >= INT_8 && head <= INT_32)
		return rdb_file_pass(f, 1u << (head - INT_8));
	if (head != COMPRESSED)
		return len_after(f, head, &len) && rdb_file_pass(f, len);
	if (!rdb_file_len(f, &len) || !rdb_file_len(f, &plain))
		return false;
	if (plain > f->value_max)
		f->is_dropping = true;
	return rdb_file_pass(f, len);
}

bool rdb_file_text(struct rdb_file *f, struct buf *out)
{
	size_t n;
	buf_clear(out);
	rdb_file_release(f);
	if (!rdb_file_pass_string(f))
		return false;
	if (f->is_dropping)
		return rdb_file_fail(f, "a name or string exceeds the maximum length");
	const uint8_t *p = input_held(f->in, &n);
	if (!rdb_text_read(&p, p + n, f->value_max, out))
		return rdb_file_fail(f, "corrupt string");
	rdb_file_release(f);
	return true;
}

bool rdb_file_pass_lens(struct rdb_file *f, unsigned n)
{
	uint64_t unused;
	while (n > 0 && rdb_file_len(f, &unused))
		n--;
	return n == 0;
}

/* ---- types that do not exist here ---- */

/* count | 0, or 1 and the insert position | for each element: index | tag | 8 bytes or a string */
static bool pass_array(struct rdb_file *f)
{
	enum { TEXT, INTEGER, DOUBLE, SHORT_TEXT };
	uint64_t n, has_position, tag;
	if (!rdb_file_len(f, &n) || !rdb_file_len(f, &has_position) ||
	    !rdb_file_pass_lens(f, has_position != 0))
		return false;
	for (; n > 0; n--) {
		if (!rdb_file_pass_lens(f, 1) || !rdb_file_len(f, &tag))
			return false;
		if (tag > SHORT_TEXT)
			return rdb_file_fail(f, "corrupt array element");
		if (tag == INTEGER || tag == DOUBLE ? !rdb_file_pass(f, sizeof(uint64_t))
						    : !rdb_file_pass_string(f))
			return false;
	}
	return true;
}

/* count | for each path: the path | count | so many fields, each with its value */
static bool pass_path_hash(struct rdb_file *f)
{
	uint64_t paths, fields;
	if (!rdb_file_len(f, &paths))
		return false;
	for (; paths > 0; paths--) {
		if (!rdb_file_pass_string(f) || !rdb_file_len(f, &fields))
			return false;
		for (; fields > 0; fields--)
			if (!rdb_file_pass_element(f, rdb_form_of(RDB_HASH)))
				return false;
	}
	return true;
}

/* ---- modules ---- */

static bool pass_module_data(struct rdb_file *f, bool is_kept)
{
	uint64_t piece = 0;
	for (;;) {
		bool is_good = rdb_file_len(f, &piece);
		if (!is_good || piece == RDB_FIELD_END)
			return is_good;
		if (piece == RDB_FIELD_SIGNED || piece == RDB_FIELD_UNSIGNED)
			is_good = rdb_file_pass_lens(f, 1) && rdb_file_pass(f, 0); /* value_max */
		else if (piece == RDB_FIELD_FLOAT || piece == RDB_FIELD_DOUBLE)
			is_good = rdb_file_pass(f, piece == RDB_FIELD_FLOAT ? sizeof(float)
									    : sizeof(double));
		else if (piece == RDB_FIELD_STRING)
			is_good = rdb_file_pass_string(f);
		else
			is_good = rdb_file_fail(f, "module data that cannot be skipped");
		if (!is_good)
			return false;
		if (!is_kept || f->is_dropping)
			rdb_file_release(f);
	}
}

bool rdb_file_pass_module(struct rdb_file *f)
{
	uint64_t id = 0;
	rdb_file_release(f);
	if (!rdb_file_len(f, &id))
		return false;
	rdb_module_name(id, &f->text);
	f->is_dropping = !rdb_file_is_of_search(f);
	if (!pass_module_data(f, true))
		return false;
	f->value = f->is_dropping ? NULL : input_held(f->in, &f->value_len);
	return true;
}

static bool pass_module_value(struct rdb_file *f)
{
	uint64_t id;
	if (!rdb_file_len(f, &id))
		return false;
	if (rdb_module_find(id) == NULL) {
		rdb_module_name(id, &f->text);
		f->fit = RDB_VALUE_MODULE;
		f->is_dropping = true;
	}
	return pass_module_data(f, true);
}

bool rdb_file_pass_key_metadata(struct rdb_file *f)
{
	enum { CLASS_BYTES = 4 };
	uint64_t classes;
	if (!rdb_file_len(f, &classes))
		return false;
	while (classes > 0 && rdb_file_pass(f, CLASS_BYTES) && pass_module_data(f, false))
		classes--;
	return classes == 0;
}

/* ---- values ---- */

bool rdb_file_pass_element(struct rdb_file *f, const struct rdb_form *form)
{
	if (!rdb_file_pass_lens(f, form->numbers))
		return false;
	for (unsigned i = 0; i < form->strings; i++)
		if (!rdb_file_pass_string(f))
			return false;
	if (!form->has_score)
		return rdb_file_pass(f, form->tail_bytes);
	const uint8_t *len = rdb_file_take(f, 1);
	return len != NULL && rdb_file_pass(f, *len < RDB_SCORE_NAN ? *len : 0);
}

static bool pass_elements(struct rdb_file *f, const struct rdb_form *form)
{
	uint64_t n = 1;
	if (!rdb_file_pass(f, form->head) || (form->is_counted && !rdb_file_len(f, &n)))
		return false;
	while (n > 0 && rdb_file_pass_element(f, form))
		n--;
	return n == 0;
}

/* The same for what can be taken apart; stops as soon as it is clear that it has to be. */
static bool probe_elements(struct rdb_file *f, const struct rdb_form *form)
{
	f->is_probing = true;
	bool is_good = form->pass ? form->pass(f) : pass_elements(f, form);
	f->is_probing = false;
	if (is_good || f->error != NULL)
		return is_good;
	input_rewind(f->in);
	f->is_dropping = false;
	f->fit = RDB_VALUE_LARGE;
	return true;
}

/* Returns the kind, or RDB_KIND__COUNT if the number belongs to the other product. */
static unsigned known_kind(const struct rdb_file *f)
{
	const bool is_shared = f->kind < RDB_HASH_VALKEY;
	const bool is_of_valkey = f->kind == RDB_HASH_VALKEY || f->kind == RDB_PATH_HASH_VALKEY;
	if (!is_shared && is_of_valkey != rdb_version_is_of_valkey(f->version))
		return RDB_KIND__COUNT;
	return f->kind;
}

static bool pass_value(struct rdb_file *f)
{
	const unsigned kind = known_kind(f);
	const struct rdb_form *form = rdb_form_of(kind);
	switch (kind) {
	case RDB_ARRAY:
	case RDB_PATH_HASH_VALKEY:
		if (rdb_unsupported_type(f->kind, f->version) == NULL)
			break;
		f->fit = RDB_VALUE_UNSUPPORTED;
		f->is_dropping = true;
		return kind == RDB_ARRAY ? pass_array(f) : pass_path_hash(f);
	case RDB_HASH_TEMPLATE_LISTPACK_REF:
	case RDB_HASH_TEMPLATE_ARRAY_REF:
		return rdb_file_template_value(f);
	case RDB_HASH_TEMPLATE_LISTPACK:
	case RDB_HASH_TEMPLATE_ARRAY:
		return rdb_file_fail(f, "a compact hash in the form that only DUMP writes");
	case RDB_MODULE_2:
		return pass_module_value(f);
	default:
		break;
	}
	if (form == NULL)
		return rdb_file_fail(f, "unknown value type");
	f->collection = form->collection;
	return form->collection == RDB_COLLECTION_NONE ? pass_elements(f, form)
						       : probe_elements(f, form);
}

bool rdb_file_value(struct rdb_file *f)
{
	f->fit = RDB_VALUE_WHOLE;
	f->collection = RDB_COLLECTION_NONE;
	f->value = NULL;
	if (!pass_value(f))
		return false;
	if (f->fit == RDB_VALUE_WHOLE && f->is_dropping)
		f->fit = RDB_VALUE_TOO_LONG;
	if (f->value == NULL)
		f->value = input_held(f->in, &f->value_len);
	return true;
}
