/* CF.*: cuckoo filters. */
#include <inttypes.h>
#include <stdio.h>

#include "types/cuckoo/rdb/scandump.h"
#include "types/filter/command/filter_command.h"

#define ERR_POSITION "Invalid position"

struct parameters {
	int64_t capacity, bucket_size, iterations, expansion;
	bool must_exist;
};

static struct parameters defaults_of(const struct exec *x)
{
	const struct encoding_limits *l = &x->sh->limits;
	return (struct parameters){ .capacity = l->cf_initial_size,
				    .bucket_size = l->cf_bucket_size,
				    .iterations = l->cf_max_iterations,
				    .expansion = l->cf_expansion_factor };
}

/* ---- writing ---- */

/* Rounds up to a power of two; 0 stays 0. */
static uint64_t round_up(int64_t n)
{
	return n <= 1 ? (uint64_t)n : 1ull << (64 - __builtin_clzll((uint64_t)n - 1));
}

static bool create(struct exec *x, struct filter_editor *ed, const struct parameters *p)
{
	const struct cuckoo_header h = { .buckets = round_up(p->capacity / p->bucket_size),
					 .bucket_size = (uint64_t)p->bucket_size,
					 .iterations = (uint64_t)p->iterations,
					 .expansion = round_up(p->expansion) };
	if (!filter_require(x, filter_may_reserve(x->sh, cuckoo_plan_bytes(&h, 1)),
			    ERR_FILTER_MEMORY))
		return false;
	cuckoo_create(ed, &h, 1);
	return true;
}

/* Reads an option of CF.RESERVE, if it is given. Like Redis, that ignores unknown words. */
static bool parse_option(struct exec *x, const char *word, const char *name, int min, int max,
			 int64_t *ret)
{
	char error[64];
	const uint32_t at = filter_find_option(x, 3, word);
	if (at == 0)
		return true;
	snprintf(error, sizeof(error), "Couldn't parse %s", name);
	if (!filter_require(x, at + 1 < x->argc, error) || !exec_i64(x, at + 1, error, ret))
		return false;
	snprintf(error, sizeof(error), "%s: value must be in the range [%d, %d]", name, min, max);
	return filter_require(x, *ret >= min && *ret <= max, error);
}

static bool parse_reserve(struct exec *x, struct parameters *p)
{
	return filter_require_arity(x, x->argc % 2 == 1) &&
	       exec_i64(x, 2, "Bad capacity", &p->capacity) &&
	       parse_option(x, "maxiterations", "MAXITERATIONS", 1, CUCKOO_ITERATIONS_MAX,
			    &p->iterations) &&
	       parse_option(x, "bucketsize", "BUCKETSIZE", 1, CUCKOO_BUCKET_SIZE_MAX,
			    &p->bucket_size) &&
	       parse_option(x, "expansion", "EXPANSION", 0, CUCKOO_EXPANSION_MAX, &p->expansion) &&
	       filter_require(x,
			      p->capacity >= 2 * p->bucket_size &&
				      p->capacity <= FILTER_CAPACITY_MAX,
			      "Capacity must be in the range [2 * BUCKETSIZE, 1073741824]");
}

void run_cf_reserve(struct exec *x)
{
	struct parameters p = defaults_of(x);
	struct filter_change c;
	if (!parse_reserve(x, &p) || !filter_open(x, TYPE_CUCKOO, NULL, &c) ||
	    !filter_require(x, c.ed.entry == NULL, ERR_FILTER_EXISTS) || !create(x, &c.ed, &p))
		return;
	filter_close(x, &c);
	resp_write_ok(x->reply);
}

static bool open_for_items(struct exec *x, const struct parameters *p, struct filter_change *c)
{
	if (!filter_open(x, TYPE_CUCKOO, p->must_exist ? ERR_FILTER_ABSENT : NULL, c))
		return false;
	if (c->ed.entry == NULL)
		return create(x, &c->ed, p);
	return filter_require(x, cuckoo_layers(c->ed.value) < x->sh->limits.cf_max_expansions,
			      "Maximum expansions reached");
}

