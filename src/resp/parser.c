/*
 * The request parser. Runs in the proxy on bytes that nobody has checked yet.
 *
 *	START ──'*'──▶ COUNT ──▶ HEAD ◀────────────┐
 *	  │                        │ "$len"         │ argument complete
 *	  └─other─▶ LINE           ├─▶ BODY ────────┤  small, or all here at first sight
 *	             │             └─▶ BIG_WANTED ─▶ BIG_LENT ─▶ BIG_OPEN
 *	             ▼
 *	           DONE (the next call starts over)           FAILED (for ever)
 *
 * What keeps the work linear: `pos` never moves back, and a line that is not complete is searched
 * for its end only from `scan` on. A line is looked at twice at most: once by the fast path, which
 * runs only when nothing of the line has been searched and gives up after QUICK_DIGITS_MAX digits,
 * and once by memchr() and num_parse_i64().
 *
 * What keeps memory bounded: argv grows by doubling as arguments arrive. The least argument takes
 * six bytes of input and at most 32 of argv. A declared count or length allocates nothing.
 *
 * As in Redis, the byte after a line's CR and the two bytes after an argument are skipped without a
 * look: clients that send something else there exist, and no command is hidden by it.
 */
#include "bulkhead/resp/parser.h"

#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/base/inline.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/num.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/resp/writer.h"

#define ARGV_FIRST 16 /* elements of the first allocation */
#define ARGV_KEPT 64  /* a bigger argv is freed after its command: most clients are idle */
#define QUICK_DIGITS_MAX 9

enum parser_state {
	STATE_START,
	STATE_LINE,
	STATE_COUNT,
	STATE_HEAD,
	STATE_BODY,
	STATE_BIG_WANTED, /* the owner owes memory */
	STATE_BIG_LENT,   /* bytes in the query buffer are yet to be copied there */
	STATE_BIG_OPEN,   /* all of them are: the cursor may be used */
	STATE_DONE,
	STATE_FAILED,
};

const struct resp_limits resp_limits_default = {
	.max_bulk_bytes = (size_t)512 << 20,
	.max_args = INT32_MAX,
	.big_arg_bytes = 16384,
};

void resp_parser_init(struct resp_parser *p, const struct resp_limits *limits)
{
	*p = (struct resp_parser){ .limits = limits, .state = STATE_START };
}

void resp_parser_fini(struct resp_parser *p)
{
	mem_free(p->argv);
	mem_free(p->bigs);
	resp_parser_init(p, p->limits);
}

static void argv_shrink(struct resp_parser *p)
{
	mem_free(p->argv);
	p->argv = NULL;
	p->argv_cap = 0;
}

static void parser_restart(struct resp_parser *p)
{
	if (p->argv_cap > ARGV_KEPT)
		argv_shrink(p);
	if (p->bigs) {
		mem_free(p->bigs);
		p->bigs = NULL;
		p->bigs_cap = 0;
	}
	p->argc = 0;
	p->big_count = 0;
	p->pos = 0;
	p->scan = 0;
	p->args_left = 0;
	p->state = STATE_START;
}

static enum resp_result fail(struct resp_parser *p, const char *why)
{
	snprintf(p->error, sizeof(p->error), "ERR Protocol error: %s", why);
	p->state = STATE_FAILED;
	return RESP_ERROR;
}

/* The byte goes into a line of our reply, so those that would end or cut it become a space. */
static enum resp_result fail_expected_bulk(struct resp_parser *p, char got)
{
	char why[] = "expected '$', got '?'";

	why[sizeof(why) - 3] = got == '\r' || got == '\n' || got == '\0' ? ' ' : got;
	return fail(p, why);
}

static enum resp_result finish(struct resp_parser *p, const char *data)
{
	p->consumed = p->pos;
	p->state = STATE_DONE;
	if (p->argc == 0)
		return RESP_EMPTY;
	for (size_t i = 0; i < p->argc; i++)
		p->argv[i].ptr = data + p->argv[i].offset;
	for (size_t i = 0; i < p->big_count; i++)
		p->argv[p->bigs[i].index].ptr = p->bigs[i].memory;
	return RESP_COMMAND;
}

static void __attribute__((noinline)) argv_grow(struct resp_parser *p)
{
	p->argv_cap = p->argv_cap ? p->argv_cap * 2 : ARGV_FIRST;
	p->argv = mem_realloc(p->argv, p->argv_cap * sizeof(*p->argv));
}

