/* BF.*: Bloom filters. */
#include <inttypes.h>
#include <stdio.h>

#include "types/bloom/rdb/scandump.h"
#include "types/filter/command/filter_command.h"

#define ERROR_RATE_MAX 0.25
#define ERR_BAD_DATA "ERR received bad data"
enum { EXPANSION_MAX = 32768 };

struct parameters {
	double error;
	int64_t capacity, expansion;
	bool is_nonscaling, must_exist;
};

static struct parameters defaults_of(const struct exec *x)
{
	const struct encoding_limits *l = &x->sh->limits;
	return (struct parameters){ .error = l->bf_error_rate,
				    .capacity = l->bf_initial_size,
				    .expansion = l->bf_expansion_factor };
}

/* ---- writing ---- */

static bool create(struct exec *x, struct filter_editor *ed, const struct parameters *p)
{
	const bool scales = !p->is_nonscaling && p->expansion > 0;
	const struct bloom_header h = {
		BLOOM_EXACT_SIZE | BLOOM_HASH_64 | (scales ? 0 : BLOOM_NONSCALING),
		(uint64_t)p->expansion,
	};
	/* The error rates of all layers add up to the requested one. */
	const double error =
		(p->error < ERROR_RATE_MAX ? p->error : ERROR_RATE_MAX) / (scales ? 2 : 1);
	struct bloom_layer l;
	if (!bloom_plan_layer(h.options, (uint64_t)p->capacity, error, &l) ||
	    !filter_may_reserve(x->sh, l.bits / 8))
		return refuse(x, ERR_FILTER_MEMORY);
	bloom_create(ed, &h);
	bloom_append_layer(ed, &l, 0);
	return true;
}

/* Like Redis, it ignores unknown words. */
static bool parse_scaling(struct exec *x, struct parameters *p)
{
	const uint32_t at = filter_find_option(x, 4, "expansion");
	p->is_nonscaling = filter_find_option(x, 4, "nonscaling") != 0;
	if (at == 0)
		return true;
	return filter_require(x, at + 1 < x->argc, "ERR no expansion") &&
	       exec_i64(x, at + 1, "ERR bad expansion", &p->expansion) &&
	       filter_require(x, !p->is_nonscaling || p->expansion == 0,
			      "Nonscaling filters cannot expand") &&
	       filter_require(x, p->expansion >= 0 && p->expansion <= EXPANSION_MAX,
			      "ERR expansion must be in the range [0, 32768]");
}

static bool parse_reserve(struct exec *x, struct parameters *p)
{
	return filter_require_arity(x, x->argc <= 7) &&
	       exec_double(x, 2, "ERR bad error rate", &p->error) &&
	       filter_require(x, p->error > 0 && p->error < 1,
			      "ERR error rate must be in the range (0.000000, 1.000000)") &&
	       exec_i64(x, 3, "ERR bad capacity", &p->capacity) &&
	       filter_require(x, p->capacity >= 1 && p->capacity <= FILTER_CAPACITY_MAX,
			      "ERR capacity must be in the range [1, 1073741824]") &&
	       parse_scaling(x, p);
}

void run_bf_reserve(struct exec *x)
{
	struct parameters p = defaults_of(x);
	struct filter_change c;
	if (!parse_reserve(x, &p) || !filter_open(x, TYPE_BLOOM, NULL, &c) ||
	    !filter_require(x, c.ed.entry == NULL, ERR_FILTER_EXISTS) || !create(x, &c.ed, &p))
		return;
	filter_close(x, &c);
	resp_write_ok(x->reply);
}

/* Adds the arguments from `first` on. An array of replies ends where the filter is full. */
static void add_items(struct exec *x, const struct parameters *p, uint32_t first, bool is_array)
{
	struct filter_change c;
	if (!filter_open(x, TYPE_BLOOM, p->must_exist ? ERR_FILTER_ABSENT : NULL, &c) ||
	    (c.ed.entry == NULL && !create(x, &c.ed, p)))
		return;
	const size_t begin = x->reply->len;
	uint32_t i = first;
	for (enum bloom_result result = BLOOM_ADDED; i < x->argc && result != BLOOM_FULL; i++) {
		result = bloom_add(&c.ed, x->argv[i].ptr, x->argv[i].len);
		const char *error = result == BLOOM_FULL ? "ERR non scaling filter is full"
							 : "ERR problem inserting into filter";
		if (result == BLOOM_FULL) /* a replica would count the error */
			c.ed.cause.count = i - 2;
		if (result <= BLOOM_ADDED)
			resp_write_bool(x->reply, x->resp, result == BLOOM_ADDED);
		else if (is_array)
			resp_write_error(x->reply, error);
		else
			exec_error(x, error);
	}
	if (is_array)
		resp_insert_head(x->reply, begin, x->resp, '*', i - first);
	filter_close(x, &c);
}

