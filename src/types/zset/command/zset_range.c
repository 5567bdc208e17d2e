/* Commands on ranges of a sorted set, whether by rank, score or bytes: returning, counting,
 * storing and removing them. */

#include "bulkhead/base/mem.h"
#include "bulkhead/resp/writer.h"
#include "exec/exec.h"
#include "types/zset/command/zset_args.h"

/* Members that a reply is made of before memory is asked for again. */
enum { REPLY_STEP = 1024 };

struct query {
	bool stores, is_reverse, with_scores;
	bool may_choose; /* ZRANGE and ZRANGESTORE: the options say by what, and the direction */
	uint32_t key;    /* argument of the source */
	int64_t offset, limit; /* limit < 0: none */
	enum zset_by by;
	struct zset_range range;
};

static bool read_option(struct exec *x, struct query *q, uint32_t *i)
{
	const struct arg *a = &x->argv[*i];
	if (!q->stores && exec_arg_is(a, "withscores")) {
		q->with_scores = true;
	} else if (exec_arg_is(a, "limit") && *i + 2 < x->argc) {
		if (!exec_i64(x, *i + 1, NULL, &q->offset) || !exec_i64(x, *i + 2, NULL, &q->limit))
			return false;
		*i += 2;
	} else if (q->may_choose && !q->is_reverse && exec_arg_is(a, "rev")) {
		q->is_reverse = true;
	} else if (q->may_choose && q->by == ZSET_BY_RANK && exec_arg_is(a, "bylex")) {
		q->by = ZSET_BY_LEX;
	} else if (q->may_choose && q->by == ZSET_BY_RANK && exec_arg_is(a, "byscore")) {
		q->by = ZSET_BY_SCORE;
	} else {
		return refuse(x, ERR_SYNTAX);
	}
	return true;
}

static bool read_query(struct exec *x, struct query *q)
{
	uint32_t min = q->key + 1, max = q->key + 2;
	q->limit = -1;
	for (uint32_t i = q->key + 3; i < x->argc; i++)
		if (!read_option(x, q, &i))
			return false;
	if (q->limit != -1 && q->by == ZSET_BY_RANK)
		return refuse(x, "ERR syntax error, LIMIT is only supported in combination with "
				 "either BYSCORE or BYLEX");
	if (q->with_scores && q->by == ZSET_BY_LEX)
		return refuse(x, "ERR syntax error, WITHSCORES not supported in combination with "
				 "BYLEX");
	if (q->is_reverse && q->by != ZSET_BY_RANK) {
		min = q->key + 2;
		max = q->key + 1;
	}
	return zset_read_range(x, q->by, min, max, &q->range);
}

/* What OFFSET and LIMIT leave of the span. */
static struct zset_span limit_span(const struct query *q, struct zset_span span)
{
	uint64_t n = span.end - span.first, offset = (uint64_t)q->offset;
	if (q->by == ZSET_BY_RANK)
		return span;
	if (q->offset < 0 || offset >= n)
		return (struct zset_span){ 0, 0 };
	n -= offset;
	if (q->limit >= 0 && (uint64_t)q->limit < n)
		n = (uint64_t)q->limit;
	if (q->is_reverse)
		return (struct zset_span){ span.end - offset - n, span.end - offset };
	return (struct zset_span){ span.first + offset, span.first + offset + n };
}

static struct zset_span find_span(const struct query *q, const struct entry *e)
{
	if (e == NULL)
		return (struct zset_span){ 0, 0 };
	return limit_span(q, zset_span_of(e, &q->range, q->is_reverse));
}

static void reply_span(struct exec *x, const struct query *q, const struct entry *e,
		       struct zset_span span)
{
	enum zset_form form = zset_form_of(x, q->with_scores);
	uint64_t n = span.end - span.first;
	struct zset_iter it;
	struct zset_element element;
	if (!exec_may_reply(x, zset_reply_bytes(n, 0)))
		return;
	zset_reply_head(x, form, n);
	if (n == 0)
		return;
	zset_iter_init(&it, e, q->is_reverse ? span.end - 1 : span.first, q->is_reverse);
	for (uint64_t i = 0; i < n && zset_iter_next(&it, &element); i++) {
		if ((i % REPLY_STEP == REPLY_STEP - 1 || element.len > REPLY_STEP) &&
		    !exec_may_reply(x, zset_reply_bytes(n - i, element.len)))
			return;
		zset_reply_element(x, form, &element);
	}
}

static void range(struct exec *x, struct query *q)
{
	struct entry *e;
	q->key = 1;
	if (read_query(x, q) && lookup_read(x, 1, TYPE_ZSET, &e))
		reply_span(x, q, e, find_span(q, e));
}

