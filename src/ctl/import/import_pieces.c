/* Values of an RDB file that are too large for one RESTORE. They are sent in pieces, by the
 * commands that a client would use, so neither side holds a whole one in a request.
 *
 * Selected keys go to a server that is in use. There a value is built under a staging key and then
 * renamed. So no client reads half of it, and a key that one creates meanwhile is left alone. */
#include "import/import-local.h"

#include <inttypes.h>
#include <stdio.h>

#include "bulkhead/base/num.h"
#include "bulkhead/base/rand.h"
#include "bulkhead/json/parse.h"
#include "bulkhead/rdb/file.h"
#include "bulkhead/rdb/rdb.h"
#include "bulkhead/resp/writer.h"
#include "bulkhead/store/keyspace.h"

enum {
	PIECE_BYTES = 256 << 10, /* of a large value, in one command */
	PIECE_ARGS = 4096,
	ID_TEXT_BYTES = 48,
};

struct pieces {
	struct import *im;
	const struct rdb_file *f;
	struct buf args; /* of the next command, in RESP */
	uint32_t count;
	bool is_too_long; /* an element was; nothing more is sent */
};

/* ---- the key -------------------------------------------------------------------------------- */

static void put_key(struct import *im, const struct rdb_file *f)
{
	if (im->staging_key[0])
		resp_write_bulk_str(&im->server->out, im->staging_key);
	else
		resp_write_bulk(&im->server->out, f->name.data, f->name.len);
}

/* Writes a command and the key; `more` arguments must follow. Returns where to write them. */
static struct buf *begin(struct import *im, const struct rdb_file *f, const char *command,
			 uint64_t more)
{
	struct buf *out = client_begin(im->server, command, 1 + more);

	put_key(im, f);
	return out;
}

static void put_long(struct import *im, const void *bytes, size_t len)
{
	resp_write_bulk_head(&im->server->out, len);
	client_put(im->server, bytes, len);
	buf_append(&im->server->out, "\r\n", 2);
}

/* A command of one key; its reply is a number. */
static int64_t ask_key(struct import *im, const struct rdb_file *f, const char *command)
{
	struct client *server = im->server;
	struct resp_head head;

	client_finish(server);
	(void)begin(im, f, command, 0);
	client_sent(server, ABOUT_ANSWER, 0, 0, NULL, 0);
	client_finish(server);
	if (server->failure[0] ||
	    resp_read_head(server->answer.data, server->answer.len, &head) != RESP_READ_DONE)
		return 0;
	return head.value;
}

bool import_may_write_key(struct import *im, const struct rdb_file *f)
{
	if (im->replaces || ask_key(im, f, "EXISTS") == 0)
		return true;
	import_key_exists(im, f);
	return false;
}

/* In the key's own partition, renaming it moves no data. */
static void begin_staging(struct import *im, const struct rdb_file *f)
{
	const unsigned partition = key_partition(f->name.data, f->name.len);
	uint64_t id;

	rand_bytes(&id, sizeof(id));
	do
		snprintf(im->staging_key, sizeof(im->staging_key), "bulkhead:import:{%" PRIx64 "}",
			 id++);
	while (key_partition(im->staging_key, strlen(im->staging_key)) != partition);
	client_finish(im->server);
	im->losses_before_staging = im->losses.count;
}

/* False if the server has the key and is to keep it. */
static bool clear_key(struct import *im, const struct rdb_file *f)
{
	if (!import_may_write_key(im, f))
		return false;
	if (im->selects)
		begin_staging(im, f);
	else if (im->replaces)
		(void)ask_key(im, f, "UNLINK");
	return true;
}

static void rename_staged(struct import *im, const struct rdb_file *f)
{
	resp_write_bulk(begin(im, f, im->replaces ? "RENAME" : "RENAMENX", 1), f->name.data,
			f->name.len);
	client_sent(im->server, ABOUT_KEY_IF_ABSENT, (uint32_t)f->db, 0, f->name.data, f->name.len);
}

