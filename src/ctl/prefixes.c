/* `bulkheadctl prefixes` walks the keys as an ordinary client, with SCAN, MEMORY USAGE and PTTL.
 * None of those counts as a use of a key, and none looks at more than 1,000 elements. The batches
 * are short and a pause follows each, so that other clients' requests pass between them. */
#include "ctl-local.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/json.h"
#include "bulkhead/metrics/snapshot.h"

#define WHO "bulkheadctl prefixes"
#define BATCH_KEYS "100"
#define SAMPLED_ELEMENTS "1000"

enum { ROWS_DEFAULT = 20, ROWS_MAX = 1000, LARGEST_KEYS = 5, NAME_BYTES = 128 };
/* A pause is so many times as long as its batch, so it grows with the node's load. */
enum { PAUSE_FACTOR = 3, PAUSE_US_MAX = 50000 };

static const char usage[] =
	"usage: bulkheadctl prefixes [--match PATTERN] [--count N] [--json]\n"
	"\n"
	"Reads the size of every key, and lists the prefixes and keys that take the most memory.\n"
	"\n"
	"  --match PATTERN  count only the keys that match this pattern of SCAN\n"
	"  --count N        list at most N prefixes, 1 to 1000; default: 20\n"
	"  --json           print JSON\n";

struct large_key {
	uint64_t bytes; /* 0: the place is free */
	unsigned db;
	bool has_ttl;
	size_t len; /* may exceed the bytes that are kept */
	char name[NAME_BYTES];
};

struct report {
	struct client *client;
	const char *pattern;
	uint64_t held_keys; /* by the node, at the start */
	bool is_cluster_mode;
	struct large_key largest[LARGEST_KEYS];
	uint64_t dataset_bytes; /* as INFO has them */
	struct prefix_table table;
};

/* ---- reading ---- */

static _Noreturn void die(const char *command, const char *why, size_t len, int code)
{
	fprintf(stderr, WHO ": %s: %.*s\n", command, (int)len, why);
	exit(code);
}

static void die_if_failed(const struct client *c)
{
	if (c->failure[0])
		die("the report is incomplete", c->failure, strlen(c->failure), EX_UNAVAILABLE);
}

/* Reads the head at *at of the replies, and moves past it and its text, to which *ret_text then
 * points. The client has validated the replies. An error ends the program, but a key that has moved
 * to another node reads as nil. */
static struct resp_head next_reply(const char *command, const struct buf *replies, size_t *at,
				   const char **ret_text)
{
	const char *p = replies->data + *at;
	struct resp_head head;

	if (resp_read_head(p, replies->len - *at, &head) != RESP_READ_DONE)
		die(command, "the reply is too short", 22, EX_PROTOCOL);
	if (head.type == '-' && strncmp(p, "-MOVED ", 7) != 0 && strncmp(p, "-ASK ", 5) != 0)
		die(command, p + 1, (size_t)head.value,
		    strncmp(p, "-NOPERM", 7) == 0 ? EX_NOPERM : 1);
	head.is_nil |= head.type == '-';
	*ret_text = p + head.bytes;
	*at += head.bytes + (head.type == '$' && !head.is_nil ? (size_t)head.value + 2 : 0);
	return head;
}

/* Moves the reply to *ret. */
static void call(struct client *c, uint32_t argc, const char *const *argv, struct buf *ret)
{
	(void)client_call_args(c, argc, argv);
	die_if_failed(c);
	buf_free(ret);
	*ret = c->answer;
	buf_init(&c->answer);
}

static void ask_about(struct client *c, const char *key, size_t len)
{
	(void)client_begin(c, "MEMORY", 4);
	resp_write_bulk_str(&c->out, "USAGE");
	resp_write_bulk(&c->out, key, len);
	resp_write_bulk_str(&c->out, "SAMPLES");
	resp_write_bulk_str(&c->out, SAMPLED_ELEMENTS);
	client_sent(c, ABOUT_FORWARDED, 0, 0, NULL, 0);
	resp_write_bulk(client_begin(c, "PTTL", 1), key, len);
	client_sent(c, ABOUT_FORWARDED, 0, 0, NULL, 0);
}

static void add_key(struct report *r, struct large_key *key, const char *name)
{
	const struct key_sum sum = { 1, key->bytes, !key->has_ttl, key->has_ttl ? 0 : key->bytes };
	unsigned at = LARGEST_KEYS;

	prefix_table_add(&r->table, key->db, (const uint8_t *)name, key->len, &sum);
	while (at > 0 && r->largest[at - 1].bytes < key->bytes)
		at--;
	if (at == LARGEST_KEYS)
		return;
	memcpy(key->name, name, MIN(key->len, NAME_BYTES));
	memmove(r->largest + at + 1, r->largest + at, (LARGEST_KEYS - 1 - at) * sizeof(*key));
	r->largest[at] = *key;
}