void run_zrange(struct exec *x)
{
	struct query q = { .may_choose = true };
	range(x, &q);
}

void run_zrevrange(struct exec *x)
{
	struct query q = { .is_reverse = true };
	range(x, &q);
}

void run_zrangebyscore(struct exec *x)
{
	struct query q = { .by = ZSET_BY_SCORE };
	range(x, &q);
}

void run_zrevrangebyscore(struct exec *x)
{
	struct query q = { .by = ZSET_BY_SCORE, .is_reverse = true };
	range(x, &q);
}

void run_zrangebylex(struct exec *x)
{
	struct query q = { .by = ZSET_BY_LEX };
	range(x, &q);
}

void run_zrevrangebylex(struct exec *x)
{
	struct query q = { .by = ZSET_BY_LEX, .is_reverse = true };
	range(x, &q);
}

/* The members of the span, in order, as an array on the heap; numbers of a pack get their texts
 * behind the array. */
static struct zset_element *copy_span(const struct entry *e, struct zset_span span)
{
	uint64_t n = span.end - span.first;
	bool has_numbers = entry_encoding(e) == ENCODING_LISTPACK;
	struct zset_element *elements =
		mem_alloc(n * (sizeof(*elements) + (has_numbers ? PACK_DIGITS_MAX : 0)) + 1);
	char *digits = (char *)(elements + n);
	struct zset_iter it;
	zset_iter_init(&it, e, span.first, false);
	for (uint64_t i = 0; i < n && zset_iter_next(&it, &elements[i]); i++) {
		if (elements[i].bytes != (const uint8_t *)it.digits)
			continue;
		memcpy(digits + i * PACK_DIGITS_MAX, it.digits, elements[i].len);
		elements[i].bytes = (const uint8_t *)digits + i * PACK_DIGITS_MAX;
	}
	return elements;
}

void run_zrangestore(struct exec *x)
{
	struct query q = { .may_choose = true, .stores = true, .key = 2 };
	struct key target;
	struct entry *e;
	if (!read_query(x, &q) || !lookup_read(x, 2, TYPE_ZSET, &e))
		return;
	exec_key(x, 1, &target);
	struct zset_span span = find_span(&q, e);
	uint64_t n = span.end - span.first;
	if (n == 0) {
		zset_store(x, &target, NULL, 0, NULL);
	} else {
		uint64_t all = exec_value_bytes(x, e, REPLY_STEP);
		uint64_t bytes = (uint64_t)((double)all * (double)n / (double)zset_count(e));
		if (!exec_may_store(x, bytes, n))
			return;
		struct zset_element *elements = copy_span(e, span);
		zset_store(x, &target, elements, n, e);
		mem_free(elements);
	}
	resp_write_int(x->reply, (int64_t)n);
}

/* ---- counting and removing ---- */

static void count(struct exec *x, enum zset_by by)
{
	struct zset_range r;
	struct entry *e;
	if (!zset_read_range(x, by, 2, 3, &r) || !lookup_read(x, 1, TYPE_ZSET, &e))
		return;
	struct zset_span span = { 0, 0 };
	if (e != NULL)
		span = zset_span_of(e, &r, false);
	resp_write_int(x->reply, (int64_t)(span.end - span.first));
}

void run_zcount(struct exec *x)
{
	count(x, ZSET_BY_SCORE);
}

void run_zlexcount(struct exec *x)
{
	count(x, ZSET_BY_LEX);
}

static void remove_range(struct exec *x, enum zset_by by)
{
	struct zset_range r;
	struct key k;
	struct entry *e;
	uint64_t n = 0;
	if (!zset_read_range(x, by, 2, 3, &r) || !lookup_write(x, 1, TYPE_ZSET, &k, &e))
		return;
	if (e != NULL) {
		struct zset_span span = zset_span_of(e, &r, false);
		n = span.end - span.first;
		if (n > 0)
			exec_notify(x, &k, NOTIFY_ZSET, x->cmd->name);
		(void)mut_zset_remove_range(x->sh, x->db, &k, e, span.first, n);
	}
	resp_write_int(x->reply, (int64_t)n);
}

void run_zremrangebyrank(struct exec *x)
{
	remove_range(x, ZSET_BY_RANK);
}

void run_zremrangebyscore(struct exec *x)
{
	remove_range(x, ZSET_BY_SCORE);
}

void run_zremrangebylex(struct exec *x)
{
	remove_range(x, ZSET_BY_LEX);
}
