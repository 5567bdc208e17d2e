/* The items of an RDB file.
 *
 *   "REDIS" | version, four digits; or "VALKEY" | version, three digits
 *   items, each with a first byte that says what it is: one of enum rdb_operation, or the kind of a
 *   value, whose key follows
 *   END | CRC-64 of everything before, little endian; zeros: not computed
 *
 * What a key has beside its value (expiry, use) stands in operations before it. */
#include "file-local.h"

#include <stdio.h>
#include <string.h>

#include "bulkhead/base/bytes.h"
#include "bulkhead/base/hash.h"

enum {
	HEAD_BYTES = 9,
	CRC_BYTES = 8,
	CRC_SINCE = 5, /* the version */
	KEPT_MAX = 64 << 10,
	NOT_TOLD = -1,
};
#define WHOLE_MAX (16ull << 20)
#define MAGIC_COMPRESSED "VCS"

void rdb_file_init(struct rdb_file *f, struct input *in)
{
	*f = (struct rdb_file){ .in = in, .whole_max = WHOLE_MAX, .value_max = RDB_STRING_MAX };
	buf_init(&f->name);
	buf_init(&f->text);
}

void rdb_file_fini(struct rdb_file *f)
{
	buf_free(&f->name);
	buf_free(&f->text);
	buf_free(&f->templates);
	buf_free(&f->template_names);
}

bool rdb_file_fail(struct rdb_file *f, const char *why)
{
	if (f->error == NULL) {
		f->error = why;
		f->error_at = input_offset(f->in);
	}
	return false;
}

const uint8_t *rdb_file_take(struct rdb_file *f, size_t n)
{
	const uint8_t *p = input_take(f->in, n);
	if (p == NULL)
		(void)rdb_file_fail(f, "the file is truncated");
	return p;
}

void rdb_file_release(struct rdb_file *f)
{
	size_t n;
	const uint8_t *p = input_held(f->in, &n);
	if (n > 0)
		f->crc = crc64_jones(f->crc, p, n);
	input_release(f->in);
}

bool rdb_file_pass(struct rdb_file *f, uint64_t n)
{
	size_t held;
	(void)input_held(f->in, &held);
	uint64_t max = f->is_probing ? f->whole_max : f->value_max;
	if (held > max || n > max - held)
		f->is_dropping = true;
	if (!f->is_dropping)
		return rdb_file_take(f, n) != NULL;
	if (f->is_probing)
		return false;
	while (n > 0) {
		size_t step = n < KEPT_MAX ? n : KEPT_MAX;
		if (rdb_file_take(f, step) == NULL)
			return false;
		rdb_file_release(f);
		n -= step;
	}
	rdb_file_release(f);
	return true;
}

bool rdb_file_open(struct rdb_file *f)
{
	const uint8_t *p = rdb_file_take(f, HEAD_BYTES);
	if (p == NULL)
		return false;
	if (memcmp(p, MAGIC_COMPRESSED, strlen(MAGIC_COMPRESSED)) == 0)
		return rdb_file_fail(f, "Valkey's lz4 and zstd files are not supported: save it "
					"again with rdbcompression yes");
	const bool is_valkey = memcmp(p, RDB_MAGIC_VALKEY, strlen(RDB_MAGIC_VALKEY)) == 0;
	const char *magic = is_valkey ? RDB_MAGIC_VALKEY : RDB_MAGIC_REDIS;
	if (memcmp(p, magic, strlen(magic)) != 0)
		return rdb_file_fail(f, "not an RDB file: it does not begin with REDIS or VALKEY");
	unsigned version = 0;
	for (size_t i = strlen(magic); i < HEAD_BYTES; i++) {
		if (p[i] < '0' || p[i] > '9')
			return rdb_file_fail(f, "not an RDB file: it has no version");
		version = 10 * version + (unsigned)(p[i] - '0');
	}
	f->version = version;
	if (version < 1 || !rdb_version_is_known(version) ||
	    is_valkey != rdb_version_is_of_valkey(version)) {
		snprintf(f->error_text, sizeof(f->error_text), "unknown RDB version %u: %s",
			 version,
			 is_valkey ? "Valkey is supported up to 9.2"
				   : "Redis is supported up to 8.10");
		return rdb_file_fail(f, f->error_text);
	}
	rdb_file_release(f);
	return true;
}

bool rdb_file_number(struct rdb_file *f, unsigned bytes, uint64_t *ret)
{
	const uint8_t *p = rdb_file_take(f, bytes);
	*ret = p != NULL ? get_le(p, bytes) : 0;
	return p != NULL;
}

