/* From the items of an RDB file to commands: a value as it lies there becomes the payload of a
 * RESTORE, and one that is too large for that comes in pieces (import_pieces.c). */
#include "import/import-local.h"

#include <endian.h>
#include <inttypes.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/hash.h"
#include "bulkhead/base/num.h"
#include "bulkhead/rdb/file.h"
#include "bulkhead/rdb/rdb.h"
#include "bulkhead/resp/writer.h"

enum {
	FOOTER_BYTES = 10,
	NODE_SLACK_BYTES = 1 << 20, /* of a list or stream node, beside a long element */
	PAYLOAD_BYTES_MAX = 512 << 20,
};

/* The longest value that one RESTORE can carry. */
static uint64_t whole_max(const struct import *im)
{
	return (im->request_max < PAYLOAD_BYTES_MAX ? im->request_max : PAYLOAD_BYTES_MAX) - 1 -
	       FOOTER_BYTES;
}

/* ---- whole values ---- */

/* What follows the kind and the value in a payload: the version, and the CRC of all before. */
static void make_footer(const struct rdb_file *f, uint8_t footer[FOOTER_BYTES])
{
	const uint16_t version = htole16((uint16_t)f->version);
	uint64_t crc = crc64_jones(0, &f->kind, 1);

	crc = crc64_jones(crc, f->value, f->value_len);
	crc = htole64(crc64_jones(crc, &version, sizeof(version)));
	memcpy(footer, &version, sizeof(version));
	memcpy(footer + sizeof(version), &crc, sizeof(crc));
}

static void restore(struct import *im, const struct rdb_file *f)
{
	struct buf *out = &im->server->out;
	const bool has_use = f->idle_seconds >= 0 || f->freq >= 0;
	uint8_t footer[FOOTER_BYTES];

	make_footer(f, footer);
	resp_write_array_head(out, 5u + im->replaces + (has_use ? 2 : 0));
	resp_write_bulk(out, "RESTORE", 7);
	resp_write_bulk(out, f->name.data, f->name.len);
	/* 0 would be no expiry. */
	resp_write_bulk_int(out, f->has_expiry && f->expire_ms == 0 ? 1 : (int64_t)f->expire_ms);
	resp_write_bulk_head(out, 1 + f->value_len + FOOTER_BYTES);
	buf_append(out, &f->kind, 1);
	client_put(im->server, f->value, f->value_len);
	buf_append(out, footer, sizeof(footer));
	buf_append(out, "\r\n", 2);
	resp_write_bulk(out, "ABSTTL", 6);
	if (im->replaces)
		resp_write_bulk(out, "REPLACE", 7);
	if (has_use) {
		resp_write_bulk_str(out, f->idle_seconds >= 0 ? "IDLETIME" : "FREQ");
		resp_write_bulk_int(out, f->idle_seconds >= 0 ? f->idle_seconds : f->freq);
	}
	import_key_sent(im, f);
}

/* RESTORE would need memory for it several times. */
static bool is_long_string(const struct rdb_file *f)
{
	enum { COMPRESSION_MAX = 128 };
	const uint8_t *p = f->value;
	struct buf text = { 0 };

	if (f->kind != IMPORT_STRING_KIND || f->value_len <= f->whole_max / COMPRESSION_MAX)
		return false;
	const bool is_long = !rdb_text_read(&p, p + f->value_len, f->whole_max, &text);

	buf_free(&text);
	return is_long;
}

static void import_whole(struct import *im, struct rdb_file *f)
{
	if ((f->value_len > f->whole_max && import_pieces_module(im, f)) ||
	    import_pieces_json(im, f))
		return;
	if (f->value_len <= whole_max(im) && !is_long_string(f)) {
		if (!import_strings_add(im, f))
			restore(im, f);
	} else if (f->kind == IMPORT_STRING_KIND) {
		import_pieces_string(im, f);
	} else { /* a module's value, or a ziplist or zipmap from before Redis 7.0 */
		f->fit = RDB_VALUE_TOO_LONG;
	}
}

/* ---- items ---- */

/* With --replace, an expired key would delete the one that the server has now. */
static bool is_selected(struct import *im, const struct rdb_file *f)
{
	if (!import_wants_db(im, f->db) || !selection_has(f->name.data, f->name.len))
		return false;
	const bool has_expired = f->has_expiry && f->expire_ms <= clock_real_ms();

	im->expired_keys += has_expired;
	return !has_expired;
}

static bool list_key(struct import *im, struct rdb_file *f)
{
	enum { SHOWN_BYTES = 1024 };
	char name[4 * SHOWN_BYTES + 16];

	if (import_may_write_key(im, f) && !im->server->failure[0])
		printf("db%" PRIu64 " %s\n", f->db,
		       losses_quote(name, sizeof(name), f->name.data, f->name.len, SHOWN_BYTES));
	return import_pieces_skip(f);
}

