/*
 * Runs a command whose keys lie in several partitions. A standalone Redis sends such commands, but
 * here no node need have all the keys, and a handover can separate them at any time.
 *
 * Unless one does, a command that treats each key alone is split. Any other runs in the partition
 * of its first key, on temporary copies of the other keys, and those that it may change are copied
 * back. That costs time in proportion to their size. Nothing expires during the import's lease.
 */
#include <string.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/base/num.h"
#include "import/import_cluster.h"

struct location {
	struct arg key;
	uint64_t db;
};

struct spanning {
	struct import *im;
	struct buf request, reply;
	struct buf error; /* the first one */
};

void import_join_replies(const struct buf *replies, struct buf *out)
{
	size_t len;

	for (size_t at = 0; at < replies->len; at += len) {
		if (resp_skip(replies->data + at, replies->len - at, &len) != RESP_READ_DONE)
			break;
		if (replies->data[at] == '-') {
			buf_append(out, replies->data + at, len);
			return;
		}
	}
	resp_write_ok(out);
}

/* ---- commands that are split ---- */

static void run_split(struct import *im, const struct parsed_request *q, struct buf *out)
{
	const uint32_t step = (q->argc - 1) / (uint32_t)q->key_count;
	struct routed_request *parts = mem_calloc((size_t)q->key_count, sizeof(*parts));
	struct buf bytes = { 0 }, replies = { 0 };

	for (int i = 0; i < q->key_count; i++) {
		const struct arg *first = &q->argv[q->keys[i].index];
		const size_t at = bytes.len;

		resp_write_array_head(&bytes, 1 + step);
		resp_write_bulk(&bytes, q->argv[0].ptr, q->argv[0].len);
		for (const struct arg *a = first; a < first + step; a++)
			resp_write_bulk(&bytes, a->ptr, a->len);
		parts[i] = (struct routed_request){ .len = bytes.len - at,
						    .db = q->whole.db,
						    .partition = parsed_partition(q, i) };
	}
	for (int i = 0; i < q->key_count; i++)
		parts[i].bytes = i == 0 ? bytes.data : parts[i - 1].bytes + parts[i - 1].len;
	(void)import_partitions_run(im, parts, (size_t)q->key_count, &replies);
	import_join_replies(&replies, out);
	buf_free(&bytes);
	buf_free(&replies);
	mem_free(parts);
}

static bool can_split(const struct parsed_request *q)
{
	const uint32_t step = q->keys[1].index - q->keys[0].index;

	return q->cmd->where == RUN_SPLIT && q->keys[0].index == 1 &&
	       q->argc == 1 + step * (uint32_t)q->key_count;
}

/* ---- commands that run on copies ---- */

/* Runs s->request where that key is. Returns true if s->reply is no error. */
static bool call(struct spanning *s, struct location at)
{
	struct routed_request r = { .bytes = s->request.data,
				    .len = s->request.len,
				    .db = at.db,
				    .partition = key_partition(at.key.ptr, at.key.len) };

	buf_clear(&s->reply);
	const bool is_good =
		import_partitions_run(s->im, &r, 1, &s->reply) && s->reply.data[0] != '-';

	if (!is_good && s->error.len == 0)
		buf_append(&s->error, s->reply.data, s->reply.len);
	buf_clear(&s->request);
	return is_good;
}

static void begin_request(struct spanning *s, uint32_t argc, const char *name, struct location at)
{
	resp_write_array_head(&s->request, argc);
	resp_write_bulk_str(&s->request, name);
	resp_write_bulk(&s->request, at.key.ptr, at.key.len);
}

static bool call_on_key(struct spanning *s, const char *name, struct location at)
{
	begin_request(s, 2, name, at);
	return call(s, at);
}