static inline void argv_push(struct resp_parser *p, struct resp_arg arg)
{
	if (p->argc == p->argv_cap)
		argv_grow(p);
	p->argv[p->argc++] = arg;
}

/*
 * The common line: one to nine digits without a leading zero between `type` and CR. Returns its
 * size with CR LF, or 0 if it is anything else, which is for the slow path to find out.
 */
static inline size_t quick_line(const char *s, size_t n, char type, uint32_t *value)
{
	uint32_t v;
	size_t i = 2;

	if (n < 4 || s[0] != type)
		return 0;
	v = (uint32_t)(unsigned char)s[1] - '0';
	if (v > 9)
		return 0;
	if (s[2] == '\r') {
		*value = v;
		return 4;
	}
	for (; i < n; i++) {
		const uint32_t digit = (uint32_t)(unsigned char)s[i] - '0';

		if (digit > 9 || v == 0 || i > QUICK_DIGITS_MAX)
			break;
		v = v * 10 + digit;
	}
	if (i + 1 >= n || s[i] != '\r')
		return 0;
	*value = v;
	return i + 2;
}

/*
 * Finds the CR of the line at pos; *end is its offset and the byte after it is here too. RESP_MORE
 * and RESP_ERROR are for the caller to return; RESP_COMMAND means found.
 */
static enum resp_result find_line(struct resp_parser *p, const char *data, size_t len, size_t *end,
				  const char *too_big)
{
	const size_t line_max = p->pos + RESP_INLINE_BYTES_MAX + 1;
	const size_t stop = len < line_max ? len : line_max;
	const char *cr = NULL;

	if (p->scan < stop)
		cr = memchr(data + p->scan, '\r', stop - p->scan);
	if (!cr) {
		if (stop == line_max)
			return fail(p, too_big);
		p->scan = stop;
		return RESP_MORE;
	}
	*end = (size_t)(cr - data);
	if (*end + 1 >= len) {
		p->scan = *end;
		return RESP_MORE;
	}
	return RESP_COMMAND;
}

static void line_done(struct resp_parser *p, size_t next)
{
	p->pos = next;
	p->scan = next;
}

/* The number of arguments is known; is it one that this client may send? Redis skips negatives. */
static enum resp_result accept_count(struct resp_parser *p, int64_t count, size_t next)
{
	if (count > 0 && (uint64_t)count > p->limits->max_args)
		return fail(p, "invalid multibulk length");
	if (count > RESP_UNAUTH_ARGS_MAX && p->is_unauthenticated)
		return fail(p, "unauthenticated multibulk length");
	p->args_left = count > 0 ? (size_t)count : 0;
	p->state = STATE_HEAD;
	line_done(p, next);
	return RESP_COMMAND;
}

/* "*count\r\n" */
static enum resp_result parse_count(struct resp_parser *p, const char *data, size_t len)
{
	uint32_t quick_count;
	int64_t count;
	size_t end;
	enum resp_result r;
	const size_t quick = p->scan == 0 ? quick_line(data, len, '*', &quick_count) : 0;

	if (quick > 0)
		return accept_count(p, quick_count, quick);
	r = find_line(p, data, len, &end, "too big mbulk count string");
	if (r != RESP_COMMAND)
		return r;
	if (!num_parse_i64(data + 1, end - 1, &count))
		return fail(p, "invalid multibulk length");
	return accept_count(p, count, end + 2);
}

/* The length of the argument that comes next is known; is it one that this client may send? */
static enum resp_result accept_bulk(struct resp_parser *p, int64_t bulk_len, size_t next)
{
	if (bulk_len < 0 || (uint64_t)bulk_len > p->limits->max_bulk_bytes)
		return fail(p, "invalid bulk length");
	if (bulk_len > RESP_UNAUTH_BULK_BYTES_MAX && p->is_unauthenticated)
		return fail(p, "unauthenticated bulk length");
	p->bulk_len = (size_t)bulk_len;
	p->state = STATE_BODY;
	line_done(p, next);
	return RESP_COMMAND;
}

/* "$length\r\n", when it is not the common line that quick_line() knows. */
static enum resp_result parse_head(struct resp_parser *p, const char *data, size_t len)
{
	size_t end;
	int64_t bulk_len;
	enum resp_result r = find_line(p, data, len, &end, "too big bulk count string");

	if (r != RESP_COMMAND)
		return r;
	if (data[p->pos] != '$')
		return fail_expected_bulk(p, data[p->pos]);
	if (!num_parse_i64(data + p->pos + 1, end - p->pos - 1, &bulk_len))
		return fail(p, "invalid bulk length");
	return accept_bulk(p, bulk_len, end + 2);
}

