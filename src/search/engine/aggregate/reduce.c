/* All reducers but COUNT and FIRST_VALUE skip missing values, and the numeric ones skip whatever is
 * not a number. QUANTILE is exact, where Redis estimates. */
#include "aggregate/aggregate.h"

#include <math.h>
#include <stdlib.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/hash.h"

/* COUNT_DISTINCTISH keeps the smallest hashes (Bar-Yossef and others, 2002). It is exact below this
 * number of values, and has a standard error of 3 % above. */
enum { SKETCH_HASHES = 1024 };

enum reducer_trait {
	TAKES_NUMBERS = 1 << 0,
	TAKES_ITEMS = 1 << 1, /* of an array, one by one */
	TAKES_MISSING = 1 << 2,
	SKIPS_NULL = 1 << 3,
	NEEDS_ORDER = 1 << 4,
};

struct reduction {
	const struct reducer *reducer;
	struct row_pool *pool;
	const struct expr_value *row, *value;
	double number;
};

/* add() and result() fail through the pool's budget. */
struct reducer_type {
	const char *name;
	unsigned traits;
	bool (*parse)(struct arguments *args, struct reducer *r);
	void (*add)(union accumulator *a, const struct reduction *x);
	struct expr_value (*result)(union accumulator *a, const struct reduction *x);
};

static bool parse_nothing(struct arguments *args, struct reducer *r)
{
	(void)r;
	return args->left == 0 || search_fail(args->error, "Count accepts 0 values only");
}

static bool parse_property(struct arguments *args, struct reducer *r)
{
	if (args->left == 0)
		return search_fail(args->error, "Missing arguments for %s", r->type->name);
	return arguments_word(args, r->type->name, &r->inputs[r->input_count++]);
}

static bool parse_first(struct arguments *args, struct reducer *r)
{
	if (!parse_property(args, r) || (arguments_accept(args, "BY") && !parse_property(args, r)))
		return false;
	if (r->input_count > 1 && !arguments_accept(args, "ASC"))
		r->is_descending = arguments_accept(args, "DESC");
	r->takes_first_row = r->input_count == 1;
	return true;
}

static bool parse_quantile(struct arguments *args, struct reducer *r)
{
	uint32_t resolution; /* an exact result meets any */
	return parse_property(args, r) && arguments_double(args, "QUANTILE", 0, 1, &r->quantile) &&
	       (args->left == 0 ||
		arguments_u32(args, "<resolution>", 1, REDUCER_SAMPLE_MAX, &resolution));
}

static bool parse_sample(struct arguments *args, struct reducer *r)
{
	return parse_property(args, r) &&
	       arguments_u32(args, "<sample size>", 0, REDUCER_SAMPLE_MAX, &r->sample_size);
}

/* Knuth's two-sum. With twice the digits, the order of the rows hardly ever shows. */
static void add_sum(union accumulator *a, const struct reduction *x)
{
	const double sum = a->number + x->number, added = sum - a->number;
	a->count++;
	a->rounding += (a->number - (sum - added)) + (x->number - added);
	a->number = sum;
}

static double total_of(const union accumulator *a)
{
	return isfinite(a->rounding) ? a->number + a->rounding : a->number;
}

static void add_min(union accumulator *a, const struct reduction *x)
{
	a->number = a->count++ > 0 ? fmin(a->number, x->number) : x->number;
}

static void add_max(union accumulator *a, const struct reduction *x)
{
	a->number = a->count++ > 0 ? fmax(a->number, x->number) : x->number;
}

/* Welford's method; `number` is the mean. */
static void add_deviation(union accumulator *a, const struct reduction *x)
{
	const double difference = x->number - a->number;
	a->number += difference / (double)++a->count;
	a->squares += difference * (x->number - a->number);
}

static void add_number(union accumulator *a, const struct reduction *x)
{
	a->numbers = row_pool_grow(x->pool, a->numbers, (a->count + 1) * sizeof(double));
	if (a->numbers != NULL && !isnan(x->number))
		a->numbers[a->count++] = x->number;
}

static void add_distinct(union accumulator *a, const struct reduction *x)
{
	value_set_add(&a->set, x->pool, x->value);
}

