/* From the items of an RDB file to commands: a value as it lies there becomes the payload of a
 * RESTORE, and one that is too large for that comes in pieces, by the commands that a client would
 * use. */
#include "import/import-local.h"

#include <endian.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sysexits.h>

#include "bulkhead/base/hash.h"
#include "bulkhead/base/num.h"
#include "bulkhead/rdb/file.h"
#include "bulkhead/rdb/rdb.h"
#include "bulkhead/resp/writer.h"

enum {
	FOOTER_BYTES = 10,
	LENGTH_BYTES = 9,        /* before a string, at most */
	PIECE_BYTES = 256 << 10, /* of a large value, in one command */
	PIECE_ARGS = 4096,
	KEY_TEXT_BYTES = 256,
};

static const char *describe_key(const struct rdb_file *f, char out[KEY_TEXT_BYTES])
{
	char name[4 * CLIENT_NAME_BYTES + 8];

	losses_quote(name, sizeof(name), f->name.data, f->name.len, CLIENT_NAME_BYTES);
	snprintf(out, KEY_TEXT_BYTES, "key %s in database %" PRIu64, name, f->db);
	return out;
}

static void lose_key(struct import *im, const struct rdb_file *f, const char *why)
{
	char what[KEY_TEXT_BYTES];

	losses_add(&im->losses, describe_key(f, what), why);
}

static void key_sent(struct import *im, const struct rdb_file *f)
{
	client_sent(im->server, ABOUT_KEY, (uint32_t)f->db, 0, f->name.data, f->name.len);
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
	key_sent(im, f);
}

/* For a string so close to the limit, such as a full bitmap, that its payload would exceed it. */
static void set_string(struct import *im, struct rdb_file *f)
{
	struct buf *out = &im->server->out, text = { 0 };
	const uint8_t *p = f->value;

	if (!rdb_text_read(&p, p + f->value_len, im->string_max, &text)) {
		f->fit = RDB_VALUE_TOO_LONG;
		buf_free(&text);
		return;
	}
	resp_write_array_head(out, 3u + !im->replaces + (f->has_expiry ? 2 : 0));
	resp_write_bulk_str(out, "SET");
	resp_write_bulk(out, f->name.data, f->name.len);
	resp_write_bulk_head(out, text.len);
	client_put(im->server, text.data, text.len);
	buf_append(out, "\r\n", 2);
	if (!im->replaces)
		resp_write_bulk_str(out, "NX");
	if (f->has_expiry) {
		resp_write_bulk_str(out, "PXAT");
		resp_write_bulk_int(out, f->expire_ms == 0 ? 1 : (int64_t)f->expire_ms);
	}
	key_sent(im, f);
	buf_free(&text);
}

/* ---- values in pieces ---- */

struct pieces {
	struct import *im;
	const struct rdb_file *f;
	struct buf args; /* of the next command, in RESP */
	uint32_t count;
};

static void send_piece(struct pieces *p)
{
	static const char *const commands[] = {
		[RDB_COLLECTION_LIST] = "RPUSH",
		[RDB_COLLECTION_SET] = "SADD",
		[RDB_COLLECTION_ZSET] = "ZADD",
		[RDB_COLLECTION_HASH] = "HSET",
	};
	struct buf *out = &p->im->server->out;

	if (p->count == 0)
		return;
	resp_write_array_head(out, 2 + p->count);
	resp_write_bulk_str(out, commands[p->f->collection]);
	resp_write_bulk(out, p->f->name.data, p->f->name.len);
	client_put(p->im->server, p->args.data, p->args.len);
	key_sent(p->im, p->f);
	buf_clear(&p->args);
	p->count = 0;
	import_progress(p->im);
}