/* Measures the keys of the array at `keys_at` in a reply of SCAN. */
static void measure_keys(struct report *r, unsigned db, const struct buf *scan, size_t keys_at)
{
	struct client *c = r->client;
	const char *name, *unused;
	const int64_t count = next_reply("SCAN", scan, &keys_at, &unused).value;
	size_t at = keys_at, answer_at = 0;

	for (int64_t i = 0; i < count; i++) {
		const size_t len = (size_t)next_reply("SCAN", scan, &at, &name).value;

		ask_about(c, name, len);
	}
	client_finish(c);
	die_if_failed(c);
	at = keys_at;
	for (int64_t i = 0; i < count; i++) {
		const size_t len = (size_t)next_reply("SCAN", scan, &at, &name).value;
		const struct resp_head size =
			next_reply("MEMORY USAGE", &c->answer, &answer_at, &unused);
		const struct resp_head ttl = next_reply("PTTL", &c->answer, &answer_at, &unused);
		struct large_key key = { .bytes = (uint64_t)size.value,
					 .db = db,
					 .has_ttl = ttl.value != -1,
					 .len = len };

		if (!size.is_nil && !ttl.is_nil) /* or it is gone */
			add_key(r, &key, name);
	}
}

static void show_progress(const struct report *r)
{
	static uint64_t shown_ms;

	if (clock_mono_ms() - shown_ms < 1000)
		return;
	shown_ms = clock_mono_ms();
	if (isatty(STDERR_FILENO))
		fprintf(stderr, "%" PRIu64 " of %" PRIu64 " keys\r", r->table.total.keys,
			r->held_keys);
}

static void scan_database(struct report *r, unsigned db)
{
	char number[16], cursor[24] = "0";
	const char *const scan[] = { "SCAN", cursor, "COUNT", BATCH_KEYS, "MATCH", r->pattern };
	const char *text;
	struct buf reply = { 0 };

	snprintf(number, sizeof(number), "%u", db);
	if (db != 0) { /* the databases come in rising order */
		call(r->client, 2, (const char *const[]){ "SELECT", number }, &reply);
		(void)next_reply("SELECT", &reply, &(size_t){ 0 }, &text);
	}
	do {
		const uint64_t began_ns = clock_mono_ns();
		size_t at = 0;

		call(r->client, 6, scan, &reply);
		(void)next_reply("SCAN", &reply, &at, &text);
		const int len = (int)next_reply("SCAN", &reply, &at, &text).value;

		snprintf(cursor, sizeof(cursor), "%.*s", len, text);
		measure_keys(r, db, &reply, at);
		show_progress(r);
		const uint64_t pause_us = (clock_mono_ns() - began_ns) / 1000 * PAUSE_FACTOR;

		usleep((useconds_t)MIN(pause_us, PAUSE_US_MAX));
	} while (strcmp(cursor, "0") != 0);
	buf_free(&reply);
}

static void scan_node(struct report *r)
{
	struct buf info = { 0 };
	const char *text;

	call(r->client, 5,
	     (const char *const[]){ "INFO", "memory", "replication", "cluster", "keyspace" },
	     &info);
	buf_append(&info, "", 1);
	(void)next_reply("INFO", &info, &(size_t){ 0 }, &text);
	const char *dataset = strstr(text, "\nused_memory_dataset:");

	r->dataset_bytes = dataset ? strtoull(strchr(dataset, ':') + 1, NULL, 10) : 0;
	r->is_cluster_mode = strstr(text, "\ncluster_enabled:1") != NULL;
	if (strstr(text, "\nrole:slave")) /* only strong mode needs it, so it may fail */
		(void)client_call(r->client, "READONLY");
	for (const char *at = text; (at = strstr(at + 1, ":keys="));)
		r->held_keys += strtoull(at + strlen(":keys="), NULL, 10);
	for (const char *at = text; (at = strstr(at + 1, "\ndb"));)
		scan_database(r, (unsigned)strtoul(at + strlen("\ndb"), NULL, 10));
	buf_free(&info);
	if (isatty(STDERR_FILENO))
		fputs("\033[K", stderr);
}

/* ---- writing ---- */

/* Both return printable text that is valid until the next call. */
static const char *prefix_text(const struct prefix_row *row)
{
	static struct buf text;

	buf_clear(&text);
	for (unsigned i = 1; i < row->len; i++) {
		const uint8_t byte = (uint8_t)row->symbols[i];

		if (row->symbols[i] == PREFIX_ID)
			buf_append_str(&text, "*");
		else if (byte == '*' || byte == '\\')
			buf_printf(&text, "\\x%02x", byte);
		else
			metrics_escape(&text, &byte, 1);
	}
	buf_append_str(&text, row->is_open ? "*" : "");
	buf_append(&text, "", 1);
	return text.data;
}

static const char *key_text(const struct large_key *key)
{
	static struct buf text;

	buf_clear(&text);
	metrics_escape(&text, key->name, MIN(key->len, NAME_BYTES));
	buf_append(&text, "", 1);
	return text.data;
}

static double percent(uint64_t part, uint64_t whole)
{
	return whole > 0 ? 100.0 * (double)part / (double)whole : 0;
}

