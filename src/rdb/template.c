/* The compact hashes of Redis 8.10. Hashes with the same field names share them as a template.
 *
 * A file defines its templates before the keys, and its values refer to them by id:
 *
 *   242  id | count | the names, as strings
 *   30   a string with a listpack: id, value, …
 *   32   id | the values, as strings
 *
 * A payload, as in RESTORE, has the names itself:
 *
 *   29   names | a string with a listpack: an id that means nothing, value, …
 *   31   names | the values, as strings
 *
 *   names: 0 | a string with a listpack; or 1 | count | strings
 *
 * The reader of a file turns each value into such a payload, so its callers need no templates. */
#include <stdlib.h>

#include "file-local.h"

enum { NAMES_PACKED = 0, NAMES_PLAIN = 1 };
#define TEMPLATES_BYTES_MAX (256u << 20)

/* ---- payloads ---- */

/* Names or values: the elements of a listpack, or else the strings in `plain`. */
struct texts {
	bool is_packed;
	struct rdb_string pack;
	struct rdb_listpack lp;
	struct rdb_reader plain;
};

static bool open_packed(struct texts *t, struct rdb_reader *r)
{
	t->is_packed = true;
	return rdb_get_string(r, &t->pack) && rdb_listpack_open(&t->pack, &t->lp);
}

/* Release the string with rdb_string_fini(), also after false. */
static bool next_text(struct texts *t, struct rdb_string *ret)
{
	if (!t->is_packed)
		return rdb_get_string(&t->plain, ret);
	const uint8_t *at = rdb_listpack_next(&t->lp);
	if (at != NULL)
		ret->bytes = pack_text(at, ret->digits, &ret->len);
	return at != NULL;
}

/* Moves the reader behind the names. */
static bool open_names(struct texts *names, struct rdb_reader *r, uint64_t *ret_count)
{
	uint64_t format;
	if (!rdb_get_len(r, &format) || format > NAMES_PLAIN)
		return false;
	if (format == NAMES_PACKED) {
		const bool is_open = open_packed(names, r);
		*ret_count = names->lp.count;
		return is_open;
	}
	bool is_good = rdb_get_len(r, ret_count);
	names->plain = *r;
	for (uint64_t i = 0; is_good && i < *ret_count; i++) {
		struct rdb_string name;
		is_good = rdb_get_string(r, &name);
		rdb_string_fini(&name);
	}
	return is_good;
}

bool rdb_template_read(struct rdb_reader *r, uint8_t kind, rdb_field_fn take, void *arg)
{
	struct texts names = { 0 }, values = { 0 };
	uint64_t count = 0;
	bool is_good = open_names(&names, r, &count) && count > 0;
	values.plain = *r;
	if (is_good && kind == RDB_HASH_TEMPLATE_LISTPACK)
		is_good = open_packed(&values, &values.plain) && values.lp.count == 1 + count &&
			  pack_get(rdb_listpack_next(&values.lp)).bytes == NULL;
	for (uint64_t i = 0; is_good && i < count; i++) {
		struct rdb_string name = { 0 }, value = { 0 };
		is_good = next_text(&names, &name) && next_text(&values, &value) &&
			  take(arg, i, &name, &value);
		rdb_string_fini(&name);
		rdb_string_fini(&value);
	}
	*r = values.plain;
	rdb_string_fini(&names.pack);
	rdb_string_fini(&values.pack);
	return is_good;
}

/* ---- the templates of a file ---- */

struct hash_template {
	uint64_t id, count;
	size_t at, len; /* of the strings in f->template_names */
};

static bool pass_strings(struct rdb_file *f, uint64_t n)
{
	while (n > 0 && rdb_file_pass_string(f))
		n--;
	return n == 0;
}

bool rdb_file_note_template(struct rdb_file *f)
{
	struct hash_template t = { .at = f->template_names.len };
	if (f->are_templates_sorted)
		return rdb_file_fail(f, "a hash template follows the hashes that use templates");
	if (!rdb_file_len(f, &t.id) || !rdb_file_len(f, &t.count))
		return false;
	rdb_file_release(f);
	if (t.count == 0 || !pass_strings(f, t.count))
		return rdb_file_fail(f, "a hash template has no fields");
	const uint8_t *names = input_held(f->in, &t.len);
	if (f->is_dropping || f->templates.len + t.at + t.len > TEMPLATES_BYTES_MAX)
		return rdb_file_fail(f, "the hash templates exceed 256 MiB");
	buf_append(&f->template_names, names, t.len);
	buf_append(&f->templates, &t, sizeof(t));
	return true;
}