void import_pieces_end(struct import *im, const struct rdb_file *f)
{
	if (!im->staging_key[0])
		return;
	client_finish(im->server);
	if (!f->error && f->fit != RDB_VALUE_TOO_LONG &&
	    im->losses.count == im->losses_before_staging)
		rename_staged(im, f);
	(void)ask_key(im, f, "UNLINK");
	if (im->server->failure[0])
		fprintf(stderr,
			"warning: delete the key %s in database %" PRIu64 ", if it exists\n",
			im->staging_key, f->db);
	im->staging_key[0] = '\0';
}

static void set_expiry(struct import *im, const struct rdb_file *f)
{
	if (!f->has_expiry)
		return;
	resp_write_bulk_int(begin(im, f, "PEXPIREAT", 1), (int64_t)f->expire_ms);
	import_key_sent(im, f);
}

/* ---- strings -------------------------------------------------------------------------------- */

static void set_range(struct import *im, const struct rdb_file *f, const struct buf *text,
		      size_t from, size_t to)
{
	resp_write_bulk_int(begin(im, f, "SETRANGE", 2), (int64_t)from);
	put_long(im, text->data + from, to - from);
	import_key_sent(im, f);
}

void import_pieces_string(struct import *im, struct rdb_file *f)
{
	const uint8_t *p = f->value;
	struct buf text = { 0 };

	if (!rdb_text_read(&p, p + f->value_len, im->string_max, &text)) {
		f->fit = RDB_VALUE_TOO_LONG;
	} else if (clear_key(im, f)) {
		const size_t piece = im->request_max < PIECE_BYTES ? im->request_max : PIECE_BYTES;
		const size_t last = text.len > piece ? text.len - piece : 0;
		const uint64_t losses = im->losses.count;

		/* The end comes first, so that the server never has to move the string. */
		set_range(im, f, &text, last, text.len);
		client_finish(im->server);
		for (size_t at = 0; at < last && im->losses.count == losses; at += piece)
			set_range(im, f, &text, at, at + piece < last ? at + piece : last);
		set_expiry(im, f);
	}
	buf_free(&text);
}

/* ---- values of modules ---------------------------------------------------------------------- */

struct chunks {
	struct rdb_chunks source;
	struct import *im;
	const struct rdb_file *f;
	bool is_wanted;
	uint64_t losses; /* before the first chunk */
};

static void send_chunk(struct rdb_chunks *source, const void *bytes, uint64_t len)
{
	struct chunks *c = (struct chunks *)(void *)source;

	if (source->cursor == 1) {
		c->is_wanted = clear_key(c->im, c->f);
		c->losses = c->im->losses.count;
	}
	if (!c->is_wanted || c->im->losses.count != c->losses)
		return;
	resp_write_bulk_int(begin(c->im, c->f, source->command, 2), (int64_t)source->cursor);
	put_long(c->im, bytes, len);
	import_key_sent(c->im, c->f);
	client_finish(c->im->server);
	import_progress(c->im);
}

bool import_pieces_module(struct import *im, const struct rdb_file *f)
{
	struct chunks c = { { .bytes_max = PIECE_BYTES, .take = send_chunk }, .im = im, .f = f };

	if (!rdb_file_chunks(f, &c.source))
		return false;
	if (c.is_wanted && im->losses.count != c.losses)
		(void)ask_key(im, f, "UNLINK"); /* half a filter would deny items that it had */
	else if (c.is_wanted)
		set_expiry(im, f);
	return true;
}

/* ---- JSON documents ------------------------------------------------------------------------- */

struct document {
	struct pieces p;
	struct buf path;
	uint64_t losses;   /* before the first command */
	uint64_t unwaited; /* bytes that were sent since the last reply was awaited */
};

static bool has_failed(const struct document *d)
{
	return d->p.is_too_long || d->p.im->losses.count != d->losses ||
	       d->p.im->server->failure[0];
}

static void add_value(struct document *d, struct json_value v)
{
	d->p.is_too_long |= v.len > d->p.im->request_max;
	resp_write_bulk(&d->p.args, v.text, v.len);
	d->p.count++;
}

