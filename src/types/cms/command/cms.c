/* CMS.*: count-min sketches. */
#include <math.h>

#include "bulkhead/base/scratch.h"
#include "types/cms/store/cms.h"
#include "types/filter/command/filter_command.h"

#define ERR_ABSENT "CMS: key does not exist"
#define ERR_DIMENSIONS "CMS: invalid init arguments"

static bool open_absent(struct exec *x, struct filter_change *c)
{
	return filter_require(x, filter_open_any(x, c) == NULL, "CMS: key already exists");
}

static void create(struct exec *x, struct filter_change *c, struct cms_header h)
{
	const uint64_t bytes = cms_plan_bytes(&h);
	if (!filter_require(x, h.width <= INT64_MAX / h.depth, ERR_DIMENSIONS) ||
	    !filter_require(x, bytes > 0 && filter_may_reserve(x->sh, bytes),
			    "CMS: Insufficient memory to create the key"))
		return;
	cms_create(&c->ed, &h, 0);
	filter_close(x, c);
	resp_write_ok(x->reply);
}

void run_cms_initbydim(struct exec *x)
{
	struct filter_change c;
	int64_t width, depth;
	if (open_absent(x, &c) &&
	    exec_i64_within(x, 2, 1, INT64_MAX, "CMS: invalid width", &width) &&
	    exec_i64_within(x, 3, 1, CMS_DEPTH_MAX, "CMS: invalid depth", &depth))
		create(x, &c, (struct cms_header){ (uint64_t)width, (uint64_t)depth });
}

void run_cms_initbyprob(struct exec *x)
{
	struct filter_change c;
	double error, probability;
	if (!open_absent(x, &c) ||
	    !filter_parse_fraction(x, 2, "CMS: invalid overestimation value", &error) ||
	    !filter_parse_fraction(x, 3, "CMS: invalid prob value", &probability))
		return;
	/* Single precision gives Redis' depth, so that it merges with imported sketches. */
	const float depth = ceilf(log10f((float)probability) / log10f(0.5f));
	const double width = ceil(2 / error);
	if (filter_require(x, width < 0x1p63 && depth >= 1 && depth <= CMS_DEPTH_MAX,
			   ERR_DIMENSIONS))
		create(x, &c, (struct cms_header){ (uint64_t)width, (uint64_t)depth });
}

static bool parse_amount(struct exec *x, uint32_t i, int64_t *ret)
{
	return exec_i64(x, i, "CMS: Cannot parse number", ret) &&
	       filter_require(x, *ret >= 0, "CMS: Number cannot be negative");
}

void run_cms_incrby(struct exec *x)
{
	struct filter_change c;
	int64_t amount;
	if (!filter_require_arity(x, x->argc % 2 == 0) || !filter_open(x, TYPE_CMS, ERR_ABSENT, &c))
		return;
	for (uint32_t i = 2; i < x->argc; i += 2) {
		if (!parse_amount(x, i + 1, &amount))
			return;
	}
	resp_write_array_head(x->reply, x->argc / 2 - 1);
	for (uint32_t i = 2; i < x->argc && parse_amount(x, i + 1, &amount); i += 2) {
		const uint32_t estimate =
			cms_add(&c.ed, x->argv[i].ptr, x->argv[i].len, (uint64_t)amount);
		if (estimate < UINT32_MAX)
			resp_write_int(x->reply, estimate);
		else
			resp_write_error(x->reply, "CMS: INCRBY overflow");
	}
	filter_close(x, &c);
}

void run_cms_query(struct exec *x)
{
	const struct filter *f = filter_lookup(x, 1, TYPE_CMS, ERR_ABSENT);
	if (f == NULL)
		return;
	resp_write_array_head(x->reply, x->argc - 2);
	for (uint32_t i = 2; i < x->argc; i++)
		resp_write_int(x->reply, cms_estimate(f, x->argv[i].ptr, x->argv[i].len));
}

void run_cms_info(struct exec *x)
{
	const struct filter *f = filter_lookup(x, 1, TYPE_CMS, ERR_ABSENT);
	if (f == NULL)
		return;
	resp_write_map_head(x->reply, x->resp, 3);
	filter_reply_field(x, "width", cms_header(f).width);
	filter_reply_field(x, "depth", cms_header(f).depth);
	filter_reply_field(x, "count", cms_total(f));
}

/* ---- CMS.MERGE destination numkeys source … [WEIGHTS weight …] ---- */

enum { FIRST_SOURCE = 3, PAGE_COUNTERS = FILTER_PAGE_BYTES / sizeof(uint32_t) };

struct source {
	const struct filter *f;
	int64_t weight;
};

