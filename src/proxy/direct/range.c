/* Builds the replies to short range reads, under the rule of answer.c. Only plain arguments are
 * parsed here: BYLEX, unusual numbers and all errors are left to the worker. Counts and ranks may
 * be torn, so arithmetic on them is unsigned. */
#include "direct/direct.h"

#include <math.h>

#include "bulkhead/command/arg.h"
#include "bulkhead/resp/writer.h"

struct query {
	bool may_choose; /* ZRANGE: options select the next two */
	bool is_by_score, is_reverse;
	bool has_limit;
	int64_t offset, limit;
	struct read_range range;
};

static struct read_element elements[READ_RANGE_MAX];

/* ---- arguments ---- */

static bool parse_int(const struct arg *a, int64_t *ret)
{
	return num_parse_i64((const char *)a->ptr, a->len, ret);
}

static bool parse_bound(const struct arg *a, bool is_max, struct read_bound *b)
{
	enum { TEXT_MAX = 32 };
	const bool is_exclusive = a->len > 0 && a->ptr[0] == '(';
	*b = (struct read_bound){ .is_after = is_max != is_exclusive };
	return a->len <= TEXT_MAX && num_parse_double((const char *)a->ptr + is_exclusive,
						      a->len - is_exclusive, &b->score);
}

static bool parse_options(const struct answer *a, struct query *q)
{
	for (uint32_t i = 4; i < a->argc; i++) {
		const struct arg *word = &a->argv[i];
		if (arg_is(word, "withscores")) {
			q->range.with_scores = true;
		} else if (q->may_choose && !q->is_reverse && arg_is(word, "rev")) {
			q->is_reverse = true;
		} else if (q->may_choose && !q->is_by_score && arg_is(word, "byscore")) {
			q->is_by_score = true;
		} else if (arg_is(word, "limit") && i + 2 < a->argc &&
			   parse_int(&word[1], &q->offset) && parse_int(&word[2], &q->limit)) {
			q->has_limit = true;
			i += 2;
		} else {
			return false;
		}
	}
	return q->is_by_score || !q->has_limit;
}

/* ---- finding the range ---- */

static bool count_elements(const struct answer *a, enum value_type type, uint64_t *count)
{
	const struct read_entry *e = a->entries[0];
	*count = 0;
	return !e || (e->type == type && arena_read_count(e, count));
}

/* Returns how many of `count` elements precede an index, which may count from the end. */
static uint64_t count_before(int64_t index, bool is_included, uint64_t count)
{
	if (index >= 0)
		return (uint64_t)index < count ? (uint64_t)index + is_included : count;
	const uint64_t back = -(uint64_t)index;
	return back <= count ? count - back + is_included : 0;
}

static bool find_by_index(const struct answer *a, enum value_type type, uint32_t last_arg,
			  struct query *q)
{
	int64_t first, last;
	uint64_t count;
	if (!parse_int(&a->argv[2], &first) || !parse_int(&a->argv[last_arg], &last) ||
	    !count_elements(a, type, &count))
		return false;
	const uint64_t begin = count_before(first, false, count),
		       end = count_before(last, true, count);
	q->range.first = q->is_reverse ? count - end : begin;
	q->range.count = end > begin ? end - begin : 0;
	return true;
}

/* An inclusive infinite bound needs no search. */
static bool find_rank(const struct read_entry *e, const struct read_bound *b, uint64_t count,
		      uint64_t *rank)
{
	*rank = b->is_after ? count : 0;
	return !e || b->score == (b->is_after ? HUGE_VAL : -HUGE_VAL) ||
	       arena_read_rank(e, b, rank);
}

static bool find_by_score(const struct answer *a, struct query *q)
{
	struct read_bound min, max;
	uint64_t count, begin, end;
	if (!parse_bound(&a->argv[q->is_reverse ? 3 : 2], false, &min) ||
	    !parse_bound(&a->argv[q->is_reverse ? 2 : 3], true, &max) ||
	    !count_elements(a, TYPE_ZSET, &count) ||
	    !find_rank(a->entries[0], &min, count, &begin) ||
	    !find_rank(a->entries[0], &max, count, &end))
		return false;
	/* As unsigned numbers, a negative offset skips everything, and a negative limit is none. */
	const uint64_t offset = (uint64_t)q->offset, limit = (uint64_t)q->limit;
	count = end > begin && end - begin > offset ? end - begin - offset : 0;
	q->range.count = q->has_limit && limit < count ? limit : count;
	q->range.first = q->is_reverse ? end - offset - q->range.count : begin + offset;
	return true;
}

