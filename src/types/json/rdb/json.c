/* Documents as values of Redis' JSON module. Each version is one string: JSON text in version 3,
 * which every Redis with the module reads, and CBOR in version 4. */
#include "bulkhead/base/scratch.h"
#include "bulkhead/json/parse.h"
#include "bulkhead/json/print.h"
#include "type.h"
#include "types/json/store/document.h"

enum { VERSION_TEXT = 3, VERSION_CBOR = 4 };

static void write_json(struct buf *out, const struct entry *e)
{
	rdb_put_len(out, RDB_FIELD_STRING);
	rdb_put_len(out, json_root(e).len);
	json_print(out, json_root(e));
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
	struct rdb_string s;
	(void)kind;
	if (r->module_version != VERSION_TEXT && r->module_version != VERSION_CBOR)
		return false;
	bool is_good = rdb_get_field_string(r, &s);
	if (is_good) {
		const struct json_bytes bytes = { (const char *)s.bytes, s.len };
		is_good = r->module_version == VERSION_TEXT ? store_text(t, bytes)
							    : store_cbor(t, bytes);
	}
	rdb_string_fini(&s);
	return is_good;
}

static bool read_text(struct rdb_reader r, struct buf *out)
{
	struct rdb_string s;
	if (r.module_version != VERSION_TEXT && r.module_version != VERSION_CBOR)
		return false;
	bool is_good = rdb_get_field_string(&r, &s);
	if (is_good && r.module_version == VERSION_TEXT)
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
