#include "bulkhead/base/buf.h"

#include <stdio.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"

/* First allocation: one short reply or log frame fits. */
#define BUF_CAP_MIN 64

void buf_init(struct buf *b)
{
	*b = (struct buf){ 0 };
}

void buf_free(struct buf *b)
{
	mem_free(b->data);
	buf_init(b);
}

void buf_grow(struct buf *b, size_t n)
{
	size_t cap = b->cap ? b->cap : BUF_CAP_MIN;

	if (n > BUF_SIZE_MAX - b->len)
		panic("buffer of %zu bytes cannot take %zu more", b->len, n);
	while (cap < b->len + n)
		cap *= 2;
	b->data = mem_realloc(b->data, cap);
	b->cap = cap;
}

void buf_wipe(struct buf *b)
{
	if (b->len > 0)
		explicit_bzero(b->data, b->len);
	buf_free(b);
}

void buf_append_str(struct buf *b, const char *s)
{
	buf_append(b, s, strlen(s));
}

void buf_vprintf(struct buf *b, const char *fmt, va_list ap)
{
	va_list again;
	size_t room;
	int n;

	va_copy(again, ap);
	room = b->cap - b->len;
	n = vsnprintf(room ? b->data + b->len : NULL, room, fmt, ap);
	if (n < 0)
		panic("buf_printf: format \"%s\" cannot be printed", fmt);
	if ((size_t)n >= room) {
		/* vsnprintf writes a terminator, which needs room but does not count. */
		buf_reserve(b, (size_t)n + 1);
		vsnprintf(b->data + b->len, (size_t)n + 1, fmt, again);
	}
	va_end(again);
	b->len += (size_t)n;
}

void buf_printf(struct buf *b, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	buf_vprintf(b, fmt, ap);
	va_end(ap);
}

void buf_consume(struct buf *b, size_t n)
{
	BH_ASSERT(n <= b->len);
	b->len -= n;
	if (n && b->len)
		memmove(b->data, b->data + n, b->len);
}

void buf_clear(struct buf *b)
{
	b->len = 0;
}

void buf_reset(struct buf *b, size_t keep_bytes)
{
	buf_clear(b);
	buf_trim(b, keep_bytes);
}

void buf_drain(struct buf *b, size_t n, size_t keep_bytes)
{
	buf_consume(b, n);
	if (b->len == 0)
		buf_trim(b, keep_bytes);
}
