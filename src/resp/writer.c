/*
 * The reply writer, in workers and proxies. Every function makes room once and then writes without
 * checks: heads of one and two digits, by far the most common, without any loop.
 */
#include "bulkhead/resp/writer.h"

#include <stdarg.h>
#include <string.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/base/num.h"
#include "bulkhead/base/panic.h"

#define HEAD_BYTES_MAX 24 /* type, sign, 20 digits, CR LF */

static const char digit_pairs[] = "00010203040506070809101112131415161718192021222324"
				  "25262728293031323334353637383940414243444546474849"
				  "50515253545556575859606162636465666768697071727374"
				  "75767778798081828384858687888990919293949596979899";

static inline char *room(struct buf *b, size_t n)
{
	buf_reserve(b, n);
	return b->data + b->len;
}

static inline void wrote_up_to(struct buf *b, const char *end)
{
	b->len = (size_t)(end - b->data);
}

static inline char *put_crlf(char *dst)
{
	dst[0] = '\r';
	dst[1] = '\n';
	return dst + 2;
}

static inline char *put_bytes(char *dst, const void *p, size_t n)
{
	if (n > 0)
		memcpy(dst, p, n);
	return dst + n;
}

static size_t count_digits(uint64_t v)
{
	size_t n = 1;

	for (; v >= 10000; v /= 10000)
		n += 4;
	return n + (v >= 10) + (v >= 100) + (v >= 1000);
}

static char *put_u64(char *dst, uint64_t v)
{
	char *const end = dst + count_digits(v);
	char *at = end;

	for (; v >= 100; v /= 100)
		memcpy(at -= 2, digit_pairs + v % 100 * 2, 2);
	if (v >= 10)
		memcpy(at - 2, digit_pairs + v * 2, 2);
	else
		at[-1] = (char)('0' + v);
	return end;
}

static inline char *put_head(char *dst, char type, uint64_t n)
{
	*dst++ = type;
	if (n < 10) {
		*dst++ = (char)('0' + n);
	} else if (n < 100) {
		memcpy(dst, digit_pairs + n * 2, 2);
		dst += 2;
	} else {
		dst = put_u64(dst, n);
	}
	return put_crlf(dst);
}

/* A head that is written alone. */
static void write_head(struct buf *b, char type, uint64_t n)
{
	wrote_up_to(b, put_head(room(b, HEAD_BYTES_MAX), type, n));
}

/* A literal of few bytes, of a size known at compile time. */
#define WRITE_LITERAL(b, text) \
	wrote_up_to((b), put_bytes(room((b), sizeof(text) - 1), (text), sizeof(text) - 1))

/* "<type>text\r\n" as it is: the text is known to be without CR and LF. */
static void write_line(struct buf *b, char type, const char *text, size_t n)
{
	char *dst = room(b, n + 3);

	*dst = type;
	wrote_up_to(b, put_crlf(put_bytes(dst + 1, text, n)));
}

/* Nothing between b->data + from and the end may look like the end of a line to a client. */
static void blank_line_ends(struct buf *b, size_t from)
{
	for (char *s = b->data + from; s < b->data + b->len; s++) {
		if (*s == '\r' || *s == '\n')
			*s = ' ';
	}
}

void resp_write_ok(struct buf *b)
{
	WRITE_LITERAL(b, "+OK\r\n");
}

void resp_write_simple(struct buf *b, const char *text)
{
	buf_append(b, "+", 1);
	const size_t from = b->len;
	buf_append_str(b, text);
	blank_line_ends(b, from);
	WRITE_LITERAL(b, "\r\n");
}

/* An error whose text is all that the buffer has from `from` on. */
static void end_error(struct buf *b, size_t from)
{
	while (b->len > from && (b->data[b->len - 1] == '\r' || b->data[b->len - 1] == '\n'))
		b->len--;
	blank_line_ends(b, from);
	WRITE_LITERAL(b, "\r\n");
}

void resp_write_error_n(struct buf *b, const char *text, size_t n)
{
	WRITE_LITERAL(b, "-");
	buf_append(b, text, n);
	end_error(b, b->len - n);
}

void resp_write_error(struct buf *b, const char *text)
{
	resp_write_error_n(b, text, strlen(text));
}

void resp_write_errorf(struct buf *b, const char *fmt, ...)
{
	va_list ap;

	buf_append(b, "-", 1);
	const size_t from = b->len;

	va_start(ap, fmt);
	buf_vprintf(b, fmt, ap);
	va_end(ap);
	end_error(b, from);
}

void resp_write_int(struct buf *b, int64_t v)
{
	char *dst = room(b, HEAD_BYTES_MAX);

	if (v < 0) {
		dst[0] = ':';
		dst[1] = '-';
		dst = put_crlf(put_u64(dst + 2, 0 - (uint64_t)v));
	} else {
		dst = put_head(dst, ':', (uint64_t)v);
	}
	wrote_up_to(b, dst);
}