static bool import_key(struct import *im, struct rdb_file *f)
{
	const char *why = NULL;
	char text[80];

	if (im->selects && !is_selected(im, f))
		return import_pieces_skip(f);
	import_strings_select(im, f->db);
	if (f->name.len > im->argument_max)
		why = "its name exceeds " IMPORT_LIMITS;
	if (why || !import_select(im, f->db, &why)) {
		if (why)
			import_lose_key(im, f, why);
		return import_pieces_skip(f);
	}
	im->keys++;
	if (im->is_dry_run && (f->fit == RDB_VALUE_WHOLE || f->fit == RDB_VALUE_LARGE))
		return list_key(im, f);
	if (f->fit == RDB_VALUE_WHOLE)
		import_whole(im, f);
	else if (f->fit == RDB_VALUE_LARGE)
		import_pieces(im, f);
	import_pieces_end(im, f);
	if (f->error)
		return false;
	if (f->fit == RDB_VALUE_TOO_LONG)
		import_lose_key(im, f, "its value or one of its elements exceeds " IMPORT_LIMITS);
	if (f->fit == RDB_VALUE_MODULE) {
		snprintf(text, sizeof(text), "a value of the module %.*s", (int)f->text.len,
			 f->text.data);
		import_lose_key(im, f, text);
	}
	if (f->fit == RDB_VALUE_UNSUPPORTED) {
		snprintf(text, sizeof(text), "the type %s is not supported",
			 rdb_unsupported_type(f->kind, f->version));
		import_lose_key(im, f, text);
	}
	if (f->fit != RDB_VALUE_WHOLE && f->fit != RDB_VALUE_LARGE)
		im->keys--;
	else if (f->has_module_metadata)
		import_lose_key(im, f, "a module's metadata; the value itself was imported");
	return true;
}

static void import_library(struct import *im, const struct rdb_file *f)
{
	struct buf *out = &im->server->out;
	const bool replaces = im->replaces || im->flushes;

	if (f->text.len > im->argument_max) {
		losses_add(&im->losses, "a function library", "its code exceeds " IMPORT_LIMITS);
		return;
	}
	(void)client_begin(im->server, "FUNCTION", 2u + replaces);
	resp_write_bulk_str(out, "LOAD");
	if (replaces)
		resp_write_bulk_str(out, "REPLACE");
	resp_write_bulk(out, f->text.data, f->text.len);
	client_sent(im->server, ABOUT_LIBRARY, 0, 0, NULL, 0);
	im->libraries++;
}

static bool is_name(const struct rdb_file *f, const char *name)
{
	return f->name.len == strlen(name) && memcmp(f->name.data, name, f->name.len) == 0;
}

static bool announces_commands(const struct rdb_file *f)
{
	return (is_name(f, "aof-preamble") || is_name(f, "aof-base")) && f->text.len == 1 &&
	       f->text.data[0] == '1';
}

/* Most facts are about the server that wrote the file: its version, memory, role. */
static bool import_fact(struct import *im, const struct rdb_file *f, bool *has_commands)
{
	if (is_name(f, "lua") && !im->selects) { /* a script for EVALSHA, before Redis 7.0 */
		struct buf *out = client_begin(im->server, "SCRIPT", 2);

		resp_write_bulk_str(out, "LOAD");
		resp_write_bulk(out, f->text.data, f->text.len);
		client_sent(im->server, ABOUT_COMMAND, 0, 0, "SCRIPT LOAD", 11);
	}
	/* A replica passes on its master's stream, whose SELECT came before. */
	if (is_name(f, "repl-stream-db"))
		(void)num_parse_u64(f->text.data, f->text.len, &im->stream_db);
	if (is_name(f, "slot-info")) /* Valkey's form of has_slots */
		import_warn_partial(im);
	if (announces_commands(f)) {
		*has_commands = true;
		return import_begin_commands(im);
	}
	return true;
}

static bool import_items(struct import *im, struct rdb_file *f, bool *has_commands)
{
	for (;;) {
		bool is_good = true;

		switch (rdb_file_next(f)) {
		case RDB_ITEM_BAD:
			return false;
		case RDB_ITEM_END:
			import_indexes_create(im);
			return true;
		case RDB_ITEM_AUX:
			if (!im->selects)
				import_indexes_fact(im, f);
			is_good = import_fact(im, f, has_commands);
			break;
		case RDB_ITEM_LIBRARY:
			if (!im->selects)
				import_library(im, f);
			break;
		case RDB_ITEM_MODULE:
			if (!im->selects)
				import_indexes_module(im, f);
			break;
		case RDB_ITEM_KEY:
			if (f->has_slots)
				import_warn_partial(im);
			is_good = import_key(im, f);
			break;
		}
		if (!is_good || im->server->failure[0])
			return false;
	}
}

/* Parses all items and verifies the checksum. */
static bool check_items(struct rdb_file *f, bool *has_commands)
{
	enum rdb_item item;

	while ((item = rdb_file_next(f)) > RDB_ITEM_END) {
		if (item == RDB_ITEM_AUX && announces_commands(f))
			*has_commands = true;
		if (item == RDB_ITEM_KEY && !import_pieces_skip(f))
			return false;
	}
	return item == RDB_ITEM_END;
}

bool import_rdb(struct import *im, struct input *in, bool *has_commands)
{
	struct rdb_file f;
	bool is_good;

	im->has_content = true;
	rdb_file_init(&f, in);
	/* The longest element is a field with its value. */
	if (f.value_max < 2 * im->string_max + NODE_SLACK_BYTES)
		f.value_max = 2 * im->string_max + NODE_SLACK_BYTES;
	if (f.whole_max > whole_max(im))
		f.whole_max = whole_max(im);
	import_strings_begin(im);
	is_good = rdb_file_open(&f) && (im->is_checking ? check_items(&f, has_commands)
							: import_items(im, &f, has_commands));
	import_strings_end(im);
	import_indexes_discard(im);
	client_finish(im->server);
	if (f.error && (!in->has_ended || import_interrupts == 0))
		import_fail_in_file(im, &f);
	rdb_file_fini(&f);
	return is_good && !im->server->failure[0];
}