/* Returns the number of sources, or 0 after an error. */
static uint32_t count_sources(struct exec *x)
{
	int64_t count;
	if (!exec_i64(x, 2, "CMS: invalid numkeys", &count) ||
	    !filter_require(x, count > 0, "CMS: Number of keys must be positive"))
		return 0;
	const uint32_t rest = x->argc - FIRST_SOURCE;
	if (count == rest || (rest % 2 == 1 && count == rest / 2 &&
			      exec_arg_is(&x->argv[FIRST_SOURCE + count], "weights")))
		return (uint32_t)count;
	exec_error(x, filter_find_option(x, FIRST_SOURCE, "weights") != 0
			      ? "CMS: wrong number of keys/weights"
			      : "CMS: wrong number of keys");
	return 0;
}

static bool find_sources(struct exec *x, struct cms_header h, uint32_t count, struct source *ret)
{
	for (uint32_t i = 0; i < count; i++) {
		const uint32_t weight_arg = FIRST_SOURCE + count + 1 + i;
		ret[i].weight = 1;
		if (weight_arg < x->argc &&
		    !exec_i64(x, weight_arg, "CMS: invalid weight value", &ret[i].weight))
			return false;
		ret[i].f = filter_lookup(x, FIRST_SOURCE + i, TYPE_CMS, ERR_ABSENT);
		if (ret[i].f == NULL)
			return false;
		const struct cms_header other = cms_header(ret[i].f);
		if (!filter_require(x, other.width == h.width && other.depth == h.depth,
				    "CMS: width/depth is not equal"))
			return false;
	}
	return true;
}

/* This and the next two return false if a sum is out of range. */
static bool add_weighted(uint64_t number, int64_t weight, int64_t *sum)
{
	int64_t term;
	return !__builtin_mul_overflow(number, weight, &term) &&
	       !__builtin_add_overflow(*sum, term, sum);
}

static bool merge_page(struct filter_editor *ed, const struct source *sources, uint32_t count,
		       uint64_t offset)
{
	const uint64_t rest = filter_table_bytes(ed->value, CMS_COUNTERS) - offset,
		       n = rest < FILTER_PAGE_BYTES ? rest / sizeof(uint32_t) : PAGE_COUNTERS;
	int64_t sums[PAGE_COUNTERS] = { 0 };
	uint32_t counters[PAGE_COUNTERS];
	bool fits = true, is_empty = true;
	for (const struct source *s = sources; s < sources + count; s++) {
		if (filter_peek(s->f, CMS_COUNTERS, offset) == NULL)
			continue;
		is_empty = false;
		filter_read(s->f, CMS_COUNTERS, offset, n * sizeof(*counters), counters);
		for (uint64_t i = 0; i < n; i++)
			fits &= add_weighted(counters[i], s->weight, &sums[i]);
	}
	if (is_empty)
		return true;
	for (uint64_t i = 0; i < n; i++) {
		counters[i] = (uint32_t)sums[i];
		fits &= counters[i] == sums[i];
	}
	filter_write(ed, CMS_COUNTERS, offset, counters, n * sizeof(*counters));
	return fits;
}

static bool merge(struct filter_editor *ed, const struct source *sources, uint32_t count)
{
	const struct cms_header h = cms_header(ed->value);
	int64_t total = 0;
	bool fits = true;
	for (const struct source *s = sources; s < sources + count; s++)
		fits &= add_weighted(cms_total(s->f), s->weight, &total);
	if (!fits || total < 0)
		return false;
	cms_create(ed, &h, (uint64_t)total);
	for (uint64_t at = 0; fits && at < cms_plan_bytes(&h); at += FILTER_PAGE_BYTES)
		fits = merge_page(ed, sources, count, at);
	return fits;
}

void run_cms_merge(struct exec *x)
{
	static struct scratch memory;
	struct filter_change c;
	const uint32_t count = count_sources(x); /* first, because it decides which are keys */
	exec_catch_up(x);                        /* no source may change while others are found */
	if (count == 0 || x->is_aborted || !filter_open(x, TYPE_CMS, ERR_ABSENT, &c))
		return;
	struct source *sources = scratch_take(&memory, count * sizeof(*sources));
	if (!find_sources(x, cms_header(c.ed.value), count, sources) ||
	    !exec_may_store(x, filter_bytes_from(c.ed.value, 0), 0))
		return;
	c.ed.cause.name = NULL; /* it depends on other keys */
	if (!merge(&c.ed, sources, count)) {
		exec_abort(x, "CMS: MERGE overflow");
		return;
	}
	filter_close(x, &c);
	resp_write_ok(x->reply);
}
