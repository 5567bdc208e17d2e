/* TOPK.*: top-k lists. */
#include <stdlib.h>

#include "bulkhead/base/scratch.h"
#include "types/filter/command/filter_command.h"
#include "types/topk/store/topk.h"

#define ERR_ABSENT "TopK: key does not exist"
#define ERR_DECAY "TopK: invalid decay value. must be '<= 1' & '> 0'"
#define ERR_AMOUNT \
	"TopK: increment must be an integer greater or equal to 0 and smaller or equal to 100,000"
enum { AMOUNT_MAX = 100000 };

static bool parse_size(struct exec *x, uint32_t i, int64_t max, const char *error, uint64_t *ret)
{
	return exec_i64_within(x, i, 1, max, error, (int64_t *)ret);
}

static bool parse_sketch(struct exec *x, struct topk_header *h)
{
	return parse_size(x, 3, UINT32_MAX, "TopK: invalid width", &h->width) &&
	       parse_size(x, 4, TOPK_DEPTH_MAX, "TopK: invalid depth", &h->depth) &&
	       exec_double(x, 5, ERR_DECAY, &h->decay) &&
	       filter_require(x, h->decay > 0 && h->decay <= 1, ERR_DECAY);
}

void run_topk_reserve(struct exec *x)
{
	struct topk_header h = { .width = 8, .depth = 7, .decay = 0.9 };
	struct filter_change c;
	if (!filter_require_arity(x, x->argc == 3 || x->argc == 6) ||
	    !filter_require(x, filter_open_any(x, &c) == NULL, "TopK: key already exists") ||
	    !parse_size(x, 2, TOPK_K_MAX, "TopK: invalid k", &h.k) ||
	    (x->argc == 6 && !parse_sketch(x, &h)) ||
	    !filter_require(x, filter_may_reserve(x->sh, topk_plan_bytes(&h)),
			    "ERR Insufficient memory to create topk data structure"))
		return;
	topk_create(&c.ed, &h);
	filter_close(x, &c);
	resp_write_ok(x->reply);
}

static void reply_item(const struct filter *f, struct topk_node node, void *reply)
{
	resp_write_bulk_head(reply, topk_item_bytes(f, node));
	filter_append(f, node.table, 0, topk_item_bytes(f, node), reply);
	buf_append(reply, "\r\n", 2);
}

static void add(struct exec *x, struct filter_change *c, uint32_t i, int64_t amount)
{
	if (!topk_add(&c->ed, x->argv[i].ptr, x->argv[i].len, (uint32_t)amount, reply_item,
		      x->reply))
		resp_write_nil(x->reply, x->resp);
}

void run_topk_add(struct exec *x)
{
	struct filter_change c;
	if (!filter_open(x, TYPE_TOPK, ERR_ABSENT, &c))
		return;
	resp_write_array_head(x->reply, x->argc - 2);
	for (uint32_t i = 2; i < x->argc; i++)
		add(x, &c, i, 1);
	filter_close(x, &c);
}

static bool parse_amount(struct exec *x, uint32_t i, int64_t *ret)
{
	return exec_i64_within(x, i, 0, AMOUNT_MAX, ERR_AMOUNT, ret);
}

void run_topk_incrby(struct exec *x)
{
	struct filter_change c;
	int64_t amount;
	if (!filter_require_arity(x, x->argc % 2 == 0) ||
	    !filter_open(x, TYPE_TOPK, ERR_ABSENT, &c))
		return;
	for (uint32_t i = 2; i < x->argc; i += 2) {
		if (!parse_amount(x, i + 1, &amount))
			return;
	}
	resp_write_array_head(x->reply, x->argc / 2 - 1);
	for (uint32_t i = 2; i < x->argc && parse_amount(x, i + 1, &amount); i += 2)
		add(x, &c, i, amount);
	filter_close(x, &c);
}

void run_topk_query(struct exec *x)
{
	const struct filter *f = filter_lookup(x, 1, TYPE_TOPK, ERR_ABSENT);
	if (f == NULL)
		return;
	resp_write_array_head(x->reply, x->argc - 2);
	for (uint32_t i = 2; i < x->argc; i++)
		resp_write_bool(x->reply, x->resp, topk_has(f, x->argv[i].ptr, x->argv[i].len));
}

void run_topk_count(struct exec *x)
{
	const struct filter *f = filter_lookup(x, 1, TYPE_TOPK, ERR_ABSENT);
	if (f == NULL)
		return;
	resp_write_array_head(x->reply, x->argc - 2);
	for (uint32_t i = 2; i < x->argc; i++)
		resp_write_int(x->reply, topk_estimate(f, x->argv[i].ptr, x->argv[i].len));
}

struct rank {
	uint32_t count, index;
};

static int by_rank(const void *a, const void *b)
{
	const struct rank *x = a, *y = b;
	if (x->count != y->count)
		return x->count > y->count ? -1 : 1;
	return (x->index > y->index) - (x->index < y->index);
}

void run_topk_list(struct exec *x)
{
	static struct scratch memory;
	const bool has_counts = x->argc == 3;
	if (!filter_require_arity(x, x->argc <= 3) ||
	    !filter_require(x, !has_counts || exec_arg_is(&x->argv[2], "withcount"),
			    "WITHCOUNT keyword expected"))
		return;
	const struct filter *f = filter_lookup(x, 1, TYPE_TOPK, ERR_ABSENT);
	if (f == NULL || !exec_may_reply(x, filter_bytes_from(f, TOPK_HEAP)))
		return;
	const uint64_t k = topk_header(f).k;
	struct rank *ranks = scratch_take(&memory, k * sizeof(*ranks));
	size_t listed = 0;
	for (uint32_t i = 0; i < k; i++) {
		ranks[listed] = (struct rank){ topk_node(f, i).count, i };
		listed += ranks[listed].count > 0;
	}
	qsort(ranks, listed, sizeof(*ranks), by_rank);
	resp_write_array_head(x->reply, has_counts ? 2 * listed : listed);
	for (const struct rank *r = ranks; r < ranks + listed; r++) {
		reply_item(f, topk_node(f, r->index), x->reply);
		if (has_counts)
			resp_write_int(x->reply, r->count);
	}
}

void run_topk_info(struct exec *x)
{
	const struct filter *f = filter_lookup(x, 1, TYPE_TOPK, ERR_ABSENT);
	if (f == NULL)
		return;
	const struct topk_header h = topk_header(f);
	resp_write_map_head(x->reply, x->resp, 4);
	filter_reply_field(x, "k", h.k);
	filter_reply_field(x, "width", h.width);
	filter_reply_field(x, "depth", h.depth);
	resp_write_simple(x->reply, "decay");
	resp_write_double(x->reply, x->resp, h.decay);
}