/* One huge element in a large collection is either missed by the sample, or multiplied. */
static void warn_of_estimates(const struct report *r)
{
	enum { TOLERATED_BYTES = 4 << 20 };
	const uint64_t found = r->table.total.bytes, all = r->dataset_bytes;
	const bool is_whole = !r->is_cluster_mode && strcmp(r->pattern, "*") == 0;

	if (found > all + all / 4 + TOLERATED_BYTES ||
	    (is_whole && found + found / 2 + TOLERATED_BYTES < all))
		fprintf(stderr,
			WHO
			": the data takes %.1f MiB in all. Collections of over " SAMPLED_ELEMENTS
			" elements are estimated; MEMORY USAGE KEY SAMPLES 0 is exact\n",
			(double)all / (1 << 20));
}

static void print_text(const struct report *r)
{
	const struct prefix_table *t = &r->table;
	const double mib = 1 << 20;

	printf("%" PRIu64 " keys take %.1f MiB; %.0f%% of that has no TTL\n", t->total.keys,
	       (double)t->total.bytes / mib, percent(t->total.bytes_without_ttl, t->total.bytes));
	if (r->is_cluster_mode)
		printf("in cluster mode only the keys of which this node is the primary count; "
		       "it holds %" PRIu64 " in all\n",
		       r->held_keys);
	if (t->count == 0)
		return;
	printf("\n%37s  %13s\n%10s  %6s  %17s  %6s %6s  %4s  prefix\n", "", "without a TTL", "MiB",
	       "share", "keys", "bytes", "keys", "db");
	for (const struct prefix_row *row = t->rows; row < t->rows + t->count; row++) {
		const struct key_sum *s = &row->sum;
		char db[8] = "all";

		if (row->len > 0)
			snprintf(db, sizeof(db), "%u", row->symbols[0]);
		printf("%10.2f  %5.1f%%  %17" PRIu64 "  %5.0f%% %5.0f%%  %4s  %s\n",
		       (double)s->bytes / mib, percent(s->bytes, t->total.bytes), s->keys,
		       percent(s->bytes_without_ttl, s->bytes),
		       percent(s->keys_without_ttl, s->keys), db, prefix_text(row));
	}
	printf("\n%10s  %6s  %3s  %4s  largest keys\n", "MiB", "share", "TTL", "db");
	for (const struct large_key *k = r->largest; k < r->largest + LARGEST_KEYS && k->bytes; k++)
		printf("%10.2f  %5.1f%%  %3s  %4u  %s%s\n", (double)k->bytes / mib,
		       percent(k->bytes, t->total.bytes), k->has_ttl ? "yes" : "no", k->db,
		       key_text(k), k->len > NAME_BYTES ? "..." : "");
}

static void put_sum(struct buf *out, const struct key_sum *sum)
{
	json_put_uint(out, "keys", sum->keys);
	json_put_uint(out, "bytes", sum->bytes);
	json_put_uint(out, "keys_without_ttl", sum->keys_without_ttl);
	json_put_uint(out, "bytes_without_ttl", sum->bytes_without_ttl);
}

static void print_json(const struct report *r)
{
	const struct prefix_table *t = &r->table;
	struct buf out = { 0 };

	json_begin_object(&out, NULL);
	put_sum(&out, &t->total);
	json_put_uint(&out, "held_keys", r->held_keys);
	json_begin_array(&out, "prefixes");
	for (const struct prefix_row *row = t->rows; row < t->rows + t->count; row++) {
		json_begin_row(&out);
		json_put_string(&out, "prefix", prefix_text(row));
		json_put_int(&out, "db", row->len > 0 ? row->symbols[0] : -1);
		put_sum(&out, &row->sum);
		json_end_object(&out);
	}
	json_end_rows(&out);
	json_begin_array(&out, "largest");
	for (const struct large_key *k = r->largest; k < r->largest + LARGEST_KEYS && k->bytes;
	     k++) {
		json_begin_row(&out);
		json_put_string(&out, "key", key_text(k));
		json_put_uint(&out, "length", k->len);
		json_put_uint(&out, "db", k->db);
		json_put_uint(&out, "bytes", k->bytes);
		json_put_bool(&out, "has_ttl", k->has_ttl);
		json_end_object(&out);
	}
	json_end_rows(&out);
	json_end_document(&out);
	fwrite(out.data, 1, out.len, stdout);
	buf_free(&out);
}

static int prefixes_run(const struct control_place *place, int argc, char **argv)
{
	static struct report r;
	uint64_t rows_max = ROWS_DEFAULT;
	bool is_json = false;
	const struct cmdline_option options[] = {
		{ "match", .text = &r.pattern },
		{ "count", .number = &rows_max, .min = 1, .max = ROWS_MAX },
		{ "json", .flag = &is_json },
		{ 0 },
	};

	r.pattern = "*";
	parse_or_die(argc, argv, options, NULL);
	const int code = login_locally(place, WHO, &r.client);

	if (code != 0)
		return code;
	scan_node(&r);
	client_close(r.client);
	prefix_table_finish(&r.table, rows_max);
	(is_json ? print_json : print_text)(&r);
	fflush(stdout);
	warn_of_estimates(&r);
	return 0;
}

const struct ctl_command prefixes_command = { "prefixes", usage, prefixes_run };