static void add(struct exec *x, bool if_absent)
{
	const struct parameters p = defaults_of(x);
	struct filter_change c;
	if (!open_for_items(x, &p, &c))
		return;
	const enum cuckoo_result result =
		cuckoo_add(&c.ed, x->argv[2].ptr, x->argv[2].len, if_absent);
	filter_close(x, &c);
	if (result <= CUCKOO_ADDED)
		resp_write_bool(x->reply, x->resp, result == CUCKOO_ADDED);
	else
		exec_error(x, result == CUCKOO_FULL ? "Filter is full" : "ERR Insufficient memory");
}

void run_cf_add(struct exec *x)
{
	add(x, false);
}

void run_cf_addnx(struct exec *x)
{
	add(x, true);
}

/* Leaves *i at the option's last argument. */
static bool parse_insert_option(struct exec *x, uint32_t *i, struct parameters *p)
{
	if (filter_letter(x, *i, 0) == 'n') {
		p->must_exist = true;
		return true;
	}
	return filter_require(x, filter_letter(x, *i, 0) == 'c', ERR_FILTER_OPTION) &&
	       filter_require_arity(x, ++*i < x->argc) &&
	       exec_i64(x, *i, "Bad capacity", &p->capacity) &&
	       filter_require(x,
			      p->capacity >= 2 * p->bucket_size &&
				      p->capacity <= FILTER_CAPACITY_MAX,
			      "Capacity must be in the range [cf-bucket-size * 2, 1073741824]");
}

static void insert(struct exec *x, bool if_absent)
{
	struct parameters p = defaults_of(x);
	struct filter_change c;
	uint32_t i = 2;
	for (; i < x->argc && filter_letter(x, i, 0) != 'i'; i++) {
		if (!parse_insert_option(x, &i, &p))
			return;
	}
	if (!filter_require_arity(x, ++i < x->argc) || !open_for_items(x, &p, &c))
		return;
	resp_write_array_head(x->reply, x->argc - i);
	for (; i < x->argc; i++) {
		const enum cuckoo_result result =
			cuckoo_add(&c.ed, x->argv[i].ptr, x->argv[i].len, if_absent);
		if (x->resp == 3 && !if_absent)
			resp_write_bool(x->reply, x->resp, result == CUCKOO_ADDED);
		else
			resp_write_int(x->reply,
				       result > CUCKOO_ADDED ? -1 : result == CUCKOO_ADDED);
	}
	filter_close(x, &c);
}

void run_cf_insert(struct exec *x)
{
	insert(x, false);
}

void run_cf_insertnx(struct exec *x)
{
	insert(x, true);
}

/* Answers the same error for a key of another type. */
static bool open_existing(struct exec *x, const char *absent, struct filter_change *c)
{
	const struct entry *e = filter_open_any(x, c);
	return filter_require(x, e != NULL && entry_type(e) == TYPE_CUCKOO, absent);
}

void run_cf_del(struct exec *x)
{
	struct filter_change c;
	if (!open_existing(x, "Not found", &c))
		return;
	resp_write_bool(x->reply, x->resp, cuckoo_delete(&c.ed, x->argv[2].ptr, x->argv[2].len));
	filter_close(x, &c);
}

void run_cf_compact(struct exec *x)
{
	struct filter_change c;
	if (!open_existing(x, "Cuckoo filter was not found", &c))
		return;
	cuckoo_compact(&c.ed);
	filter_close(x, &c);
	resp_write_ok(x->reply);
}

/* ---- reading ---- */

/* As in Redis, a key of another type counts as an empty filter. */
static uint64_t count(const struct filter *f, const struct arg *item)
{
	return f != NULL ? cuckoo_count(f, item->ptr, item->len) : 0;
}

void run_cf_exists(struct exec *x)
{
	const struct filter *f = filter_lookup_quietly(x, TYPE_CUCKOO);
	for (uint32_t i = 2; i < x->argc; i++)
		resp_write_bool(x->reply, x->resp, count(f, &x->argv[i]) > 0);
}

void run_cf_mexists(struct exec *x)
{
	resp_write_array_head(x->reply, x->argc - 2);
	run_cf_exists(x);
}

void run_cf_count(struct exec *x)
{
	resp_write_int(x->reply,
		       (int64_t)count(filter_lookup_quietly(x, TYPE_CUCKOO), &x->argv[2]));
}

