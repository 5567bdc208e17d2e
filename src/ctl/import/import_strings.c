/*
 * Small strings without a TTL, the most common keys, are sent many at a time: one MSETNX (with
 * --replace, MSET) for each shard costs the server much less than a RESTORE for each key.
 *
 * MSETNX stores nothing if one of its keys exists. So a batch is kept until its reply has come, and
 * a refused one is sent again key by key.
 */
#include "import/import-local.h"

#include <stdlib.h>

#include "bulkhead/base/colocate.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/rdb/file.h"
#include "bulkhead/rdb/rdb.h"
#include "bulkhead/store/keyspace.h"

enum {
	STRING_BYTES_MAX = 1024, /* of a key, and of a value */
	BATCH_KEYS = 64,
	BATCH_BYTES = 8 << 10,
	SENT_MAX = 128, /* batches without a reply */
};

struct batch {
	struct buf pairs; /* keys and values, in RESP */
	uint32_t keys;
	uint64_t request; /* once it is sent: its number on the connection, from 1 */
	bool is_refused;
};

struct import_strings {
	unsigned shards;
	uint64_t db;
	struct buf value;
	struct batch open[BH_PARTITIONS], sent[SENT_MAX];
	unsigned oldest; /* in `sent` */
};

void import_strings_begin(struct import *im)
{
	char value[COLOCATE_TEXT_SIZE];
	struct colocate_rule rule;
	const unsigned long shards =
		strtoul(client_setting(im->server, "shards", value, sizeof(value)), NULL, 10);

	client_setting(im->server, "colocate", value, sizeof(value));
	if (colocate_parse(value, strlen(value), &rule, NULL))
		colocate_use(value);
	im->strings = mem_calloc(1, sizeof(*im->strings));
	im->strings->shards = shards >= 1 && shards <= BH_SHARDS_MAX ? (unsigned)shards : 1;
	if (im->server->router.arg) /* a batch must not span partitions */
		im->strings->shards = BH_PARTITIONS;
}

static void send_one_by_one(struct import *im, const struct batch *b)
{
	const char *p = b->pairs.data, *end = p + b->pairs.len;
	struct client *server = im->server;
	struct resp_head key;
	size_t key_bytes, value_bytes;

	while (resp_read_head(p, (size_t)(end - p), &key) == RESP_READ_DONE &&
	       resp_skip(p, (size_t)(end - p), &key_bytes) == RESP_READ_DONE &&
	       resp_skip(p + key_bytes, (size_t)(end - p) - key_bytes, &value_bytes) ==
		       RESP_READ_DONE) {
		(void)client_begin(server, "SET", im->replaces ? 2 : 3);
		buf_append(&server->out, p, key_bytes + value_bytes);
		if (!im->replaces)
			resp_write_bulk_str(&server->out, "NX");
		client_sent(server, ABOUT_KEY, (uint32_t)im->strings->db, 0, p + key.bytes,
			    (size_t)key.value);
		p += key_bytes + value_bytes;
	}
}

/* Waits for the reply to the oldest batch, and returns that batch emptied. */
static struct batch *retire_oldest(struct import *im)
{
	struct import_strings *s = im->strings;
	struct batch *b = &s->sent[s->oldest];

	s->oldest = (s->oldest + 1) % SENT_MAX;
	client_await(im->server, b->request);
	if (b->is_refused)
		send_one_by_one(im, b);
	buf_clear(&b->pairs);
	*b = (struct batch){ .pairs = b->pairs };
	return b;
}

static void send_batch(struct import *im, struct batch *open)
{
	struct batch *sent = retire_oldest(im);
	const struct batch empty = *sent;
	struct client *server = im->server;

	*sent = *open;
	*open = empty;
	(void)client_begin(server, im->replaces ? "MSET" : "MSETNX", 2 * (uint64_t)sent->keys);
	buf_append(&server->out, sent->pairs.data, sent->pairs.len);
	sent->request = client_sent_attempt(server, &sent->is_refused);
}

bool import_strings_add(struct import *im, const struct rdb_file *f)
{
	struct import_strings *s = im->strings;
	const uint8_t *p = f->value;
	struct batch *b;

	buf_clear(&s->value);
	if (f->kind != IMPORT_STRING_KIND || f->has_expiry || f->idle_seconds >= 0 ||
	    f->freq >= 0 || f->name.len > STRING_BYTES_MAX || f->value_len > STRING_BYTES_MAX ||
	    !rdb_text_read(&p, p + f->value_len, STRING_BYTES_MAX, &s->value))
		return false;
	b = &s->open[partition_shard(key_partition(f->name.data, f->name.len), s->shards)];
	resp_write_bulk(&b->pairs, f->name.data, f->name.len);
	resp_write_bulk(&b->pairs, s->value.data, s->value.len);
	if (++b->keys == BATCH_KEYS || b->pairs.len >= BATCH_BYTES)
		send_batch(im, b);
	return true;
}

void import_strings_flush(struct import *im)
{
	struct import_strings *s = im->strings;

	if (!s)
		return;
	for (unsigned i = 0; i < s->shards; i++) {
		if (s->open[i].keys > 0)
			send_batch(im, &s->open[i]);
	}
	for (unsigned i = 0; i < SENT_MAX; i++)
		(void)retire_oldest(im);
}

void import_strings_select(struct import *im, uint64_t db)
{
	if (db == im->strings->db)
		return;
	import_strings_flush(im);
	im->strings->db = db;
}

void import_strings_end(struct import *im)
{
	struct import_strings *s = im->strings;

	import_strings_flush(im);
	for (unsigned i = 0; i < s->shards; i++)
		buf_free(&s->open[i].pairs);
	for (unsigned i = 0; i < SENT_MAX; i++)
		buf_free(&s->sent[i].pairs);
	buf_free(&s->value);
	mem_free(s);
	im->strings = NULL;
}