static void add_sketch(union accumulator *a, const struct reduction *x)
{
	const uint64_t hash = value_set_hash(x->value, hash_xxh3); /* the same on every node */
	size_t at = 0;
	for (size_t end = a->count; at < end;) {
		const size_t middle = (at + end) / 2;
		if (a->hashes[middle] == hash)
			return;
		if (a->hashes[middle] < hash)
			at = middle + 1;
		else
			end = middle;
	}
	a->count += a->count < SKETCH_HASHES;
	a->hashes = row_pool_grow(x->pool, a->hashes, a->count * sizeof(hash));
	if (a->hashes == NULL || at == SKETCH_HASHES)
		return;
	memmove(a->hashes + at + 1, a->hashes + at, (a->count - at - 1) * sizeof(hash));
	a->hashes[at] = hash;
}

/* A row without a value to sort by comes last in either direction. */
static bool precedes(const struct expr_value *a, const struct expr_value *b, bool is_descending)
{
	if (a->type <= EXPR_NULL || b->type <= EXPR_NULL)
		return a->type > EXPR_NULL;
	return expr_order(a, b) == (is_descending ? 1 : -1);
}

static void add_first(union accumulator *a, const struct reduction *x)
{
	struct expr_value pair[2] = { *x->value };
	if (pair[0].type == EXPR_MISSING)
		pair[0].type = EXPR_NULL;
	if (x->reducer->input_count > 1)
		pair[1] = x->row[x->reducer->columns[1]];
	if (!search_budget_spend(x->pool->budget, row_steps(&pair[1], 1)) ||
	    (a->first != NULL && !precedes(&pair[1], &a->first[1], x->reducer->is_descending)))
		return;
	row_pool_give(x->pool, a->first);
	a->first = row_pool_copy(x->pool, 0, pair, 2);
}

/* Reservoir sampling. */
static void add_sample(union accumulator *a, const struct reduction *x)
{
	uint64_t at = a->count++;
	if (at >= x->reducer->sample_size) {
		a->seed = a->seed != 0 ? a->seed + 1 : clock_mono_ns() << 24;
		at = hash_bytes(&a->seed, sizeof(a->seed)) % a->count;
	}
	if (at >= x->reducer->sample_size)
		return;
	a->sample = row_pool_grow(x->pool, a->sample, (at + 1) * sizeof(*a->sample));
	if (a->sample == NULL)
		return;
	row_pool_give(x->pool, a->sample[at]);
	a->sample[at] = row_pool_copy(x->pool, 0, x->value, 1);
}

#define RESULT(name, value) \
	static struct expr_value name(union accumulator *a, const struct reduction *x) \
	{ \
		(void)x; \
		return value; \
	}

static double estimate_distinct(const union accumulator *a)
{
	if (a->count < SKETCH_HASHES)
		return (double)a->count;
	return round((SKETCH_HASHES - 1) * 0x1p64 / (double)a->hashes[SKETCH_HASHES - 1]);
}

RESULT(count_of, expr_number((double)a->count))
RESULT(sum_of, expr_number(a->count > 0 ? total_of(a) : NAN))
RESULT(mean_of, expr_number(a->count > 0 ? total_of(a) / (double)a->count : NAN))
RESULT(min_of, expr_number(a->count > 0 ? a->number : INFINITY))
RESULT(max_of, expr_number(a->count > 0 ? a->number : -INFINITY))
RESULT(deviation_of, expr_number(a->count > 1 ? sqrt(a->squares / (double)(a->count - 1)) : 0))
RESULT(distinct_of, expr_number(a->set.count))
RESULT(estimate_of, expr_number(estimate_distinct(a)))
RESULT(first_of, a->first[0])
RESULT(list_of, value_set_list(&a->set, x->pool))

static int compare_numbers(const void *a, const void *b)
{
	const double x = *(const double *)a, y = *(const double *)b;
	return (x > y) - (x < y);
}