void run_cf_info(struct exec *x)
{
	enum { REDIS_HEAD_BYTES = 40, REDIS_LAYER_BYTES = 16 };
	const struct filter *f = filter_lookup(x, 1, TYPE_CUCKOO, ERR_FILTER_ABSENT);
	if (f == NULL)
		return;
	const struct cuckoo_header h = cuckoo_header(f);
	resp_write_map_head(x->reply, x->resp, 8);
	filter_reply_field(x, "Size",
			   REDIS_HEAD_BYTES + cuckoo_layers(f) * REDIS_LAYER_BYTES +
				   filter_bytes_from(f, CUCKOO_LAYERS));
	filter_reply_field(x, "Number of buckets", h.buckets);
	filter_reply_field(x, "Number of filters", cuckoo_layers(f));
	filter_reply_field(x, "Number of items inserted", h.items);
	filter_reply_field(x, "Number of items deleted", h.deletes);
	filter_reply_field(x, "Bucket size", h.bucket_size);
	filter_reply_field(x, "Expansion rate", h.expansion);
	filter_reply_field(x, "Max iterations", h.iterations);
}

void run_cf_debug(struct exec *x)
{
	char line[256];
	const struct filter *f = filter_lookup(x, 1, TYPE_CUCKOO, ERR_FILTER_ABSENT);
	if (f == NULL)
		return;
	const struct cuckoo_header h = cuckoo_header(f);
	snprintf(line, sizeof(line),
		 "bktsize:%" PRIu64 " buckets:%" PRIu64 " items:%" PRIu64 " deletes:%" PRIu64
		 " filters:%" PRIu64 " max_iterations:%" PRIu64 " expansion:%" PRIu64,
		 h.bucket_size, h.buckets, h.items, h.deletes, cuckoo_layers(f), h.iterations,
		 h.expansion);
	resp_write_bulk_str(x->reply, line);
}

/* ---- chunks ---- */

/* As in Redis, a filter without items has no chunks. */
void run_cf_scandump(struct exec *x)
{
	int64_t cursor;
	if (!exec_i64_within(x, 2, 0, INT64_MAX, ERR_POSITION, &cursor))
		return;
	const struct filter *f = filter_lookup(x, 1, TYPE_CUCKOO, ERR_FILTER_ABSENT);
	if (f == NULL)
		return;
	const struct cuckoo_header h = cuckoo_header(f);
	if (h.items > 0 && cursor == 0) {
		struct buf header = { 0 };
		cuckoo_scandump_write(&h, cuckoo_layers(f), &header);
		filter_reply_header(x, &header);
	} else if (h.items == 0 || !filter_reply_chunk(x, f, CUCKOO_LAYERS, cursor)) {
		resp_write_array_head(x->reply, 2);
		resp_write_int(x->reply, 0);
		resp_write_nil(x->reply, x->resp);
	}
}

/* Returns NULL, or the error. */
static const char *load_header(struct filter_editor *ed, const struct arg *chunk)
{
	struct cuckoo_header h;
	if (ed->entry != NULL)
		return ERR_FILTER_EXISTS;
	if (chunk->len != CUCKOO_SCANDUMP_BYTES)
		return "Invalid header";
	const uint64_t layers = cuckoo_scandump_read(chunk->ptr, &h),
		       bytes = cuckoo_plan_bytes(&h, layers);
	if (bytes == 0)
		return "Couldn't create filter!";
	if (!filter_may_reserve(ed->sh, bytes))
		return ERR_FILTER_MEMORY;
	cuckoo_create(ed, &h, layers);
	return NULL;
}

void run_cf_loadchunk(struct exec *x)
{
	const struct arg *chunk = &x->argv[3];
	const char *error = NULL;
	struct filter_change c;
	int64_t cursor;
	if (!exec_i64(x, 2, ERR_POSITION, &cursor) ||
	    !filter_require(x, cursor != 0, ERR_POSITION) ||
	    !filter_open(x, TYPE_CUCKOO, cursor == 1 ? NULL : ERR_FILTER_ABSENT, &c))
		return;
	if (cursor == 1)
		error = load_header(&c.ed, chunk);
	else if (chunk->len == 0 ||
		 filter_load_chunk(&c.ed, CUCKOO_LAYERS, cursor, chunk) != FILTER_LOADED)
		error = "Couldn't load chunk!";
	filter_close(x, &c);
	if (filter_require(x, error == NULL, error))
		resp_write_ok(x->reply);
}
