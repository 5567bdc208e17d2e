/* Union, intersection and difference of sorted sets and sets.
 *
 * The inputs are gone through from the smallest on, as Redis does: sums of floating point numbers
 * depend on their order. Results are collected in private memory, so an input may be the target.
 */
#include <math.h>
#include <stdlib.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/resp/writer.h"
#include "exec/exec.h"
#include "types/set/store/set.h"
#include "types/zset/command/zset_args.h"
#include "types/zset/command/zset_table.h"

enum combine { COMBINE_UNION, COMBINE_INTER, COMBINE_DIFF };
enum aggregate { AGGREGATE_SUM, AGGREGATE_MIN, AGGREGATE_MAX, AGGREGATE_COUNT };

/* Private memory of a collected member: its element, its slot, the growth of both. */
enum { MEMBER_BYTES = 128 };
/* Members looked at to estimate what an input takes. */
enum { SIZE_SAMPLES = 64 };

/* An input: a sorted set, or a set, whose members have the score 1. */
struct zset_source {
	const struct entry *e; /* NULL: an absent key */
	uint64_t count;
	double weight;
	uint32_t place; /* among the arguments */
};

struct operation {
	enum combine how;
	bool stores;     /* the target is argument 1 */
	bool only_count; /* ZINTERCARD */
	bool with_scores;
	enum aggregate aggregate;
	int64_t limit; /* of the count; 0: none */
	struct zset_source *sources;
	uint32_t n;
	struct zset_table result;
	uint64_t result_bytes; /* of the members in a union */
};

/* ---- inputs ---- */

static bool is_set(const struct zset_source *s)
{
	return entry_type(s->e) == TYPE_SET;
}

/* False after WRONGTYPE. */
static bool zset_source_open(struct exec *x, uint32_t arg, struct zset_source *ret)
{
	struct key k;
	exec_key(x, arg, &k);
	const struct entry *e = exec_lookup(x, &k);
	*ret = (struct zset_source){ .e = e, .weight = 1, .place = arg };
	if (e == NULL)
		return true;
	if (entry_type(e) != TYPE_SET && !exec_is_type(x, e, TYPE_ZSET))
		return false;
	ret->count = is_set(ret) ? set_count(e) : zset_count(e);
	return true;
}

static bool zset_source_find(const struct zset_source *s, const struct zset_element *member,
			     double *ret_score)
{
	if (s->e == NULL)
		return false;
	if (!is_set(s))
		return zset_score(s->e, member->bytes, member->len, ret_score);
	struct set_member m = set_member_of(member->bytes, member->len);
	*ret_score = 1;
	return set_holds(s->e, &m);
}

/* Gets every member once; its bytes hold until it returns. False ends the walk. */
typedef bool (*zset_source_fn)(const struct zset_element *member, void *arg);

struct each {
	zset_source_fn visit;
	void *arg;
};

static bool visit_member(struct set_member *m, void *arg)
{
	const struct each *each = arg;
	const struct zset_element element = { m->bytes, m->len, 1 };
	return each->visit(&element, each->arg);
}

static void zset_source_each(const struct zset_source *s, zset_source_fn visit, void *arg)
{
	struct each each = { visit, arg };
	struct zset_iter it;
	struct zset_element element;
	if (s->e == NULL)
		return;
	if (is_set(s)) {
		(void)set_each(s->e, visit_member, &each);
		return;
	}
	zset_iter_init(&it, s->e, 0, false);
	while (zset_iter_next(&it, &element) && visit(&element, arg))
		;
}

/* ---- arguments ---- */

static bool read_weights(struct exec *x, struct operation *op, uint32_t first)
{
	for (uint32_t i = 0; i < op->n; i++)
		if (!exec_double(x, first + i, "ERR weight value is not a float",
				 &op->sources[i].weight))
			return false;
	return true;
}

static bool read_aggregate(struct operation *op, const struct arg *a)
{
	static const char *const words[] = { "sum", "min", "max", "count" };
	for (unsigned i = 0; i < sizeof(words) / sizeof(words[0]); i++) {
		if (exec_arg_is(a, words[i])) {
			op->aggregate = i;
			return true;
		}
	}
	return false;
}