void run_bf_add(struct exec *x)
{
	const struct parameters p = defaults_of(x);
	add_items(x, &p, 2, false);
}

void run_bf_madd(struct exec *x)
{
	const struct parameters p = defaults_of(x);
	add_items(x, &p, 2, true);
}

/* Leaves *i at the option's last argument. */
static bool parse_insert_option(struct exec *x, uint32_t *i, struct parameters *p)
{
	const int initial = filter_letter(x, *i, 0);
	if (initial == 'e' && filter_letter(x, *i, 1) == 'r')
		return filter_require_arity(x, ++*i < x->argc) &&
		       filter_parse_fraction(x, *i, "Bad error rate", &p->error);
	if (initial == 'c')
		return filter_require_arity(x, ++*i < x->argc) &&
		       exec_i64_within(x, *i, 1, FILTER_CAPACITY_MAX, "Bad capacity", &p->capacity);
	if (initial == 'e')
		return filter_require_arity(x, ++*i < x->argc) &&
		       exec_i64_within(x, *i, 0, EXPANSION_MAX, "Bad expansion", &p->expansion);
	if (initial == 'n' && filter_letter(x, *i, 2) == 'c')
		p->must_exist = true;
	else if (initial == 'n')
		p->is_nonscaling = true;
	else
		return filter_require(x, false, ERR_FILTER_OPTION);
	return true;
}

void run_bf_insert(struct exec *x)
{
	struct parameters p = defaults_of(x);
	uint32_t i = 2;
	for (; i < x->argc && filter_letter(x, i, 0) != 'i'; i++) {
		if (!parse_insert_option(x, &i, &p))
			return;
	}
	if (filter_require_arity(x, i + 1 < x->argc))
		add_items(x, &p, i + 1, true);
}

/* ---- reading ---- */

/* As in Redis, a key of another type counts as an empty filter. */
void run_bf_exists(struct exec *x)
{
	const struct filter *f = filter_lookup_quietly(x, TYPE_BLOOM);
	for (uint32_t i = 2; i < x->argc; i++)
		resp_write_bool(x->reply, x->resp,
				f != NULL && bloom_has(f, x->argv[i].ptr, x->argv[i].len));
}

void run_bf_mexists(struct exec *x)
{
	resp_write_array_head(x->reply, x->argc - 2);
	run_bf_exists(x);
}

void run_bf_card(struct exec *x)
{
	struct entry *e;
	if (lookup_read(x, 1, TYPE_BLOOM, &e))
		resp_write_int(x->reply, e != NULL ? (int64_t)bloom_items(filter_of(e)) : 0);
}

static uint64_t total_capacity(const struct filter *f)
{
	uint64_t capacity = 0;
	for (uint64_t i = 0; i < bloom_layers(f); i++)
		capacity += bloom_layer(f, i).capacity;
	return capacity;
}

static void reply_info(struct exec *x, const struct filter *f, const struct arg *wanted)
{
	enum { FIELDS = 5, REDIS_HEAD_BYTES = 32, REDIS_LAYER_BYTES = 64 };
	const struct bloom_header h = bloom_header(f);
	const uint64_t size = REDIS_HEAD_BYTES + bloom_layers(f) * REDIS_LAYER_BYTES +
			      filter_bytes_from(f, BLOOM_BITMAPS);
	const struct {
		const char *option, *name;
		uint64_t number;
		bool is_nil;
	} fields[FIELDS] = {
		{ "capacity", "Capacity", total_capacity(f), false },
		{ "size", "Size", size, false },
		{ "filters", "Number of filters", bloom_layers(f), false },
		{ "items", "Number of items inserted", bloom_items(f), false },
		{ "expansion", "Expansion rate", h.expansion, (h.options & BLOOM_NONSCALING) != 0 },
	};
	const bool has_names = wanted == NULL || x->resp == 3;
	size_t begin = x->reply->len, count = 0;
	for (size_t i = 0; i < FIELDS; i++) {
		if (wanted != NULL && !exec_arg_is(wanted, fields[i].option))
			continue;
		if (has_names)
			resp_write_simple(x->reply, fields[i].name);
		if (fields[i].is_nil)
			resp_write_nil(x->reply, x->resp);
		else
			resp_write_int(x->reply, (int64_t)fields[i].number);
		count++;
	}
	if (filter_require(x, count > 0, "Invalid information value"))
		resp_insert_head(x->reply, begin, x->resp, has_names ? '%' : '*', count);
}