/* The nearest rank. */
static struct expr_value quantile_of(union accumulator *a, const struct reduction *x)
{
	if (a->count == 0 || !search_budget_spend(x->pool->budget, (uint32_t)a->count))
		return expr_number(NAN);
	qsort(a->numbers, a->count, sizeof(double), compare_numbers);
	const size_t rank = (size_t)ceil(x->reducer->quantile * (double)a->count);
	return expr_number(a->numbers[rank > 0 ? rank - 1 : 0]);
}

static struct expr_value sample_of(union accumulator *a, const struct reduction *x)
{
	const uint32_t size = x->reducer->sample_size;
	const uint32_t count = a->count < size ? (uint32_t)a->count : size;
	struct expr_value *items = row_pool_take(x->pool, count * sizeof(*items));
	for (uint32_t i = 0; items != NULL && i < count; i++)
		items[i] = *a->sample[i];
	return (struct expr_value){ EXPR_ARRAY, count, .items = items };
}

static const struct reducer_type types[] = {
	{ "AVG", TAKES_NUMBERS, parse_property, add_sum, mean_of },
	{ "COUNT", TAKES_MISSING, parse_nothing, add_sum, count_of },
	{ "COUNT_DISTINCT", SKIPS_NULL, parse_property, add_distinct, distinct_of },
	{ "COUNT_DISTINCTISH", SKIPS_NULL, parse_property, add_sketch, estimate_of },
	{ "FIRST_VALUE", TAKES_MISSING | NEEDS_ORDER, parse_first, add_first, first_of },
	{ "MAX", TAKES_NUMBERS, parse_property, add_max, max_of },
	{ "MIN", TAKES_NUMBERS, parse_property, add_min, min_of },
	{ "QUANTILE", TAKES_NUMBERS | TAKES_ITEMS, parse_quantile, add_number, quantile_of },
	{ "RANDOM_SAMPLE", 0, parse_sample, add_sample, sample_of },
	{ "STDDEV", TAKES_NUMBERS | TAKES_ITEMS | NEEDS_ORDER, parse_property, add_deviation,
	  deviation_of },
	{ "SUM", TAKES_NUMBERS, parse_property, add_sum, sum_of },
	{ "TOLIST", TAKES_ITEMS | NEEDS_ORDER, parse_property, add_distinct, list_of },
	{ 0 },
};

bool reducer_parse(struct arg name, struct arguments *args, struct reducer *r)
{
	*r = (struct reducer){ .type = types };
	while (r->type->name != NULL && !word_is(name, r->type->name))
		r->type++;
	if (r->type->name == NULL)
		return search_fail(args->error, "No such reducer: %.*s", WORD_PRINT(name));
	r->needs_order = r->type->traits & NEEDS_ORDER;
	if (!r->type->parse(args, r))
		return false;
	return args->left == 0 || search_fail(args->error, "Unknown argument `%.*s` for %s",
					      WORD_PRINT(*args->next), r->type->name);
}

static bool accepts(unsigned traits, struct reduction *x)
{
	if (traits & TAKES_NUMBERS)
		return expr_to_number(x->value, &x->number);
	if (x->value->type == EXPR_MISSING)
		return traits & TAKES_MISSING;
	return x->value->type != EXPR_NULL || !(traits & SKIPS_NULL);
}

bool reducer_add(const struct reducer *r, union accumulator *a, struct row_pool *pool,
		 const struct expr_value *row)
{
	static const struct expr_value missing;
	const struct expr_value *v = r->input_count > 0 ? &row[r->columns[0]] : &missing;
	const bool has_items = v->type == EXPR_ARRAY && (r->type->traits & TAKES_ITEMS);
	for (uint32_t i = 0; i < (has_items ? v->len : 1); i++) {
		struct reduction x = { r, pool, row, .value = has_items ? &v->items[i] : v };
		if (accepts(r->type->traits, &x))
			r->type->add(a, &x);
		if (!search_budget_is_ok(pool->budget))
			return false;
	}
	return search_budget_spend(pool->budget, v->len > 0 ? row_steps(v, 1) : 1);
}

bool reducer_result(const struct reducer *r, union accumulator *a, struct row_pool *pool,
		    struct expr_value *ret)
{
	*ret = r->type->result(a, &(struct reduction){ .reducer = r, .pool = pool });
	return search_budget_is_ok(pool->budget);
}