static int by_id(const void *a, const void *b)
{
	const struct hash_template *x = a, *y = b;
	return (x->id > y->id) - (x->id < y->id);
}

/* Returns NULL, and fails the file, unless exactly one template has the id. */
static const struct hash_template *find_template(struct rdb_file *f, uint64_t id)
{
	struct hash_template *all = (void *)f->templates.data, wanted = { .id = id };
	const size_t n = f->templates.len / sizeof(*all);
	if (n > 0 && !f->are_templates_sorted)
		qsort(all, n, sizeof(*all), by_id);
	f->are_templates_sorted = true;
	const struct hash_template *t =
		n > 0 ? bsearch(&wanted, all, n, sizeof(*all), by_id) : NULL;
	if (t != NULL && (t == all || t[-1].id != id) && (t == all + n - 1 || t[1].id != id))
		return t;
	(void)rdb_file_fail(f, "the hash's template is missing, or defined twice");
	return NULL;
}

/* ---- the values of a file ---- */

/* Reads the id from the listpack that the input holds. */
static bool get_packed_id(struct rdb_file *f, uint64_t *ret)
{
	size_t n;
	const uint8_t *p = input_held(f->in, &n);
	struct rdb_reader r = { .p = p, .end = p + n, .string_max = f->value_max };
	struct texts values = { 0 };
	bool is_good = open_packed(&values, &r) && values.lp.count > 0;
	if (is_good) {
		const struct pack_value id = pack_get(values.lp.at);
		is_good = id.bytes == NULL;
		*ret = (uint64_t)id.number;
	}
	rdb_string_fini(&values.pack);
	return is_good || rdb_file_fail(f, "corrupt compact hash");
}

/* Leaves the values in the input. Returns their template; NULL if they are dropped or corrupt. */
static const struct hash_template *pass_values(struct rdb_file *f)
{
	uint64_t id = 0;
	if (f->kind == RDB_HASH_TEMPLATE_LISTPACK_REF)
		return rdb_file_pass_string(f) && !f->is_dropping && get_packed_id(f, &id)
			       ? find_template(f, id)
			       : NULL;
	const struct hash_template *t = rdb_file_len(f, &id) ? find_template(f, id) : NULL;
	rdb_file_release(f);
	return t != NULL && pass_strings(f, t->count) && !f->is_dropping ? t : NULL;
}

bool rdb_file_template_value(struct rdb_file *f)
{
	const struct hash_template *t = pass_values(f);
	size_t n;
	if (t == NULL)
		return f->error == NULL;
	const uint8_t *values = input_held(f->in, &n);
	buf_clear(&f->text);
	rdb_put_len(&f->text, NAMES_PLAIN);
	rdb_put_len(&f->text, t->count);
	buf_append(&f->text, f->template_names.data + t->at, t->len);
	buf_append(&f->text, values, n);
	f->kind = f->kind == RDB_HASH_TEMPLATE_LISTPACK_REF ? RDB_HASH_TEMPLATE_LISTPACK
							    : RDB_HASH_TEMPLATE_ARRAY;
	f->collection = RDB_COLLECTION_HASH;
	f->fit = f->text.len > f->whole_max ? RDB_VALUE_LARGE : RDB_VALUE_WHOLE;
	f->value = (const uint8_t *)f->text.data;
	f->value_len = f->text.len;
	return true;
}

struct visitor {
	rdb_element_fn visit;
	void *arg;
};

static bool give(void *arg, uint64_t n, const struct rdb_string *name,
		 const struct rdb_string *value)
{
	const struct visitor *v = arg;
	const struct rdb_element e = { .bytes = name->bytes,
				       .len = name->len,
				       .value = value->bytes,
				       .value_len = value->len };
	(void)n;
	v->visit(&e, v->arg);
	return true;
}

bool rdb_file_template_fields(struct rdb_file *f, rdb_element_fn visit, void *arg)
{
	struct rdb_reader r = { .p = f->value,
				.end = f->value + f->value_len,
				.string_max = f->value_max };
	return rdb_template_read(&r, f->kind, give, &(struct visitor){ visit, arg }) ||
	       rdb_file_fail(f, "corrupt compact hash");
}