void resp_write_bulk(struct buf *b, const void *p, size_t n)
{
	char *dst = put_head(room(b, HEAD_BYTES_MAX + n + 2), '$', n);

	wrote_up_to(b, put_crlf(put_bytes(dst, p, n)));
}

void resp_write_bulk_str(struct buf *b, const char *text)
{
	resp_write_bulk(b, text, strlen(text));
}

void resp_write_bulk_int(struct buf *b, int64_t v)
{
	const uint64_t magnitude = v < 0 ? 0 - (uint64_t)v : (uint64_t)v;
	char *dst = room(b, 2 * HEAD_BYTES_MAX);

	dst = put_head(dst, '$', count_digits(magnitude) + (v < 0));
	if (v < 0)
		*dst++ = '-';
	wrote_up_to(b, put_crlf(put_u64(dst, magnitude)));
}

void resp_write_bulk_head(struct buf *b, size_t n)
{
	write_head(b, '$', n);
}

void resp_write_nil(struct buf *b, int resp)
{
	if (resp >= 3)
		WRITE_LITERAL(b, "_\r\n");
	else
		WRITE_LITERAL(b, "$-1\r\n");
}

void resp_write_nil_array(struct buf *b, int resp)
{
	if (resp >= 3)
		WRITE_LITERAL(b, "_\r\n");
	else
		WRITE_LITERAL(b, "*-1\r\n");
}

void resp_write_bool(struct buf *b, int resp, bool v)
{
	if (resp < 3)
		write_head(b, ':', v);
	else if (v)
		WRITE_LITERAL(b, "#t\r\n");
	else
		WRITE_LITERAL(b, "#f\r\n");
}

/* What RESP2 has only as a bulk string and RESP3 as a line of its own. */
static void write_line_or_bulk(struct buf *b, int resp, char type, const char *text, size_t n)
{
	if (resp >= 3)
		write_line(b, type, text, n);
	else
		resp_write_bulk(b, text, n);
}

void resp_write_double(struct buf *b, int resp, double v)
{
	char text[NUM_DOUBLE_MAX];
	const size_t n = num_format_double(text, v);

	write_line_or_bulk(b, resp, ',', text, n);
}

void resp_write_long_double(struct buf *b, int resp, long double v)
{
	char text[NUM_LD_MAX];
	const size_t n = num_format_ld_human(text, v);

	write_line_or_bulk(b, resp, ',', text, n);
}

void resp_write_big_number(struct buf *b, int resp, const char *digits, size_t n)
{
	write_line_or_bulk(b, resp, '(', digits, n);
}

void resp_write_verbatim(struct buf *b, int resp, const char *format, const void *p, size_t n)
{
	char *dst;

	if (resp < 3) {
		resp_write_bulk(b, p, n);
		return;
	}
	dst = put_head(room(b, HEAD_BYTES_MAX + 4 + n + 2), '=', n + 4);
	dst = put_bytes(dst, format, 3);
	*dst++ = ':';
	wrote_up_to(b, put_crlf(put_bytes(dst, p, n)));
}

/* The type and count that aggregate `type` of `n` has in this protocol version. */
static char *put_aggregate(char *dst, int resp, char type, size_t n)
{
	BH_ASSERT(n <= RESP_COUNT_MAX);
	if (resp >= 3)
		return put_head(dst, type, n);
	return put_head(dst, '*', type == '%' ? 2 * n : n);
}

static void write_aggregate(struct buf *b, int resp, char type, size_t n)
{
	wrote_up_to(b, put_aggregate(room(b, HEAD_BYTES_MAX), resp, type, n));
}

void resp_write_array_head(struct buf *b, size_t n)
{
	write_aggregate(b, 2, '*', n);
}

void resp_write_map_head(struct buf *b, int resp, size_t n)
{
	write_aggregate(b, resp, '%', n);
}

void resp_write_set_head(struct buf *b, int resp, size_t n)
{
	write_aggregate(b, resp, '~', n);
}

void resp_write_push_head(struct buf *b, int resp, size_t n)
{
	write_aggregate(b, resp, '>', n);
}

bool resp_write_attribute_head(struct buf *b, int resp, size_t n)
{
	if (resp < 3)
		return false;
	write_aggregate(b, resp, '|', n);
	return true;
}

void resp_insert_head(struct buf *b, size_t at, int resp, char type, size_t n)
{
	char head[HEAD_BYTES_MAX];
	size_t size;

	BH_ASSERT(at <= b->len);
	BH_ASSERT(type == '*' || type == '%' || type == '~' || type == '>');
	size = (size_t)(put_aggregate(head, resp, type, n) - head);
	room(b, size);
	memmove(b->data + at + size, b->data + at, b->len - at);
	memcpy(b->data + at, head, size);
	b->len += size;
}