/* Sends the collected values, if there are any, with the current path. */
static void send_values(struct document *d, const char *command)
{
	struct pieces *p = &d->p;

	p->is_too_long |= d->path.len > p->im->request_max;
	if (p->count > 0 && !has_failed(d)) {
		(void)begin(p->im, p->f, command, 1 + (uint64_t)p->count);
		put_long(p->im, d->path.data, d->path.len);
		client_put(p->im->server, p->args.data, p->args.len);
		import_key_sent(p->im, p->f);
		d->unwaited += d->path.len + p->args.len;
	}
	buf_clear(&p->args);
	p->count = 0;
	if (d->unwaited < PIECE_BYTES)
		return;
	d->unwaited = 0;
	client_finish(p->im->server);
	import_progress(p->im);
}

/* Every command repeats the path, so nothing is divided below a long one. */
static bool is_divided(const struct document *d, struct json_value v, struct json_bytes name)
{
	enum { PATH_BYTES_MAX = 4096 };

	return v.len > PIECE_BYTES && d->path.len + name.len <= PATH_BYTES_MAX;
}

static void fill_string(struct document *d, struct json_value string)
{
	const char *at = string.text + 1, *end = string.text + string.len - 1;
	struct buf piece = { 0 };

	while (at < end && !has_failed(d)) {
		const char *from = at;

		while (at < end && at - from < PIECE_BYTES)
			at += json_character_bytes(at);
		buf_clear(&piece);
		buf_append(&piece, "\"", 1);
		buf_append(&piece, from, (size_t)(at - from));
		buf_append(&piece, "\"", 1);
		add_value(d, json_text(piece.data, piece.len));
		send_values(d, "JSON.STRAPPEND");
	}
	buf_free(&piece);
}

/* Sends the contents of the value at the current path, where the server has an empty one. */
static void fill(struct document *d, struct json_value v)
{
	const size_t own_path = d->path.len;
	struct json_iterator it;

	if (json_kind(v) == JSON_KIND_STRING)
		fill_string(d, v);
	for (json_iterate(&it, v, 0); !has_failed(d) && json_next(&it); d->path.len = own_path) {
		const struct json_child *child = &it.child;
		const bool is_large = is_divided(d, child->value, child->name);

		add_value(d, is_large ? json_empty(child->value.text[0]) : child->value);
		if (child->name.len > 0) {
			buf_append(&d->path, "[", 1);
			buf_append(&d->path, child->name.ptr, child->name.len);
			buf_append(&d->path, "]", 1);
			send_values(d, "JSON.SET");
		} else if (is_large || d->p.args.len >= PIECE_BYTES || d->p.count == PIECE_ARGS) {
			send_values(d, "JSON.ARRAPPEND");
			buf_printf(&d->path, "[%" PRIu32 "]", child->index);
		}
		if (is_large)
			fill(d, child->value);
	}
	send_values(d, "JSON.ARRAPPEND");
}

static void send_document(struct import *im, struct rdb_file *f, struct json_value root)
{
	struct document d = { .p = { .im = im, .f = f }, .losses = im->losses.count };

	buf_append(&d.path, "$", 1);
	add_value(&d, json_empty(root.text[0]));
	send_values(&d, "JSON.SET");
	client_finish(im->server);
	fill(&d, root);
	client_finish(im->server);
	if (d.p.is_too_long)
		f->fit = RDB_VALUE_TOO_LONG;
	if (has_failed(&d))
		(void)ask_key(im, f, "UNLINK"); /* half a value is worse than none */
	else
		set_expiry(im, f);
	buf_free(&d.path);
	buf_free(&d.p.args);
}

/* RESTORE is better where it fits: it is atomic, and a cluster needs no metadata for each piece. */
static bool fits_restore(struct import *im, uint64_t text_len)
{
	enum { UNCHECKED_BYTES = 2 * PIECE_BYTES, COPIES = 12, FOOTER_BYTES_MAX = 64 };

	if (text_len <= UNCHECKED_BYTES)
		return true;
	if (text_len + FOOTER_BYTES_MAX > im->request_max)
		return false;
	client_finish(im->server);
	const uint64_t limit = client_info(im->server, "memory", "node_memory");

	return limit == 0 ||
	       client_info_field(im->server, "node_memory_used") + COPIES * text_len <= limit;
}

bool import_pieces_json(struct import *im, struct rdb_file *f)
{
	struct buf text = { 0 }, scratch = { 0 };
	struct json_parsed parsed;
	const bool is_taken = rdb_file_json(f, &text) && !fits_restore(im, text.len) &&
			      json_parse(json_bytes_of(&text), &scratch, &parsed) &&
			      parsed.value.len > PIECE_BYTES;

	if (is_taken && clear_key(im, f))
		send_document(im, f, parsed.value);
	buf_free(&text);
	buf_free(&scratch);
	return is_taken;
}