/* HPEXPIREAT key ms FIELDS 1 field */
static void expire_field(struct pieces *p, const struct rdb_element *e)
{
	struct buf *out = &p->im->server->out;

	send_piece(p);
	resp_write_array_head(out, 6);
	resp_write_bulk_str(out, "HPEXPIREAT");
	resp_write_bulk(out, p->f->name.data, p->f->name.len);
	resp_write_bulk_int(out, (int64_t)e->expire_ms);
	resp_write_bulk_str(out, "FIELDS");
	resp_write_bulk_int(out, 1);
	resp_write_bulk(out, e->bytes, e->len);
	key_sent(p->im, p->f);
}

static void add_element(const struct rdb_element *e, void *arg)
{
	struct pieces *p = arg;
	char digits[NUM_DOUBLE_MAX];

	if (p->f->collection == RDB_COLLECTION_ZSET) {
		resp_write_bulk(&p->args, digits, num_format_double(digits, e->score));
		p->count++;
	}
	resp_write_bulk(&p->args, e->bytes, e->len);
	p->count++;
	if (p->f->collection == RDB_COLLECTION_HASH) {
		resp_write_bulk(&p->args, e->value, e->value_len);
		p->count++;
	}
	if (e->expire_ms != 0)
		expire_field(p, e);
	else if (p->args.len >= PIECE_BYTES || p->count >= PIECE_ARGS)
		send_piece(p);
}

/* A command of one key; its reply is a number. */
static int64_t ask_key(struct import *im, const struct rdb_file *f, const char *command)
{
	struct client *server = im->server;
	struct resp_head head;

	client_finish(server);
	resp_write_array_head(&server->out, 2);
	resp_write_bulk_str(&server->out, command);
	resp_write_bulk(&server->out, f->name.data, f->name.len);
	client_sent(server, ABOUT_ANSWER, 0, 0, NULL, 0);
	client_finish(server);
	if (server->failure[0] ||
	    resp_read_head(server->answer.data, server->answer.len, &head) != RESP_READ_DONE)
		return 0;
	return head.value;
}

static void set_expiry(struct import *im, const struct rdb_file *f)
{
	struct buf *out = &im->server->out;

	resp_write_array_head(out, 3);
	resp_write_bulk_str(out, "PEXPIREAT");
	resp_write_bulk(out, f->name.data, f->name.len);
	resp_write_bulk_int(out, (int64_t)f->expire_ms);
	key_sent(im, f);
}

static void skip_element(const struct rdb_element *e, void *arg)
{
	(void)e;
	(void)arg;
}

static bool import_large(struct import *im, struct rdb_file *f)
{
	struct pieces p = { .im = im, .f = f };

	if (!im->replaces && ask_key(im, f, "EXISTS") != 0) {
		lose_key(im, f, "the key exists already (--replace overwrites)");
		im->server->refused_keys++;
		return rdb_file_elements(f, skip_element, NULL) || f->error == NULL;
	}
	(void)ask_key(im, f, "UNLINK");
	buf_init(&p.args);
	(void)rdb_file_elements(f, add_element, &p);
	send_piece(&p);
	buf_free(&p.args);
	if (f->error) {
		(void)ask_key(im, f, "UNLINK"); /* half a value is worse than none */
		return false;
	}
	if (f->fit == RDB_VALUE_TOO_LONG) {
		(void)ask_key(im, f, "UNLINK");
		return true;
	}
	if (f->has_expiry)
		set_expiry(im, f);
	return true;
}

/* ---- items ---- */