/* Gives `to` the value and expiry of `from`, or removes it if there is none. */
static bool copy_key(struct spanning *s, struct location from, struct location to)
{
	struct resp_head expiry;

	if (!call_on_key(s, "PEXPIRETIME", from) ||
	    resp_read_head(s->reply.data, s->reply.len, &expiry) != RESP_READ_DONE ||
	    !call_on_key(s, "DUMP", from))
		return false;
	if (s->reply.data[1] == '-')
		return call_on_key(s, "UNLINK", to);
	if (s->reply.len > s->im->argument_max) {
		resp_write_error(
			&s->error,
			"ERR a value that it moves between partitions exceeds " IMPORT_LIMITS);
		return false;
	}
	begin_request(s, 6, "RESTORE", to);
	resp_write_bulk_int(&s->request, expiry.value > 0 ? expiry.value : 0);
	buf_append(&s->request, s->reply.data, s->reply.len);
	resp_write_bulk_str(&s->request, "ABSTTL");
	resp_write_bulk_str(&s->request, "REPLACE");
	return call(s, to);
}

/* Only COPY has a key in another database. */
static uint64_t db_of_other_keys(const struct import *im, const struct parsed_request *q)
{
	uint64_t db;

	for (uint32_t i = 4; q->cmd->id == COMMAND_copy && i < q->argc; i++) {
		if (num_parse_u64((const char *)q->argv[i].ptr, q->argv[i].len, &db) &&
		    db < im->databases)
			return db;
	}
	return q->whole.db;
}

/* Gives each key in another partition than the first the name of its copy. */
static void rename_keys(const struct import *im, const struct parsed_request *q, struct arg *argv,
			struct buf *names)
{
	char tag[NUM_I64_MAX] = "0";

	for (int64_t n = 1; key_partition(tag, strlen(tag)) != q->whole.partition; n++)
		num_format_i64(tag, n);
	memcpy(argv, q->argv, q->argc * sizeof(*argv));
	for (int i = 0; i < q->key_count; i++) {
		const uint32_t at = q->keys[i].index;

		if (parsed_partition(q, i) == q->whole.partition)
			continue;
		buf_printf(&names[i], "{%s}bulkhead:import:%s:", tag, im->cluster->token);
		buf_append(&names[i], q->argv[at].ptr, q->argv[at].len);
		argv[at] = (struct arg){ (const uint8_t *)names[i].data, (uint32_t)names[i].len };
	}
}

/* Copies each renamed key that has none of these flags. */
static bool copy_keys(struct spanning *s, const struct parsed_request *q, const struct arg *from,
		      const struct arg *to, uint32_t skipped_flags)
{
	const uint64_t db = db_of_other_keys(s->im, q);

	for (const struct key_ref *k = q->keys; k < q->keys + q->key_count; k++) {
		if (from[k->index].ptr != to[k->index].ptr && !(k->flags & skipped_flags) &&
		    !copy_key(s, (struct location){ from[k->index], db },
			      (struct location){ to[k->index], db }))
			return false;
	}
	return true;
}

static void run_on_copies(struct import *im, const struct parsed_request *q, struct buf *out)
{
	struct spanning s = { .im = im };
	struct arg *argv = mem_calloc(q->argc, sizeof(*argv));
	struct buf *names = mem_calloc((size_t)q->key_count, sizeof(*names));

	rename_keys(im, q, argv, names);
	if (copy_keys(&s, q, q->argv, argv, 0)) {
		resp_write_array_head(&s.request, q->argc);
		for (uint32_t i = 0; i < q->argc; i++)
			resp_write_bulk(&s.request, argv[i].ptr, argv[i].len);
		if (call(&s, (struct location){ argv[q->keys[0].index], q->whole.db }))
			(void)copy_keys(&s, q, argv, q->argv, KEY_RO);
	}
	for (int i = 0; i < q->key_count; i++) {
		const struct location copy = { argv[q->keys[i].index], db_of_other_keys(im, q) };

		if (names[i].len > 0)
			(void)call_on_key(&s, "UNLINK", copy);
		buf_free(&names[i]);
	}
	import_join_replies(&s.error, out);
	buf_free(&s.request);
	buf_free(&s.reply);
	buf_free(&s.error);
	mem_free(names);
	mem_free(argv);
}

void import_spanning_run(struct import *im, const struct parsed_request *q, struct buf *out)
{
	if (!import_partitions_try_whole(im, q, out))
		(can_split(q) ? run_split : run_on_copies)(im, q, out);
}