static bool read_options(struct exec *x, struct operation *op, uint32_t i)
{
	bool has_scores = op->how != COMBINE_DIFF && !op->only_count;
	while (i < x->argc) {
		uint32_t rest = x->argc - i;
		if (has_scores && rest > op->n && exec_arg_is(&x->argv[i], "weights")) {
			if (!read_weights(x, op, i + 1))
				return false;
			i += op->n + 1;
		} else if (has_scores && rest >= 2 && exec_arg_is(&x->argv[i], "aggregate") &&
			   read_aggregate(op, &x->argv[i + 1])) {
			i += 2;
		} else if (!op->stores && !op->only_count &&
			   exec_arg_is(&x->argv[i], "withscores")) {
			op->with_scores = true;
			i++;
		} else if (op->only_count && rest >= 2 && exec_arg_is(&x->argv[i], "limit")) {
			if (!exec_i64_within(x, i + 1, 0, INT64_MAX, "ERR LIMIT can't be negative",
					     &op->limit))
				return false;
			i += 2;
		} else {
			return refuse(x, ERR_SYNTAX);
		}
	}
	return true;
}

/* The inputs, whose number argument `at` tells; then the options. */
static bool read_operation(struct exec *x, struct operation *op, uint32_t at)
{
	int64_t n;
	if (!exec_i64(x, at, NULL, &n))
		return false;
	if (n < 1) {
		exec_errorf(x, "ERR at least 1 input key is needed for '%s' command", x->cmd->name);
		return false;
	}
	if (n > x->argc - at - 1)
		return refuse(x, ERR_SYNTAX);
	op->n = (uint32_t)n;
	op->sources = mem_calloc(op->n, sizeof(*op->sources));
	for (uint32_t i = 0; i < op->n; i++)
		if (!zset_source_open(x, at + 1 + i, &op->sources[i]))
			return false;
	return read_options(x, op, at + 1 + op->n);
}

/* ---- scores ---- */

/* Of infinities of both signs, and of infinity times 0, Redis makes 0. */
static double not_nan(double v)
{
	return isnan(v) ? 0 : v;
}

/* COUNT is the sum in which every score counts as 1. */
static double weigh(const struct operation *op, const struct zset_source *s, double score)
{
	return op->aggregate == AGGREGATE_COUNT ? s->weight : s->weight * score;
}

static double aggregate(enum aggregate how, double a, double b)
{
	switch (how) {
	case AGGREGATE_SUM:
	case AGGREGATE_COUNT:
		return not_nan(a + b);
	case AGGREGATE_MIN:
		return b < a ? b : a;
	case AGGREGATE_MAX:
	default:
		return b > a ? b : a;
	}
}

/* ---- the operations ---- */

static int compare_sources(const void *a, const void *b)
{
	const struct zset_source *x = a, *y = b;
	if (x->count != y->count)
		return x->count < y->count ? -1 : 1;
	return (x->place > y->place) - (x->place < y->place);
}

/* Is there memory for what was collected, and for all members of the input? Asked of one input
 * after the other, for members that they share take nothing again. */
static bool may_collect(struct exec *x, const struct operation *op, const struct zset_source *s)
{
	uint64_t members = op->result.n + s->count, bytes = op->result_bytes;
	if (op->only_count)
		return true;
	if (!op->stores)
		return exec_may_reply(x, zset_reply_bytes(members, members * MEMBER_BYTES));
	if (s->e != NULL)
		bytes += exec_value_bytes(x, s->e, SIZE_SAMPLES);
	return exec_may_store(x, bytes + members * MEMBER_BYTES, members);
}

/* An operation while it goes through one input. */
struct walk {
	struct operation *op;
	const struct zset_source *s;
	uint64_t n; /* members found */
};

static bool unite_member(const struct zset_element *given, void *arg)
{
	struct walk *w = arg;
	struct zset_element member = *given;
	bool is_new;
	member.score = not_nan(weigh(w->op, w->s, given->score));
	struct zset_element *e = zset_table_get(&w->op->result, &member, &is_new);
	if (is_new)
		w->op->result_bytes += member.len;
	else
		e->score = aggregate(w->op->aggregate, e->score, member.score);
	return true;
}

/* False: memory is too short. */
static bool unite(struct exec *x, struct operation *op)
{
	for (uint32_t i = 0; i < op->n; i++) {
		struct walk w = { op, &op->sources[i], 0 };
		if (!may_collect(x, op, w.s))
			return false;
		zset_source_each(w.s, unite_member, &w);
	}
	return true;
}

