/* Documents as values of Redis' JSON module. Their fields depend on the version:
 *
 *   0   RedisJSON 1: a tree of nodes, each a type and then its value or children
 *   2   previews of RedisJSON 2: JSON text | 0, or 1 and two strings about a search index
 *   3   JSON text; every RedisJSON from 2.0 on reads it, so it is written
 *   4   CBOR */
#include <math.h>

#include "bulkhead/base/scratch.h"
#include "bulkhead/json/number.h"
#include "bulkhead/json/parse.h"
#include "bulkhead/json/print.h"
#include "type.h"
#include "types/json/store/document.h"

enum { VERSION_TREE = 0, VERSION_INDEXED = 2, VERSION_TEXT = 3, VERSION_CBOR = 4 };

static void write_json(struct buf *out, const struct entry *e)
{
	rdb_put_len(out, RDB_FIELD_STRING);
	rdb_put_len(out, json_root(e).len);
	json_print(out, json_root(e));
}

/* ---- version 0 ---- */

enum node_type {
	NODE_NULL = 0x01,
	NODE_STRING = 0x02,
	NODE_DOUBLE = 0x04,
	NODE_INTEGER = 0x08,
	NODE_BOOLEAN = 0x10, /* a string: "0" or "1" */
	NODE_OBJECT = 0x20,  /* count | members */
	NODE_ARRAY = 0x40,   /* count | nodes */
	NODE_MEMBER = 0x80,  /* name | node */
};

static bool may_grow(const struct rdb_reader *r, const struct buf *out, uint64_t bytes)
{
	return out->len <= JSON_BYTES_MAX && (bytes <= out->cap - out->len || r->target == NULL ||
					      rdb_may_take(r->target, out->cap + bytes, 1));
}

static bool print_string(struct rdb_reader *r, uint64_t type, struct buf *out)
{
	enum { ESCAPE_BYTES = 6 };
	struct rdb_string s;
	const bool is_good = rdb_get_field_string(r, &s) && may_grow(r, out, ESCAPE_BYTES * s.len);
	if (is_good && type == NODE_BOOLEAN)
		buf_append_str(out, s.len > 0 && s.bytes[0] == '1' ? "true" : "false");
	else if (is_good)
		json_encode_string(out, (struct json_bytes){ (const char *)s.bytes, s.len });
	rdb_string_fini(&s);
	return is_good;
}

static bool print_number(struct rdb_reader *r, uint64_t type, struct buf *out)
{
	char digits[JSON_NUMBER_BYTES];
	int64_t integer = 0;
	double real = 0;
	if (type == NODE_INTEGER ? !rdb_get_field_signed(r, &integer)
				 : !rdb_get_field_double(r, &real) || !isfinite(real))
		return false;
	json_print(out,
		   json_number_write(digits, type == NODE_INTEGER ? json_number_of_integer(integer)
								  : json_number_of_real(real)));
	return true;
}

static bool print_name(struct rdb_reader *r, struct buf *out)
{
	uint64_t type;
	if (!rdb_get_field_unsigned(r, &type) || type != NODE_MEMBER || !print_string(r, type, out))
		return false;
	buf_append_str(out, ":");
	return true;
}

static bool print_node(struct rdb_reader *r, unsigned depth, struct buf *out)
{
	uint64_t type, count;
	if (!rdb_get_field_unsigned(r, &type) || !may_grow(r, out, JSON_NUMBER_BYTES))
		return false;
	if (type == NODE_STRING || type == NODE_BOOLEAN)
		return print_string(r, type, out);
	if (type == NODE_INTEGER || type == NODE_DOUBLE)
		return print_number(r, type, out);
	if (type == NODE_NULL) {
		buf_append_str(out, "null");
		return true;
	}
	if ((type != NODE_OBJECT && type != NODE_ARRAY) || depth == JSON_DEPTH_MAX ||
	    !rdb_get_field_unsigned(r, &count))
		return false;
	buf_append_str(out, type == NODE_OBJECT ? "{" : "[");
	for (uint64_t i = 0; i < count; i++) {
		buf_append(out, ",", i > 0);
		if ((type == NODE_OBJECT && !print_name(r, out)) || !print_node(r, depth + 1, out))
			return false;
	}
	buf_append_str(out, type == NODE_OBJECT ? "}" : "]");
	return true;
}

/* ---- all versions ---- */

static bool skip_string(struct rdb_reader *r)
{
	struct rdb_string s;
	const bool is_good = rdb_get_field_string(r, &s);
	rdb_string_fini(&s);
	return is_good;
}

/* Reads the fields of a version from 2 on. Release the string also after false. */
static bool get_document(struct rdb_reader *r, struct rdb_string *ret)
{
	uint64_t has_index = 0;
	if (!rdb_get_field_string(r, ret) || r->module_version < VERSION_INDEXED ||
	    r->module_version > VERSION_CBOR ||
	    (r->module_version == VERSION_INDEXED && !rdb_get_field_unsigned(r, &has_index)))
		return false;
	for (unsigned i = 0; has_index != 0 && i < 2; i++) {
		if (!skip_string(r))
			return false;
	}
	return true;
}

static bool store_text(struct rdb_target *t, struct json_bytes text)
{
	static struct scratch_buf memory;
	struct json_key key = { t->sh, t->db, t->key, NULL };
	struct json_parsed parsed;
	if (!rdb_may_take(t, JSON_PARSE_GROWTH * text.len, 1) ||
	    !json_parse(text, scratch_buffer(&memory), &parsed))
		return false;
	(void)mut_json_set(&key, JSON_ROOT, parsed.value);
	t->entry = key.entry;
	return true;
}

/* The text is usually little longer, but two bytes can stand for a number with 23 characters. */
static bool store_cbor(struct rdb_target *t, struct json_bytes cbor)
{
	static struct scratch_buf memory;
	for (size_t limit = 3 * cbor.len; rdb_may_take(t, limit, 1); limit *= 2) {
		struct buf *text = scratch_buffer(&memory);
		if (json_from_cbor(cbor, limit, text))
			return store_text(t, json_bytes_of(text));
		if (text->len <= limit || limit > JSON_BYTES_MAX)
			break;
	}
	return false;
}

static bool read_json(struct rdb_target *t, uint8_t kind, struct rdb_reader *r)
{
	static struct scratch_buf memory;
	struct rdb_string s;
	(void)kind;
	if (r->module_version == VERSION_TREE) {
		struct buf *text = scratch_buffer(&memory);
		return print_node(r, 0, text) && store_text(t, json_bytes_of(text));
	}
	bool is_good = get_document(r, &s);
	if (is_good) {
		const struct json_bytes bytes = { (const char *)s.bytes, s.len };
		is_good = r->module_version != VERSION_CBOR ? store_text(t, bytes)
							    : store_cbor(t, bytes);
	}
	rdb_string_fini(&s);
	return is_good;
}

static bool read_text(struct rdb_reader r, struct buf *out)
{
	struct rdb_string s;
	if (r.module_version == VERSION_TREE)
		return print_node(&r, 0, out);
	bool is_good = get_document(&r, &s);
	if (is_good && r.module_version != VERSION_CBOR)
		buf_append(out, s.bytes, s.len);
	else if (is_good)
		is_good = json_from_cbor((struct json_bytes){ (const char *)s.bytes, s.len },
					 JSON_BYTES_MAX, out);
	rdb_string_fini(&s);
	return is_good;
}

const struct rdb_type json_rdb = {
	RDB_MODULE_METHODS(write_json, read_json, VERSION_TEXT),
	.read_text = read_text,
};