/* ---- replies ---- */

static bool locate_elements(const struct answer *a, const struct read_range *range)
{
	uint64_t bytes = 0;
	if (range->count > 0 && !arena_read_range(a->entries[0], range, elements))
		return false;
	for (uint64_t i = 0; i < range->count; i++)
		bytes += elements[i].text.len;
	return bytes <= ANSWER_SHORT_BYTES;
}

static bool write_bulk(const struct answer *a, const struct read_text *text)
{
	resp_write_bulk_head(a->out, text->len);
	if (!arena_read_append(text, a->out))
		return false;
	buf_append(a->out, "\r\n", 2);
	return true;
}

static bool write_range(const struct answer *a, const struct query *q)
{
	const uint64_t count = q->range.count;
	const bool with_scores = q->range.with_scores;
	if (!locate_elements(a, &q->range))
		return false;
	resp_write_array_head(a->out, with_scores && a->resp == 2 ? 2 * count : count);
	for (uint64_t i = 0; i < count; i++) {
		const struct read_element *element = &elements[q->is_reverse ? count - 1 - i : i];
		if (with_scores && a->resp != 2)
			resp_write_array_head(a->out, 2);
		if (!write_bulk(a, &element->text))
			return false;
		if (with_scores)
			resp_write_double(a->out, a->resp, element->score);
	}
	return true;
}

bool range_lindex(const struct answer *a)
{
	struct query q = { 0 };
	if (!find_by_index(a, TYPE_LIST, 2, &q) || !locate_elements(a, &q.range))
		return false;
	if (q.range.count > 0)
		return write_bulk(a, &elements[0].text);
	resp_write_nil(a->out, a->resp);
	return true;
}

bool range_lrange(const struct answer *a)
{
	struct query q = { 0 };
	return find_by_index(a, TYPE_LIST, 3, &q) && write_range(a, &q);
}

static bool write_zrange(const struct answer *a, struct query *q)
{
	return parse_options(a, q) &&
	       (q->is_by_score ? find_by_score(a, q) : find_by_index(a, TYPE_ZSET, 3, q)) &&
	       write_range(a, q);
}

bool range_zrange(const struct answer *a)
{
	return write_zrange(a, &(struct query){ .may_choose = true });
}

bool range_zrevrange(const struct answer *a)
{
	return write_zrange(a, &(struct query){ .is_reverse = true });
}

bool range_zrangebyscore(const struct answer *a)
{
	return write_zrange(a, &(struct query){ .is_by_score = true });
}

bool range_zrevrangebyscore(const struct answer *a)
{
	return write_zrange(a, &(struct query){ .is_by_score = true, .is_reverse = true });
}

bool range_zcount(const struct answer *a)
{
	struct query q = { 0 };
	if (!find_by_score(a, &q))
		return false;
	resp_write_int(a->out, (int64_t)q.range.count);
	return true;
}

static bool write_rank(const struct answer *a, bool is_reverse)
{
	const struct read_entry *e = a->entries[0];
	struct read_bound b = { .name = a->argv[2].ptr, .len = a->argv[2].len };
	struct read_collection c;
	uint64_t count, rank;
	if (a->argc != 3 || !count_elements(a, TYPE_ZSET, &count) || (e && !arena_read_open(e, &c)))
		return false;
	const enum read_result result =
		e ? arena_read_score(&c, b.name, b.len, &b.score) : READ_ABSENT;
	if (result != READ_FOUND) {
		resp_write_nil(a->out, a->resp);
		return result == READ_ABSENT;
	}
	if (!arena_read_rank(e, &b, &rank))
		return false;
	resp_write_int(a->out, (int64_t)(is_reverse ? count - 1 - rank : rank));
	return true;
}

bool range_zrank(const struct answer *a)
{
	return write_rank(a, false);
}

bool range_zrevrank(const struct answer *a)
{
	return write_rank(a, true);
}
