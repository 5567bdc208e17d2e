/* What the commands on streams share. */
#include <ctype.h>
#include <errno.h>
#include <stdlib.h>

#include "bulkhead/base/num.h"
#include "bulkhead/resp/writer.h"
#include "types/stream/command/stream_args.h"

#define ERR_STREAM_ID "ERR Invalid stream ID specified as stream command argument"

enum { ID_TEXT_MAX = 127, ENTRY_OVERHEAD = 64 };

/* ---- ids ---- */

/* Canonical numbers, and what else strtoull() takes for one, as Redis does. */
static bool parse_number(const char *text, uint64_t *ret)
{
	char *end;
	size_t len = strlen(text);
	int64_t number;
	if (num_parse_u64(text, len, ret))
		return true;
	if (num_parse_i64(text, len, &number)) /* negative */
		return false;
	errno = 0;
	unsigned long long v = strtoull(text, &end, 10);
	if (errno != 0 || *text == '\0' || *end != '\0')
		return false;
	*ret = v;
	return true;
}

bool stream_arg_id(const struct arg *a, uint64_t missing_seq, bool *ret_has_seq,
		   struct stream_id *ret)
{
	char text[ID_TEXT_MAX + 1];
	struct stream_id id = { 0, missing_seq };
	bool has_seq = true;
	if (a->len > ID_TEXT_MAX)
		return false;
	memcpy(text, a->ptr, a->len);
	text[a->len] = '\0';
	char *dash = strchr(text, '-');
	if (dash)
		*dash = '\0';
	if (!parse_number(text, &id.ms))
		return false;
	if (dash && ret_has_seq && strcmp(dash + 1, "*") == 0) {
		has_seq = false;
		id.seq = 0;
	} else if (dash && !parse_number(dash + 1, &id.seq)) {
		return false;
	}
	if (ret_has_seq)
		*ret_has_seq = has_seq;
	*ret = id;
	return true;
}

/* "-" and "+" */
static bool is_end_of_all(const struct arg *a, struct stream_id *ret)
{
	if (a->len != 1 || (a->ptr[0] != '-' && a->ptr[0] != '+'))
		return false;
	*ret = a->ptr[0] == '-' ? STREAM_ID_MIN : STREAM_ID_MAX;
	return true;
}

bool exec_stream_id(struct exec *x, uint32_t i, bool takes_ends, struct stream_id *ret)
{
	if ((takes_ends && is_end_of_all(&x->argv[i], ret)) ||
	    stream_arg_id(&x->argv[i], 0, NULL, ret))
		return true;
	return refuse(x, ERR_STREAM_ID);
}

bool exec_stream_ids(struct exec *x, uint32_t first, uint32_t end)
{
	struct stream_id id;
	while (first < end && exec_stream_id(x, first, false, &id))
		first++;
	return first >= end;
}

bool exec_stream_bound(struct exec *x, uint32_t i, bool is_end, struct stream_id *ret)
{
	struct arg a = x->argv[i];
	bool is_open = a.len > 1 && a.ptr[0] == '(';
	if (is_open) {
		a.ptr++;
		a.len--;
	}
	if (!(!is_open && is_end_of_all(&a, ret)) &&
	    !stream_arg_id(&a, is_end ? UINT64_MAX : 0, NULL, ret))
		return refuse(x, ERR_STREAM_ID);
	if (is_open && !is_end && !stream_id_increment(ret))
		return refuse(x, "ERR invalid start ID for the interval");
	if (is_open && is_end && !stream_id_decrement(ret))
		return refuse(x, "ERR invalid end ID for the interval");
	return true;
}

bool exec_stream_count(struct exec *x, uint32_t i, int64_t *ret)
{
	for (; i < x->argc; i += 2) {
		if (!exec_arg_is(&x->argv[i], "count") || i + 1 == x->argc)
			return refuse(x, ERR_SYNTAX);
		if (!exec_i64(x, i + 1, NULL, ret))
			return false;
		if (*ret < 0)
			*ret = 0;
	}
	return true;
}

void exec_error_subcommand(struct exec *x, const char *container)
{
	exec_errorf(x,
		    "ERR unknown subcommand or wrong number of arguments for '%.*s'. Try %s HELP.",
		    ARG_TEXT(&x->argv[1]), container);
}

/* ---- looking up ---- */

bool stream_open(struct exec *x, uint32_t i, const char *absent, struct key *k,
		 struct stream_edit *ed)
{
	struct entry *e;
	if (!lookup_write(x, i, TYPE_STREAM, k, &e))
		return false;
	mut_stream_open(ed, x->sh, x->db, k, e);
	return e || !absent || refuse(x, absent);
}

/* ---- replies ---- */

/* Writes the digits in front of `end`; returns where they begin. */
static char *put_digits(char *end, uint64_t v)
{
	do
		*--end = (char)('0' + v % 10);
	while ((v /= 10) > 0);
	return end;
}

void reply_stream_id(struct exec *x, struct stream_id id)
{
	char text[2 * NUM_I64_MAX], *end = text + sizeof(text);
	char *p = put_digits(end, id.seq);
	*--p = '-';
	p = put_digits(p, id.ms);
	resp_write_bulk(x->reply, p, (size_t)(end - p));
}

static void reply_element(struct exec *x, const uint8_t *at)
{
	struct pack_value v = pack_get(at);
	if (v.bytes)
		resp_write_bulk(x->reply, v.bytes, v.len);
	else
		resp_write_bulk_int(x->reply, v.number);
}

/* Its first two of `parts`. */
static bool reply_entry(struct exec *x, struct stream_entry *e, size_t parts)
{
	if (!exec_may_reply(x, e->bytes + ENTRY_OVERHEAD))
		return false;
	resp_write_array_head(x->reply, parts);
	reply_stream_id(x, e->id);
	resp_write_array_head(x->reply, 2 * e->fields);
	for (uint64_t i = 0; i < e->fields; i++) {
		const uint8_t *name, *value;
		stream_entry_pair(e, &name, &value);
		reply_element(x, name);
		reply_element(x, value);
	}
	return true;
}

bool reply_stream_entry(struct exec *x, struct stream_entry *e)
{
	return reply_entry(x, e, 2);
}

bool reply_stream_claimed(struct exec *x, struct stream_entry *e, uint64_t idle_ms,
			  uint64_t deliveries)
{
	if (!reply_entry(x, e, 4))
		return false;
	resp_write_int(x->reply, (int64_t)idle_ms);
	resp_write_int(x->reply, (int64_t)deliveries);
	return true;
}

bool reply_stream_range(struct exec *x, const struct stream *s, struct stream_id low,
			struct stream_id high, uint64_t count, bool is_backward)
{
	struct stream_walk w;
	struct stream_entry e;
	size_t at = x->reply->len;
	uint64_t n = 0;
	stream_walk_init(&w, s, low, high, is_backward);
	while ((count == 0 || n < count) && stream_walk_next(&w, &e)) {
		if (!reply_stream_entry(x, &e))
			return false;
		n++;
	}
	resp_insert_head(x->reply, at, x->resp, '*', n);
	return true;
}
