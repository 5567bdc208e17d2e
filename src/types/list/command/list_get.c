/* Commands that look at lists: LLEN, LINDEX, LRANGE, LPOS. */
#include "bulkhead/resp/writer.h"
#include "exec/exec.h"
#include "types/list/command/list_common.h"

/* ---- replies ---- */

/* The element at the place as a bulk string. */
static void list_reply_element(struct exec *x, const struct list_place *place)
{
	struct pack_value v = pack_get(place->at);
	if (v.bytes)
		resp_write_bulk(x->reply, v.bytes, v.len);
	else
		resp_write_bulk_int(x->reply, v.number);
}

/* Reply bytes of an element besides its own: head and line ends, digits of a number. */
enum { REPLY_ELEMENT_MAX = 32 };

/* Asked once per pack. */
static bool may_reply_from(struct exec *x, const struct pack *pk, uint64_t n)
{
	uint64_t here = n < pk->count ? n : pk->count;
	uint64_t bytes = pack_bytes(pk);
	if (pk->count == 1)
		return exec_may_reply_element(x, bytes + REPLY_ELEMENT_MAX);
	return exec_may_reply(x, bytes / pk->count * here + here * REPLY_ELEMENT_MAX);
}

bool list_reply(struct exec *x, struct list_place *place, uint64_t n, bool to_head)
{
	const struct pack *pk = NULL;
	while (n > 0) {
		if (place->pack != pk) {
			pk = place->pack;
			if (!may_reply_from(x, pk, n))
				return false;
		}
		list_reply_element(x, place);
		n--;
		if (n > 0)
			(void)(to_head ? list_prev(place) : list_next(place));
	}
	return true;
}

/* ---- LLEN, LINDEX, LRANGE ---- */

void run_llen(struct exec *x)
{
	struct entry *e;
	if (lookup_read(x, 1, TYPE_LIST, &e))
		resp_write_int(x->reply, e ? (int64_t)list_count(e) : 0);
}

void run_lindex(struct exec *x)
{
	struct entry *e;
	int64_t index;
	struct list_place place;
	if (!lookup_read(x, 1, TYPE_LIST, &e) || (e && !exec_i64(x, 2, NULL, &index)))
		return;
	if (!e || !list_seek(e, index, &place))
		resp_write_nil(x->reply, x->resp);
	else
		(void)list_reply(x, &place, 1, false);
}

void run_lrange(struct exec *x)
{
	struct entry *e;
	int64_t start, end;
	struct list_place place;
	if (!exec_i64(x, 2, NULL, &start) || !exec_i64(x, 3, NULL, &end))
		return;
	if (!lookup_read(x, 1, TYPE_LIST, &e))
		return;
	int64_t count = e ? (int64_t)list_count(e) : 0;
	if (!exec_clip_range(count, &start, &end)) {
		resp_write_array_head(x->reply, 0);
		return;
	}
	resp_write_array_head(x->reply, (size_t)(end - start + 1));
	if (list_seek(e, start, &place))
		(void)list_reply(x, &place, (uint64_t)(end - start + 1), false);
}

/* ---- LPOS ---- */

struct lpos {
	int64_t rank, count, max; /* count: -1 means one, without an array; max: comparisons */
};

static bool lpos_rank(struct exec *x, uint32_t i, int64_t *ret)
{
	if (!read_signed_count(x, i, ret))
		return false;
	if (*ret != 0)
		return true;
	return refuse(x, "ERR RANK can't be zero: use 1 to start from the first match, 2 from the "
			 "second ... or use negative to start from the end of the list");
}

static bool lpos_options(struct exec *x, struct lpos *o)
{
	for (uint32_t i = 3; i < x->argc; i += 2) {
		const struct arg *a = &x->argv[i];
		bool has_value = i + 1 < x->argc;
		if (has_value && exec_arg_is(a, "rank")) {
			if (!lpos_rank(x, i + 1, &o->rank))
				return false;
		} else if (has_value && exec_arg_is(a, "count")) {
			if (!exec_i64_within(x, i + 1, 0, INT64_MAX, "ERR COUNT can't be negative",
					     &o->count))
				return false;
		} else if (has_value && exec_arg_is(a, "maxlen")) {
			if (!exec_i64_within(x, i + 1, 0, INT64_MAX, "ERR MAXLEN can't be negative",
					     &o->max))
				return false;
		} else {
			return refuse(x, ERR_SYNTAX);
		}
	}
	return true;
}

/* Answers the matches; returns their number. The memory of the reply is asked for as it grows. */
static uint64_t find_matches(struct exec *x, const struct entry *e, const struct lpos *o)
{
	enum { ASK_EVERY = 1024, REPLY_INT_MAX = 24 };
	struct list_place place;
	bool to_head = o->rank < 0;
	int64_t skip = (to_head ? -o->rank : o->rank) - 1, left = o->max;
	uint64_t found = 0, wanted = o->count < 0    ? 1
				     : o->count == 0 ? UINT64_MAX
						     : (uint64_t)o->count;
	bool goes_on = list_seek(e, to_head ? -1 : 0, &place);
	for (; goes_on; goes_on = to_head ? list_prev(&place) : list_next(&place)) {
		if (pack_equal(place.at, x->argv[2].ptr, x->argv[2].len) && skip-- <= 0) {
			if (found % ASK_EVERY == 0 && !exec_may_reply(x, ASK_EVERY * REPLY_INT_MAX))
				return found;
			resp_write_int(x->reply, (int64_t)place.index);
			if (++found == wanted)
				break;
		}
		if (o->max > 0 && --left == 0)
			break;
	}
	return found;
}

void run_lpos(struct exec *x)
{
	struct lpos o = { .rank = 1, .count = -1 };
	struct entry *e;
	if (!lpos_options(x, &o))
		return;
	if (!lookup_read(x, 1, TYPE_LIST, &e))
		return;
	size_t at = x->reply->len;
	uint64_t found = e ? find_matches(x, e, &o) : 0;
	if (x->is_error)
		return;
	if (o.count >= 0)
		resp_insert_head(x->reply, at, x->resp, '*', found);
	else if (found == 0)
		resp_write_nil(x->reply, x->resp);
}