static bool is_checksum_right(struct rdb_file *f)
{
	uint64_t told, counted;
	rdb_file_release(f);
	counted = f->crc;
	if (f->version < CRC_SINCE)
		return true;
	if (!rdb_file_number(f, CRC_BYTES, &told))
		return false;
	input_release(f->in);
	return told == 0 || told == counted ||
	       rdb_file_fail(f,
			     "checksum mismatch: the file is corrupt, and keys already read from "
			     "it may be wrong");
}

/* name | count of slot ranges, and for each its first and last slot */
static bool pass_slot_import(struct rdb_file *f)
{
	uint64_t ranges, first, last;
	if (!rdb_file_pass_string(f) || !rdb_file_len(f, &ranges))
		return false;
	for (; ranges > 0 && rdb_file_len(f, &first) && rdb_file_len(f, &last); ranges--)
		rdb_file_release(f);
	return ranges == 0;
}

/* An operation that tells something of the next key, or of the file, but gives no item. */
static bool note(struct rdb_file *f, unsigned operation)
{
	uint64_t v = 0;
	bool is_good = true;
	switch (operation) {
	case RDB_OP_EXPIRE_MS:
	case RDB_OP_EXPIRE_SECONDS:
		is_good = rdb_file_number(f, operation == RDB_OP_EXPIRE_MS ? 8 : 4, &v);
		f->has_expiry = true;
		f->expire_ms = operation == RDB_OP_EXPIRE_MS ? v : 1000 * v;
		break;
	case RDB_OP_IDLE_SECONDS:
		is_good = rdb_file_len(f, &v);
		f->idle_seconds = (int64_t)(v & INT64_MAX);
		break;
	case RDB_OP_USE_COUNT:
		is_good = rdb_file_number(f, 1, &v);
		f->freq = (int64_t)v;
		break;
	case RDB_OP_SELECT:
		is_good = rdb_file_len(f, &f->db);
		break;
	case RDB_OP_KEY_METADATA: /* or RDB_OP_SLOT_IMPORT */
		f->has_module_metadata = !rdb_version_is_of_valkey(f->version);
		is_good = f->has_module_metadata ? rdb_file_pass_key_metadata(f)
						 : pass_slot_import(f);
		break;
	case RDB_OP_HASH_TEMPLATE:
		/* Valkey has a command here, but only for replicas that ask for such commands. */
		is_good = rdb_version_is_of_valkey(f->version) ? rdb_file_fail(f, "unknown opcode")
							       : rdb_file_note_template(f);
		break;
	case RDB_OP_SLOT_INFO:
		f->has_slots = true;
		is_good = rdb_file_pass_lens(f, 3);
		break;
	case RDB_OP_SIZES:
		is_good = rdb_file_pass_lens(f, 2);
		break;
	default:
		return rdb_file_fail(f, "unknown opcode");
	}
	if (is_good)
		rdb_file_release(f);
	return is_good;
}

static enum rdb_item when(bool is_good, enum rdb_item item)
{
	return is_good ? item : RDB_ITEM_BAD;
}

static enum rdb_item read_key(struct rdb_file *f, unsigned kind)
{
	f->kind = (uint8_t)kind;
	f->is_in_value = rdb_file_text(f, &f->name);
	return when(f->is_in_value && rdb_file_value(f), RDB_ITEM_KEY);
}

enum rdb_item rdb_file_next(struct rdb_file *f)
{
	f->has_expiry = f->has_module_metadata = f->is_in_value = f->is_dropping = false;
	f->expire_ms = 0;
	f->idle_seconds = f->freq = NOT_TOLD;
	rdb_file_release(f);
	for (;;) {
		const uint8_t *p = f->error == NULL ? rdb_file_take(f, 1) : NULL;
		if (p == NULL)
			return RDB_ITEM_BAD;
		unsigned operation = *p;
		switch (operation) {
		case RDB_OP_END:
			return when(is_checksum_right(f), RDB_ITEM_END);
		case RDB_OP_AUX:
			return when(rdb_file_text(f, &f->name) && rdb_file_text(f, &f->text),
				    RDB_ITEM_AUX);
		case RDB_OP_LIBRARY:
			return when(rdb_file_text(f, &f->text), RDB_ITEM_LIBRARY);
		case RDB_OP_LIBRARY_BEFORE_7_0:
			(void)rdb_file_fail(
				f, "functions of Redis 7.0 release candidates are not supported");
			return RDB_ITEM_BAD;
		case RDB_OP_MODULE:
			return when(rdb_file_pass_module(f), RDB_ITEM_MODULE);
		default:
			break;
		}
		if (operation < RDB_OP_HASH_TEMPLATE)
			return read_key(f, operation);
		if (!note(f, operation))
			return RDB_ITEM_BAD;
	}
}