/* Is the member in all inputs from the second on? Its score follows. */
static bool is_in_all(const struct operation *op, struct zset_element *member)
{
	double score = not_nan(weigh(op, &op->sources[0], member->score)), other = member->score;
	for (uint32_t i = 1; i < op->n; i++) {
		const struct zset_source *s = &op->sources[i];
		if (!zset_source_find(s, member, &other))
			return false;
		score = aggregate(op->aggregate, score, weigh(op, s, other));
	}
	member->score = score;
	return true;
}

static bool intersect_member(const struct zset_element *given, void *arg)
{
	struct walk *w = arg;
	struct zset_element member = *given;
	if (!is_in_all(w->op, &member))
		return true;
	w->n++;
	if (!w->op->only_count)
		zset_table_add(&w->op->result, &member);
	return !w->op->only_count || w->n != (uint64_t)w->op->limit;
}

static bool subtract_member(const struct zset_element *member, void *arg)
{
	struct walk *w = arg;
	double other;
	uint32_t i = 1;
	while (i < w->op->n && !zset_source_find(&w->op->sources[i], member, &other))
		i++;
	if (i == w->op->n)
		zset_table_add(&w->op->result, member);
	return true;
}

static void reply(struct exec *x, const struct operation *op)
{
	enum zset_form form = zset_form_of(x, op->with_scores);
	const struct zset_table *t = &op->result;
	uint64_t bytes = 0;
	for (uint64_t i = 0; i < t->n; i++)
		bytes += t->elements[i].len;
	if (!exec_may_reply(x, zset_reply_bytes(t->n, bytes)))
		return;
	zset_reply_head(x, form, t->n);
	for (uint64_t i = 0; i < t->n; i++)
		zset_reply_element(x, form, &t->elements[i]);
}

/* Collects the result, or only counts it. False: memory is too short. */
static bool collect(struct exec *x, struct operation *op, uint64_t *ret_n)
{
	struct walk w = { op, &op->sources[0], 0 };
	if (op->how == COMBINE_UNION) {
		if (!unite(x, op))
			return false;
	} else {
		if (!may_collect(x, op, w.s))
			return false;
		zset_source_each(w.s, op->how == COMBINE_INTER ? intersect_member : subtract_member,
				 &w);
	}
	*ret_n = op->only_count ? w.n : op->result.n;
	return true;
}

static void run(struct exec *x, struct operation *op)
{
	uint64_t n;
	struct key target;
	if (op->how != COMBINE_DIFF)
		qsort(op->sources, op->n, sizeof(*op->sources), compare_sources);
	zset_table_init(&op->result, op->how == COMBINE_UNION);
	if (collect(x, op, &n)) {
		zset_table_sort(&op->result);
		if (op->stores) {
			exec_key(x, 1, &target);
			zset_store(x, &target, op->result.elements, n, op->sources[0].e);
		}
		if (op->stores || op->only_count)
			resp_write_int(x->reply, (int64_t)n);
		else
			reply(x, op);
	}
	zset_table_fini(&op->result);
}

static void combine(struct exec *x, struct operation *op)
{
	if (read_operation(x, op, op->stores ? 2 : 1))
		run(x, op);
	mem_free(op->sources);
}

void run_zunion(struct exec *x)
{
	struct operation op = { .how = COMBINE_UNION };
	combine(x, &op);
}

void run_zinter(struct exec *x)
{
	struct operation op = { .how = COMBINE_INTER };
	combine(x, &op);
}

void run_zdiff(struct exec *x)
{
	struct operation op = { .how = COMBINE_DIFF };
	combine(x, &op);
}

void run_zunionstore(struct exec *x)
{
	struct operation op = { .how = COMBINE_UNION, .stores = true };
	combine(x, &op);
}

void run_zinterstore(struct exec *x)
{
	struct operation op = { .how = COMBINE_INTER, .stores = true };
	combine(x, &op);
}

void run_zdiffstore(struct exec *x)
{
	struct operation op = { .how = COMBINE_DIFF, .stores = true };
	combine(x, &op);
}

void run_zintercard(struct exec *x)
{
	struct operation op = { .how = COMBINE_INTER, .only_count = true };
	combine(x, &op);
}