/* ---- lists, sets, sorted sets and hashes ---------------------------------------------------- */

/* Completes a command with the collected arguments. */
static void send_args(struct pieces *p)
{
	client_put(p->im->server, p->args.data, p->args.len);
	import_key_sent(p->im, p->f);
	buf_clear(&p->args);
	p->count = 0;
}

static void add_arg(struct pieces *p, const void *bytes, uint64_t len)
{
	resp_write_bulk(&p->args, bytes, len);
	p->count++;
}

static void send_piece(struct pieces *p)
{
	static const char *const commands[] = {
		[RDB_COLLECTION_LIST] = "RPUSH",
		[RDB_COLLECTION_SET] = "SADD",
		[RDB_COLLECTION_ZSET] = "ZADD",
		[RDB_COLLECTION_HASH] = "HSET",
	};

	if (p->count == 0 || p->f->collection == RDB_COLLECTION_STREAM)
		return;
	(void)begin(p->im, p->f, commands[p->f->collection], p->count);
	send_args(p);
	import_progress(p->im);
}

static void expire_field(struct pieces *p, const struct rdb_element *e)
{
	struct buf *out = begin(p->im, p->f, "HPEXPIREAT", 4);

	resp_write_bulk_int(out, (int64_t)e->expire_ms);
	resp_write_bulk_str(out, "FIELDS");
	resp_write_bulk_int(out, 1);
	resp_write_bulk(out, e->bytes, e->len);
	import_key_sent(p->im, p->f);
}

static void add_element(struct pieces *p, const struct rdb_element *e)
{
	char digits[NUM_DOUBLE_MAX];

	if (p->args.len + e->len + e->value_len > PIECE_BYTES || p->count >= PIECE_ARGS)
		send_piece(p);
	if (p->f->collection == RDB_COLLECTION_ZSET)
		add_arg(p, digits, num_format_double(digits, e->score));
	add_arg(p, e->bytes, e->len);
	if (p->f->collection == RDB_COLLECTION_HASH)
		add_arg(p, e->value, e->value_len);
	if (e->expire_ms != 0) {
		send_piece(p);
		expire_field(p, e);
	}
}

/* ---- streams -------------------------------------------------------------------------------- */

static void put_id(struct buf *out, struct rdb_stream_id id)
{
	char text[ID_TEXT_BYTES];

	snprintf(text, sizeof(text), "%" PRIu64 "-%" PRIu64, id.ms, id.seq);
	resp_write_bulk_str(out, text);
}

static void put_option(struct buf *out, const char *name, int64_t value)
{
	resp_write_bulk_str(out, name);
	resp_write_bulk_int(out, value);
}

static void send_facts(struct pieces *p, const struct rdb_stream_part *s)
{
	struct buf *out;

	if (s->length == 0) { /* creates the key without an entry */
		out = begin(p->im, p->f, "XADD", 5);
		put_option(out, "MAXLEN", 0);
		put_id(out, (struct rdb_stream_id){ 0, 1 });
		put_option(out, "none", 0);
		import_key_sent(p->im, p->f);
	}
	out = begin(p->im, p->f, "XSETID", 5);
	put_id(out, s->id);
	put_option(out, "ENTRIESADDED", (int64_t)s->added);
	resp_write_bulk_str(out, "MAXDELETEDID");
	put_id(out, s->max_deleted);
	import_key_sent(p->im, p->f);
}

static void send_group(struct pieces *p, const struct rdb_element *e)
{
	struct buf *out = client_begin(p->im->server, "XGROUP", 6);

	resp_write_bulk_str(out, "CREATE");
	put_key(p->im, p->f);
	resp_write_bulk(out, e->bytes, e->len);
	put_id(out, e->stream->id);
	put_option(out, "ENTRIESREAD", e->stream->entries_read);
	import_key_sent(p->im, p->f);
}

/* Redis' XCLAIM can neither keep a consumer's times nor make a deleted entry pending; this server's
 * option RESTORE does both. Without an ID, it only creates the consumer. */