/* The argument's bytes are not all here. */
static enum resp_result wait_for_body(struct resp_parser *p)
{
	if (p->bulk_len < p->limits->big_arg_bytes)
		return RESP_MORE;
	p->big_len = p->bulk_len;
	p->state = STATE_BIG_WANTED;
	return RESP_BIG;
}

/* Copies what the query buffer has of the big argument. RESP_COMMAND when that completes it. */
static enum resp_result fill_big(struct resp_parser *p, const char *data, size_t len)
{
	const size_t whole = p->big_len + RESP_BIG_TAIL;
	const size_t here = len - p->pos;
	const size_t n = here < whole - p->big_got ? here : whole - p->big_got;

	if (n > 0) {
		const struct resp_big *big = &p->bigs[p->big_count - 1];

		memcpy((char *)big->memory + p->big_got, data + p->pos, n);
		p->big_got += n;
	}
	line_done(p, p->pos + n);
	if (p->big_got < whole) {
		p->state = STATE_BIG_OPEN;
		return RESP_MORE;
	}
	argv_push(p, (struct resp_arg){ .offset = 0, .len = p->big_len });
	p->args_left--;
	p->state = STATE_HEAD;
	return RESP_COMMAND;
}

/*
 * All arguments whose head and body lie in the buffer as the common case has them: no state is
 * stored between them but pos. Stops in front of the first that needs a closer look.
 */
static void take_plain_args(struct resp_parser *p, const char *data, size_t len)
{
	size_t pos = p->pos;
	size_t left = p->args_left;
	size_t max = p->limits->max_bulk_bytes;

	if (p->is_unauthenticated && max > RESP_UNAUTH_BULK_BYTES_MAX)
		max = RESP_UNAUTH_BULK_BYTES_MAX;
	if (p->scan != pos)
		return;
	while (left > 0) {
		uint32_t bulk_len;
		const size_t head = quick_line(data + pos, len - pos, '$', &bulk_len);

		if (head == 0 || bulk_len > max || len - pos - head < (size_t)bulk_len + 2)
			break;
		argv_push(p, (struct resp_arg){ .offset = pos + head, .len = bulk_len });
		pos += head + bulk_len + 2;
		left--;
	}
	p->args_left = left;
	line_done(p, pos);
}

/* Everything after "*count\r\n". */
static enum resp_result parse_args(struct resp_parser *p, const char *data, size_t len)
{
	enum resp_result r;

	for (;;) {
		switch (p->state) {
		case STATE_HEAD:
			take_plain_args(p, data, len);
			if (p->args_left == 0)
				return finish(p, data);
			r = parse_head(p, data, len);
			if (r != RESP_COMMAND)
				return r;
			break;
		case STATE_BODY:
			if (len - p->pos < p->bulk_len + 2)
				return wait_for_body(p);
			argv_push(p, (struct resp_arg){ .offset = p->pos, .len = p->bulk_len });
			p->args_left--;
			p->state = STATE_HEAD;
			line_done(p, p->pos + p->bulk_len + 2);
			break;
		case STATE_BIG_WANTED:
			return RESP_BIG;
		case STATE_BIG_LENT:
		case STATE_BIG_OPEN:
			r = fill_big(p, data, len);
			if (r != RESP_COMMAND)
				return r;
			break;
		default:
			BH_NEVER("only states of a multibulk command get here");
		}
	}
}

static enum resp_result parse_inline(struct resp_parser *p, char *data, size_t len)
{
	const size_t stop = len <= RESP_INLINE_BYTES_MAX ? len : RESP_INLINE_BYTES_MAX + 1;
	const char *lf = NULL;
	size_t end, pos = 0;
	struct inline_span word;
	enum inline_word r;

	if (p->scan < stop)
		lf = memchr(data + p->scan, '\n', stop - p->scan);
	if (!lf) {
		if (stop > RESP_INLINE_BYTES_MAX)
			return fail(p, "too big inline request");
		p->scan = stop;
		return RESP_MORE;
	}
	end = (size_t)(lf - data);
	while ((r = inline_next(data, end, &pos, &word)) == INLINE_WORD)
		argv_push(p, (struct resp_arg){ .offset = word.offset, .len = word.len });
	if (r == INLINE_UNBALANCED)
		return fail(p, "unbalanced quotes in request");
	line_done(p, end + 1);
	return finish(p, data);
}