void run_bf_info(struct exec *x)
{
	if (!filter_require_arity(x, x->argc <= 3))
		return;
	const struct filter *f = filter_lookup(x, 1, TYPE_BLOOM, ERR_FILTER_ABSENT);
	if (f != NULL)
		reply_info(x, f, x->argc == 3 ? &x->argv[2] : NULL);
}

void run_bf_debug(struct exec *x)
{
	char line[256];
	const struct filter *f = filter_lookup(x, 1, TYPE_BLOOM, ERR_FILTER_ABSENT);
	if (f == NULL)
		return;
	resp_write_array_head(x->reply, 1 + bloom_layers(f));
	snprintf(line, sizeof(line), "size:%" PRIu64, bloom_items(f));
	resp_write_bulk_str(x->reply, line);
	for (uint64_t i = 0; i < bloom_layers(f); i++) {
		const struct bloom_layer l = bloom_layer(f, i);
		snprintf(line, sizeof(line),
			 "bytes:%" PRIu64 " bits:%" PRIu64
			 " hashes:%u hashwidth:%d capacity:%" PRIu64 " size:%" PRIu64 " ratio:%g",
			 l.bits / 8, l.bits, l.hashes,
			 bloom_header(f).options & BLOOM_HASH_64 ? 64 : 32, l.capacity,
			 bloom_layer_items(f, i), l.error);
		resp_write_bulk_str(x->reply, line);
	}
}

/* ---- chunks ---- */

void run_bf_scandump(struct exec *x)
{
	const struct filter *f = filter_lookup(x, 1, TYPE_BLOOM, ERR_FILTER_ABSENT);
	int64_t cursor;
	if (f == NULL || !exec_i64(x, 2, "Second argument must be numeric", &cursor))
		return;
	if (cursor == 0) {
		struct buf header = { 0 };
		bloom_scandump_write(f, &header);
		filter_reply_header(x, &header);
	} else if (!filter_reply_chunk(x, f, BLOOM_BITMAPS, cursor)) {
		resp_write_array_head(x->reply, 2);
		resp_write_int(x->reply, 0);
		resp_write_bulk_str(x->reply, "");
	}
}

/* Returns NULL, or the error. */
static const char *load_header(struct filter_editor *ed, const struct arg *chunk)
{
	const uint64_t bytes = bloom_scandump_check(chunk->ptr, chunk->len);
	if (bytes == 0)
		return ERR_BAD_DATA;
	if (!filter_may_reserve(ed->sh, bytes))
		return ERR_FILTER_MEMORY;
	bloom_scandump_load(ed, chunk->ptr);
	return NULL;
}

void run_bf_loadchunk(struct exec *x)
{
	static const char *const errors[] = {
		[FILTER_BEFORE_START] = ERR_BAD_DATA,
		[FILTER_AFTER_END] = "ERR invalid offset - no link found",
		[FILTER_TOO_LONG] = "ERR invalid chunk - Too big for current filter",
	};
	const struct arg *chunk = &x->argv[3];
	struct filter_change c;
	int64_t cursor;
	if (!exec_i64(x, 2, "ERR Second argument must be numeric", &cursor) ||
	    !filter_open(x, TYPE_BLOOM, cursor == 1 ? NULL : ERR_FILTER_ABSENT, &c))
		return;
	const char *error =
		c.ed.entry == NULL ? load_header(&c.ed, chunk)
				   : errors[filter_load_chunk(&c.ed, BLOOM_BITMAPS, cursor, chunk)];
	filter_close(x, &c);
	if (filter_require(x, error == NULL, error))
		resp_write_ok(x->reply);
}
