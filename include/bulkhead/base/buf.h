/*
 * A growable byte buffer in process-private memory: appended at the back, consumed from the front.
 * The bytes are not terminated. Memory grows by doubling and shrinks only in buf_free().
 * Growing beyond BUF_SIZE_MAX panics: whoever fills a buffer with somebody else's data has to check
 * that client's limit long before.
 */
#ifndef BULKHEAD_BASE_BUF_H
#define BULKHEAD_BASE_BUF_H

#include <stdarg.h>
#include <stddef.h>
#include <string.h>

/* Most bytes one buffer may hold: above every configurable limit, below any overflow. */
#define BUF_SIZE_MAX ((size_t)1 << 40)

struct buf {
	char *data; /* NULL until the first growth */
	size_t len; /* bytes in use */
	size_t cap; /* bytes allocated */
};

/* Makes `b` an empty buffer; allocates nothing. */
void buf_init(struct buf *b);

/* Frees the memory; the buffer is empty and usable again. */
void buf_free(struct buf *b);

/* The same for bytes that may hold a secret: overwrites them first. */
void buf_wipe(struct buf *b);

/* The slow half of buf_reserve(). */
void buf_grow(struct buf *b, size_t n) __attribute__((noinline));

/* Makes room for `n` bytes behind the used ones: data[len .. len + n) may then be written. */
static inline void buf_reserve(struct buf *b, size_t n)
{
	if (__builtin_expect(n > b->cap - b->len || (n == 0 && !b->data), 0))
		buf_grow(b, n);
}

/* Appends `n` bytes from `p`, which must not lie inside the buffer; p may be NULL if n is 0. */
static inline void buf_append(struct buf *b, const void *p, size_t n)
{
	if (n == 0)
		return;
	buf_reserve(b, n);
	b->len += n;
	memcpy(b->data + b->len - n, p, n);
}

/* Appends the characters of `s` without its terminator. */
void buf_append_str(struct buf *b, const char *s);

/* Appends formatted text without a terminator. The arguments must not lie inside the buffer. */
void buf_printf(struct buf *b, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
void buf_vprintf(struct buf *b, const char *fmt, va_list ap) __attribute__((format(printf, 2, 0)));

/*
 * Drops the first `n` bytes (n <= len) and moves the rest to the front, so the cost is the bytes
 * that stay: consume once per batch, not once per item.
 */
void buf_consume(struct buf *b, size_t n);

/* Empties the buffer but keeps its memory. */
void buf_clear(struct buf *b);

/* For a buffer whose bytes are no longer needed: frees it if it has grown beyond `keep_bytes`. */
static inline void buf_trim(struct buf *b, size_t keep_bytes)
{
	if (b->cap > keep_bytes)
		buf_free(b);
}

/* Empties the buffer, and keeps its memory only up to `keep_bytes`. */
void buf_reset(struct buf *b, size_t keep_bytes);

/* buf_consume(), then buf_trim() if nothing is left. */
void buf_drain(struct buf *b, size_t n, size_t keep_bytes);

#endif