enum resp_result resp_parse(struct resp_parser *p, char *data, size_t len)
{
	if (p->state == STATE_DONE)
		parser_restart(p);
	if (p->state == STATE_FAILED)
		return RESP_ERROR;
	BH_ASSERT(p->pos <= len);

	if (p->state == STATE_START) {
		if (len == 0)
			return RESP_MORE;
		p->state = data[0] == '*' ? STATE_COUNT : STATE_LINE;
	}
	if (p->state == STATE_LINE)
		return parse_inline(p, data, len);
	if (p->state == STATE_COUNT) {
		const enum resp_result r = parse_count(p, data, len);

		if (r != RESP_COMMAND)
			return r;
	}
	return parse_args(p, data, len);
}

bool resp_parser_is_between(const struct resp_parser *p)
{
	return (p->state == STATE_START || p->state == STATE_DONE) && p->big_count == 0;
}

size_t resp_parse_short(const char *data, size_t len, uint32_t arg_bytes_max, struct arg *argv,
			uint32_t *argc)
{
	uint32_t count;
	size_t pos = quick_line(data, len, '*', &count);

	if (pos == 0 || count > *argc)
		return 0;
	for (struct arg *a = argv; a < argv + count; a++) {
		uint32_t bytes;
		const size_t head = quick_line(data + pos, len - pos, '$', &bytes);

		if (head == 0 || bytes > arg_bytes_max || len - pos - head < (size_t)bytes + 2)
			return 0;
		*a = (struct arg){ (const uint8_t *)data + pos + head, bytes };
		pos += head + bytes + 2;
	}
	*argc = count;
	return pos;
}

void resp_parser_rest(struct resp_parser *p)
{
	if (p->state == STATE_DONE && p->argv_cap > ARGV_KEPT)
		argv_shrink(p);
}

void resp_parser_big_memory(struct resp_parser *p, void *memory)
{
	BH_ASSERT(p->state == STATE_BIG_WANTED);
	BH_ASSERT(memory != NULL);

	MEM_MAKE_ROOM(p->bigs, p->big_count, p->bigs_cap, 1);
	p->bigs[p->big_count++] = (struct resp_big){
		.index = p->argc,
		.len = p->big_len,
		.memory = memory,
	};
	p->big_got = 0;
	p->state = STATE_BIG_LENT;
}

void *resp_parser_big_cursor(const struct resp_parser *p, size_t *want)
{
	const size_t whole = p->big_len + RESP_BIG_TAIL;

	if (p->state != STATE_BIG_OPEN || p->big_got == whole)
		return NULL;
	*want = whole - p->big_got;
	return (char *)p->bigs[p->big_count - 1].memory + p->big_got;
}

size_t resp_parser_big_missing(const struct resp_parser *p)
{
	const bool is_in_big = p->state == STATE_BIG_LENT || p->state == STATE_BIG_OPEN;

	return is_in_big ? p->big_len + RESP_BIG_TAIL - p->big_got : 0;
}

void resp_parser_big_advance(struct resp_parser *p, size_t n)
{
	BH_ASSERT(p->state == STATE_BIG_OPEN);
	BH_ASSERT(n <= p->big_len + RESP_BIG_TAIL - p->big_got);
	p->big_got += n;
}

void resp_parser_unparse(const struct resp_parser *p, const char *data, size_t len, struct buf *out)
{
	const bool is_in_big = p->state == STATE_BIG_LENT || p->state == STATE_BIG_OPEN;
	size_t big = 0;

	if (p->big_count == 0 || p->state == STATE_DONE || p->state == STATE_FAILED) {
		buf_append(out, data, len);
		return;
	}
	resp_write_array_head(out, p->argc + p->args_left);
	for (size_t i = 0; i < p->argc; i++) {
		const bool is_big = big < p->big_count && p->bigs[big].index == i;

		resp_write_bulk(out, is_big ? p->bigs[big++].memory : data + p->argv[i].offset,
				p->argv[i].len);
	}
	if (p->state != STATE_HEAD)
		buf_printf(out, "$%zu\r\n", p->bulk_len);
	if (is_in_big)
		buf_append(out, p->bigs[big].memory, p->big_got);
	buf_append(out, data + p->pos, len - p->pos);
}

size_t resp_parser_unparsed(const struct resp_parser *p, size_t len)
{
	/* A failed command's bytes may be gone. */
	if (p->state == STATE_DONE || p->state == STATE_FAILED)
		return len;
	BH_ASSERT(p->pos <= len);
	return len - p->pos + (p->state == STATE_BIG_OPEN ? p->big_got : 0);
}