static void send_claim(struct pieces *p, const struct rdb_element *e)
{
	const struct rdb_stream_part *s = e->stream;
	const bool is_pending = s->step == RDB_STREAM_PENDING;
	struct buf *out = begin(p->im, p->f, "XCLAIM", is_pending ? 11 : 6);

	resp_write_bulk(out, e->bytes, e->len);
	resp_write_bulk(out, e->value, e->value_len);
	resp_write_bulk_int(out, 0);
	if (is_pending) {
		put_id(out, s->id);
		put_option(out, "TIME", (int64_t)s->delivered_ms);
		put_option(out, "RETRYCOUNT", (int64_t)s->deliveries);
	}
	put_option(out, "RESTORE", s->seen_ms);
	resp_write_bulk_int(out, s->active_ms);
	import_key_sent(p->im, p->f);
}

/* XIDMPRECORD refuses a deleted entry; this server's option RESTORE does not. */
static void send_idmp(struct pieces *p, const struct rdb_element *e)
{
	const struct rdb_stream_part *s = e->stream;
	struct buf *out = begin(p->im, p->f, "XCFGSET", 4);

	if (s->step == RDB_STREAM_IDMP_RECORD) {
		resp_write_bulk_str(out, "RESTORE");
		resp_write_bulk(out, e->bytes, e->len);
		resp_write_bulk(out, e->value, e->value_len);
		put_id(out, s->id);
	} else {
		put_option(out, "IDMP-DURATION", (int64_t)s->idmp_duration_s);
		put_option(out, "IDMP-MAXSIZE", (int64_t)s->idmp_max_size);
	}
	import_key_sent(p->im, p->f);
}

static void add_stream_part(struct pieces *p, const struct rdb_element *e)
{
	switch (e->stream->step) {
	case RDB_STREAM_FIELD:
		add_arg(p, e->bytes, e->len);
		add_arg(p, e->value, e->value_len);
		break;
	case RDB_STREAM_ENTRY:
		put_id(begin(p->im, p->f, "XADD", 1 + (uint64_t)p->count), e->stream->id);
		send_args(p);
		if (p->im->server->sent % PIECE_ARGS == 0)
			import_progress(p->im);
		break;
	case RDB_STREAM_FACTS:
		send_facts(p, e->stream);
		break;
	case RDB_STREAM_GROUP:
		send_group(p, e);
		break;
	case RDB_STREAM_CONSUMER:
	case RDB_STREAM_PENDING:
		send_claim(p, e);
		break;
	case RDB_STREAM_IDMP_LIMITS:
	case RDB_STREAM_IDMP_RECORD:
		send_idmp(p, e);
		break;
	}
}

/* ---- any collection ------------------------------------------------------------------------- */

static void take_element(const struct rdb_element *e, void *arg)
{
	struct pieces *p = arg;
	/* The fields of a stream entry cannot be divided among commands. */
	const uint64_t total =
		p->f->name.len + (e->stream ? p->args.len : 0) + e->len + e->value_len;

	p->is_too_long |= e->len > p->im->argument_max || e->value_len > p->im->argument_max ||
			  total > p->im->arguments_max;
	if (p->is_too_long)
		return;
	if (e->stream)
		add_stream_part(p, e);
	else
		add_element(p, e);
}

static void skip_element(const struct rdb_element *e, void *arg)
{
	(void)e;
	(void)arg;
}

bool import_pieces_skip(struct rdb_file *f)
{
	return f->fit != RDB_VALUE_LARGE || rdb_file_elements(f, skip_element, NULL) || !f->error;
}

void import_pieces(struct import *im, struct rdb_file *f)
{
	struct pieces p = { .im = im, .f = f };

	if (!clear_key(im, f)) {
		(void)import_pieces_skip(f);
		return;
	}
	(void)rdb_file_elements(f, take_element, &p);
	send_piece(&p);
	buf_free(&p.args);
	if (p.is_too_long)
		f->fit = RDB_VALUE_TOO_LONG;
	if (f->error || f->fit == RDB_VALUE_TOO_LONG)
		(void)ask_key(im, f, "UNLINK"); /* half a value is worse than none */
	else
		set_expiry(im, f);
}
