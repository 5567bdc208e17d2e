/* Where values in an RDB file end. Numbers and strings are as in string.c; what is built of them is
 * told by the table of forms, but for streams and modules. */
#include "file-local.h"

#include <string.h>

enum {
	LEN_6 = 0,
	LEN_14 = 1,
	LEN_MASK = 0x3f,
	LEN_32 = 0x80,
	LEN_64 = 0x81,
	INT_8 = 0xc0,
	INT_32 = 0xc2,
	COMPRESSED = 0xc3,
	SCORE_IS_TEXT_BELOW = 253, /* else the byte stands for nan, inf or -inf */
	STREAM_ID_BYTES = 16,
	TIME_BYTES = 8,
};

#define ONE_STRING \
	{ \
		.is_known = true, .strings = 1 \
	}
#define PACKED(what) .is_known = true, .collection = what, .strings = 1
#define MANY(what, n) .is_known = true, .is_counted = true, .collection = what, .strings = n

const struct rdb_form rdb_forms[RDB_KIND__COUNT] = {
	[RDB_STRING] = ONE_STRING,
	[RDB_LIST] = { MANY(RDB_COLLECTION_LIST, 1) },
	[RDB_SET] = { MANY(RDB_COLLECTION_SET, 1) },
	[RDB_ZSET] = { MANY(RDB_COLLECTION_ZSET, 1), .has_score = true },
	[RDB_HASH] = { MANY(RDB_COLLECTION_HASH, 2) },
	[RDB_ZSET_2] = { MANY(RDB_COLLECTION_ZSET, 1), .tail_bytes = sizeof(double) },
	[RDB_HASH_ZIPMAP] = ONE_STRING,
	[RDB_LIST_ZIPLIST] = ONE_STRING,
	[RDB_SET_INTSET] = { PACKED(RDB_COLLECTION_SET) },
	[RDB_ZSET_ZIPLIST] = ONE_STRING,
	[RDB_HASH_ZIPLIST] = ONE_STRING,
	[RDB_LIST_QUICKLIST] = { MANY(RDB_COLLECTION_LIST, 1) },
	[RDB_HASH_LISTPACK] = { PACKED(RDB_COLLECTION_HASH) },
	[RDB_ZSET_LISTPACK] = { PACKED(RDB_COLLECTION_ZSET) },
	[RDB_LIST_QUICKLIST_2] = { MANY(RDB_COLLECTION_LIST, 1), .numbers = 1 },
	[RDB_SET_LISTPACK] = { PACKED(RDB_COLLECTION_SET) },
	[RDB_HASH_VALKEY] = { MANY(RDB_COLLECTION_HASH, 2), .tail_bytes = TIME_BYTES },
	[RDB_HASH_METADATA] = { MANY(RDB_COLLECTION_HASH, 2), .numbers = 1, .head = TIME_BYTES },
	[RDB_HASH_LISTPACK_EX] = { PACKED(RDB_COLLECTION_HASH), .head = TIME_BYTES },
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

/* ---- streams ---- */

static bool pass_lens(struct rdb_file *f, unsigned n)
{
	uint64_t unused;
	while (n > 0 && rdb_file_len(f, &unused))
		n--;
	return n == 0;
}

static bool pass_ids(struct rdb_file *f)
{
	uint64_t n;
	if (!rdb_file_len(f, &n))
		return false;
	while (n > 0 && rdb_file_pass(f, STREAM_ID_BYTES))
		n--;
	return n == 0;
}

static bool pass_consumers(struct rdb_file *f)
{
	uint64_t n;
	const unsigned times = f->kind >= RDB_STREAM_LISTPACKS_3 ? 2 : 1;
	if (!rdb_file_len(f, &n))
		return false;
	for (; n > 0; n--) {
		if (!rdb_file_pass_string(f) || !rdb_file_pass(f, times * TIME_BYTES) ||
		    !pass_ids(f))
			return false;
	}
	return true;
}

static bool pass_group(struct rdb_file *f)
{
	uint64_t pending;
	/* Name, last id, and since version 2 how many entries it has read. */
	if (!rdb_file_pass_string(f) || !pass_lens(f, f->kind == RDB_STREAM_LISTPACKS ? 2 : 3) ||
	    !rdb_file_len(f, &pending))
		return false;
	for (; pending > 0; pending--)
		if (!rdb_file_pass(f, STREAM_ID_BYTES + TIME_BYTES) || !pass_lens(f, 1))
			return false;
	return pass_consumers(f) && (f->kind < RDB_STREAM_LISTPACKS_5 || pass_ids(f));
}

static bool pass_idempotency(struct rdb_file *f)
{
	uint64_t producers, n;
	if (!pass_lens(f, 2) || !rdb_file_len(f, &producers))
		return false;
	for (; producers > 0; producers--) {
		if (!rdb_file_pass_string(f) || !rdb_file_len(f, &n))
			return false;
		for (; n > 0; n--)
			if (!rdb_file_pass_string(f) || !pass_lens(f, 2))
				return false;
	}
	return pass_lens(f, 2);
}

static bool pass_stream(struct rdb_file *f)
{
	uint64_t nodes, groups;
	if (!rdb_file_len(f, &nodes))
		return false;
	for (; nodes > 0; nodes--)
		if (!rdb_file_pass_string(f) || !rdb_file_pass_string(f))
			return false;
	/* Length and last id; since version 2 first and highest deleted id, and entries added. */
	if (!pass_lens(f, f->kind == RDB_STREAM_LISTPACKS ? 3 : 8) || !rdb_file_len(f, &groups))
		return false;
	for (; groups > 0; groups--)
		if (!pass_group(f))
			return false;
	return f->kind < RDB_STREAM_LISTPACKS_4 || pass_idempotency(f);
}

/* ---- arrays ---- */

/* count | 0, or 1 and the insert position | for each element: index | tag | 8 bytes or a string */
static bool pass_array(struct rdb_file *f)
{
	enum { TEXT, INTEGER, DOUBLE, SHORT_TEXT };
	uint64_t n, has_position, tag;
	if (!rdb_file_len(f, &n) || !rdb_file_len(f, &has_position) ||
	    !pass_lens(f, has_position != 0))
		return false;
	for (; n > 0; n--) {
		if (!pass_lens(f, 1) || !rdb_file_len(f, &tag))
			return false;
		if (tag > SHORT_TEXT)
			return rdb_file_fail(f, "corrupt array element");
		if (tag == INTEGER || tag == DOUBLE ? !rdb_file_pass(f, sizeof(uint64_t))
						    : !rdb_file_pass_string(f))
			return false;
	}
	return true;
}

/* ---- modules ---- */

/* Nine letters of six bits each, and ten bits for a version. */
static void name_module(uint64_t id, struct buf *out)
{
	static const char letters[] =
		"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
	buf_clear(out);
	for (unsigned i = 0; i < RDB_MODULE_NAME_BYTES; i++)
		buf_append(out, &letters[id >> (58 - 6 * i) & LEN_MASK], 1);
}

static bool pass_module_data(struct rdb_file *f)
{
	enum { END, SIGNED, UNSIGNED, FLOAT, DOUBLE, STRING };
	uint64_t piece;
	for (;;) {
		bool is_good = rdb_file_len(f, &piece);
		if (!is_good || piece == END)
			return is_good;
		if (piece == SIGNED || piece == UNSIGNED)
			is_good = pass_lens(f, 1);
		else if (piece == FLOAT || piece == DOUBLE)
			is_good = rdb_file_pass(f, piece == FLOAT ? sizeof(float) : sizeof(double));
		else if (piece == STRING)
			is_good = rdb_file_pass_string(f);
		else
			is_good = rdb_file_fail(f, "module data that cannot be skipped");
		if (!is_good)
			return false;
		rdb_file_release(f);
	}
}

bool rdb_file_pass_module(struct rdb_file *f)
{
	uint64_t id;
	if (!rdb_file_len(f, &id))
		return false;
	name_module(id, &f->text);
	return pass_module_data(f);
}

bool rdb_file_pass_key_metadata(struct rdb_file *f)
{
	enum { CLASS_BYTES = 4 };
	uint64_t classes;
	if (!rdb_file_len(f, &classes))
		return false;
	while (classes > 0 && rdb_file_pass(f, CLASS_BYTES) && pass_module_data(f))
		classes--;
	return classes == 0;
}

/* ---- values ---- */

bool rdb_file_pass_element(struct rdb_file *f, const struct rdb_form *form)
{
	if (!pass_lens(f, form->numbers))
		return false;
	for (unsigned i = 0; i < form->strings; i++)
		if (!rdb_file_pass_string(f))
			return false;
	if (!form->has_score)
		return rdb_file_pass(f, form->tail_bytes);
	const uint8_t *len = rdb_file_take(f, 1);
	return len != NULL && rdb_file_pass(f, *len < SCORE_IS_TEXT_BELOW ? *len : 0);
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

/* The same for what can be taken apart; stops as soon as it is clear that it has to be. A stream
 * has no form. */
static bool probe_elements(struct rdb_file *f, const struct rdb_form *form)
{
	f->is_probing = true;
	bool is_good = form ? pass_elements(f, form) : pass_stream(f);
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
	if (!is_shared && (f->kind == RDB_HASH_VALKEY) != (f->version == RDB_VERSION_VALKEY))
		return RDB_KIND__COUNT;
	return f->kind;
}

static bool pass_value(struct rdb_file *f)
{
	const unsigned kind = known_kind(f);
	const struct rdb_form *form = kind < RDB_KIND__COUNT ? &rdb_forms[kind] : NULL;
	switch (kind) {
	case RDB_STREAM_LISTPACKS:
	case RDB_STREAM_LISTPACKS_2:
	case RDB_STREAM_LISTPACKS_3:
	case RDB_STREAM_LISTPACKS_4:
	case RDB_STREAM_LISTPACKS_5:
		f->collection = RDB_COLLECTION_STREAM;
		return probe_elements(f, NULL);
	case RDB_ARRAY:
		if (rdb_unsupported_type(f->kind, f->version) == NULL)
			break;
		f->fit = RDB_VALUE_UNSUPPORTED;
		f->is_dropping = true;
		return pass_array(f);
	case RDB_MODULE_2:
		f->fit = RDB_VALUE_MODULE;
		f->is_dropping = true;
		return rdb_file_pass_module(f);
	default:
		break;
	}
	if (form == NULL || !form->is_known)
		return rdb_file_fail(f, "unknown value type");
	f->collection = form->collection;
	return form->collection == RDB_COLLECTION_NONE ? pass_elements(f, form)
						       : probe_elements(f, form);
}

bool rdb_file_value(struct rdb_file *f)
{
	f->fit = RDB_VALUE_WHOLE;
	f->collection = RDB_COLLECTION_NONE;
	if (!pass_value(f))
		return false;
	if (f->fit == RDB_VALUE_WHOLE && f->is_dropping)
		f->fit = RDB_VALUE_TOO_LONG;
	f->value = input_held(f->in, &f->value_len);
	return true;
}