static bool import_key(struct import *im, struct rdb_file *f)
{
	const char *why = NULL;
	char text[80];

	import_strings_select(im, f->db);
	if (!import_select(im, f->db, &why)) {
		if (why)
			lose_key(im, f, why);
		return f->fit != RDB_VALUE_LARGE || rdb_file_elements(f, skip_element, NULL) ||
		       f->error == NULL;
	}
	im->keys++;
	if (f->fit == RDB_VALUE_WHOLE && f->kind == IMPORT_STRING_KIND &&
	    f->value_len > f->value_max)
		set_string(im, f);
	else if (f->fit == RDB_VALUE_WHOLE && !import_strings_add(im, f))
		restore(im, f);
	else if (f->fit == RDB_VALUE_LARGE && !import_large(im, f))
		return false;
	if (f->fit == RDB_VALUE_TOO_LONG)
		lose_key(im, f, "its value or one of its elements exceeds proto-max-bulk-len");
	if (f->fit == RDB_VALUE_MODULE) {
		snprintf(text, sizeof(text), "a value of the module %.*s", (int)f->text.len,
			 f->text.data);
		lose_key(im, f, text);
	}
	if (f->fit == RDB_VALUE_UNSUPPORTED) {
		snprintf(text, sizeof(text), "the type %s is not supported",
			 rdb_unsupported_type(f->kind, f->version));
		lose_key(im, f, text);
	}
	if (f->fit != RDB_VALUE_WHOLE && f->fit != RDB_VALUE_LARGE)
		im->keys--;
	else if (f->has_module_metadata)
		lose_key(im, f, "a module's metadata; the value itself was imported");
	return true;
}

static void import_library(struct import *im, const struct rdb_file *f)
{
	struct buf *out = &im->server->out;
	const bool replaces = im->replaces || im->flushes;

	resp_write_array_head(out, 3u + replaces);
	resp_write_bulk_str(out, "FUNCTION");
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
	struct buf *out = &im->server->out;

	if (is_name(f, "lua")) { /* a script that EVALSHA may call, before Redis 7.0 */
		resp_write_array_head(out, 3);
		resp_write_bulk_str(out, "SCRIPT");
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

static void lose_module(struct import *im, const struct rdb_file *f)
{
	char what[80];

	snprintf(what, sizeof(what), "auxiliary data of the module %.*s", (int)f->text.len,
		 f->text.data);
	losses_add(&im->losses, what, "modules are not supported");
}

static bool import_items(struct import *im, struct rdb_file *f, bool *has_commands)
{
	for (;;) {
		bool is_good = true;

		switch (rdb_file_next(f)) {
		case RDB_ITEM_BAD:
			return false;
		case RDB_ITEM_END:
			return true;
		case RDB_ITEM_AUX:
			is_good = import_fact(im, f, has_commands);
			break;
		case RDB_ITEM_LIBRARY:
			import_library(im, f);
			break;
		case RDB_ITEM_MODULE:
			lose_module(im, f);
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
		if (item == RDB_ITEM_KEY && f->fit == RDB_VALUE_LARGE &&
		    !rdb_file_elements(f, skip_element, NULL) && f->error)
			return false;
	}
	return item == RDB_ITEM_END;
}

static void report_error(struct import *im, const struct rdb_file *f)
{
	char key[KEY_TEXT_BYTES];

	if (f->is_in_value)
		(void)import_fail(im, EX_DATAERR, "byte %" PRIu64 ": %s (%s, RDB type %u)",
				  f->error_at, f->error, describe_key(f, key), f->kind);
	else
		(void)import_fail(im, EX_DATAERR, "byte %" PRIu64 ": %s", f->error_at, f->error);
}

bool import_rdb(struct import *im, struct input *in, bool *has_commands)
{
	struct rdb_file f;
	bool is_good;

	im->has_content = true;
	rdb_file_init(&f, in);
	if (im->string_max < f.value_max)
		f.value_max = im->string_max;
	f.value_max -= 1 + FOOTER_BYTES; /* which a payload has besides */
	f.string_extra = 1 + FOOTER_BYTES + LENGTH_BYTES;
	import_strings_begin(im);
	is_good = rdb_file_open(&f) && (im->is_checking ? check_items(&f, has_commands)
							: import_items(im, &f, has_commands));
	import_strings_end(im);
	client_finish(im->server);
	if (f.error && (!in->has_ended || import_interrupts == 0))
		report_error(im, &f);
	rdb_file_fini(&f);
	return is_good && !im->server->failure[0];
}
