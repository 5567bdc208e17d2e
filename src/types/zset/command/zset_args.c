/* What the commands of sorted sets share. */
#include "types/zset/command/zset_args.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "bulkhead/base/num.h"
#include "bulkhead/resp/writer.h"

/* Longest text of a score that is looked at; what is longer is no number to Redis either, unless
 * it is a very strange one. */
enum { SCORE_TEXT_MAX = 1024, REPLY_OVERHEAD = 64 };

/* A score with "(" in front of an exclusive one. Unlike elsewhere, blanks in front, nothing at all
 * and numbers out of range are numbers here, as in Redis. */
static bool read_score(const struct arg *a, bool is_max, struct zset_bound *ret)
{
	char text[SCORE_TEXT_MAX], *end;
	bool is_exclusive = a->len > 0 && a->ptr[0] == '(';
	size_t len = a->len - is_exclusive;
	if (len >= sizeof(text))
		return false;
	memcpy(text, a->ptr + is_exclusive, len);
	text[len] = '\0';
	*ret = (struct zset_bound){ .is_after = is_max != is_exclusive };
	if (num_parse_decimal(text, len, &ret->score))
		return true;
	ret->score = strtod(text, &end);
	return *end == '\0' && !isnan(ret->score);
}

static bool read_lex(const struct arg *a, bool is_max, struct zset_bound *ret)
{
	*ret = (struct zset_bound){ .is_lex = true };
	if (a->len == 0)
		return false;
	switch (a->ptr[0]) {
	case '-':
	case '+':
		ret->infinity = a->ptr[0] == '-' ? -1 : 1;
		return a->len == 1;
	case '(':
	case '[':
		ret->bytes = a->ptr + 1;
		ret->len = a->len - 1;
		ret->is_after = is_max != (a->ptr[0] == '(');
		return true;
	default:
		return false;
	}
}

bool zset_read_range(struct exec *x, enum zset_by by, uint32_t min, uint32_t max,
		     struct zset_range *ret)
{
	ret->by = by;
	if (by == ZSET_BY_RANK)
		return exec_i64(x, min, NULL, &ret->first) && exec_i64(x, max, NULL, &ret->last);
	if (by == ZSET_BY_SCORE) {
		if (read_score(&x->argv[min], false, &ret->min) &&
		    read_score(&x->argv[max], true, &ret->max))
			return true;
		return refuse(x, "ERR min or max is not a float");
	}
	if (read_lex(&x->argv[min], false, &ret->min) && read_lex(&x->argv[max], true, &ret->max))
		return true;
	return refuse(x, "ERR min or max not valid string range item");
}

static struct zset_span span_of_ranks(int64_t n, int64_t first, int64_t last, bool is_reverse)
{
	const struct zset_span none = { 0, 0 };
	first = first < 0 ? first + n : first;
	last = last < 0 ? last + n : last;
	first = first < 0 ? 0 : first;
	if (first > last || first >= n)
		return none;
	last = last >= n ? n - 1 : last;
	if (is_reverse)
		return (struct zset_span){ (uint64_t)(n - 1 - last), (uint64_t)(n - first) };
	return (struct zset_span){ (uint64_t)first, (uint64_t)last + 1 };
}

struct zset_span zset_span_of(const struct entry *e, const struct zset_range *range,
			      bool is_reverse)
{
	if (range->by == ZSET_BY_RANK)
		return span_of_ranks((int64_t)zset_count(e), range->first, range->last, is_reverse);
	struct zset_span span = { zset_before(e, &range->min), zset_before(e, &range->max) };
	if (span.end < span.first)
		span.end = span.first;
	return span;
}

enum zset_form zset_form_of(const struct exec *x, bool with_scores)
{
	if (!with_scores)
		return ZSET_MEMBERS;
	return x->resp == 2 ? ZSET_FLAT : ZSET_PAIRS;
}

void zset_reply_head(struct exec *x, enum zset_form form, uint64_t n)
{
	resp_write_array_head(x->reply, form == ZSET_FLAT ? n * 2 : n);
}

void zset_reply_element(struct exec *x, enum zset_form form, const struct zset_element *element)
{
	if (form == ZSET_PAIRS)
		resp_write_array_head(x->reply, 2);
	resp_write_bulk(x->reply, element->bytes, element->len);
	if (form != ZSET_MEMBERS)
		resp_write_double(x->reply, x->resp, element->score);
}

uint64_t zset_reply_bytes(uint64_t n, uint64_t bytes)
{
	return (n < RESP_COUNT_MAX ? n : RESP_COUNT_MAX) * REPLY_OVERHEAD + bytes;
}

void zset_store(struct exec *x, const struct key *k, const struct zset_element *elements,
		uint64_t n, const struct entry *source)
{
	struct entry *old = exec_lookup_write(x, k);
	if (n > 0)
		notify_overwritten(x->sh, x->db, k, notify_type_of(old), TYPE_ZSET);
	if (old != NULL)
		mut_key_remove(x->sh, x->db, k, old, n > 0 ? REMOVE_OVERWRITTEN : REMOVE_DELETED);
	if (n == 0)
		return;
	(void)mut_zset_build(x->sh, x->db, k, elements, n, source != old ? source : NULL);
	/* Of the same name as the command, but for GEORADIUS and GEORADIUSBYMEMBER. */
	bool is_radius = strncmp(x->cmd->name, "georadius", strlen("georadius")) == 0;
	exec_notify(x, k, NOTIFY_ZSET, is_radius ? "georadiusstore" : x->cmd->name);
}
