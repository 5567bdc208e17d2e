/*
 * Process-private memory that one function fills again and again, as long as the command at hand
 * needs it. What an unusually long one needed is given back by scratch_trim(), from a timer. For
 * one thread of a process.
 */
#ifndef BULKHEAD_BASE_SCRATCH_H
#define BULKHEAD_BASE_SCRATCH_H

#include <stddef.h>

#include "bulkhead/base/buf.h"

/* Kept for ever; enough for a command with some thousand arguments. */
#define SCRATCH_KEEP_BYTES ((size_t)64 << 10)

/* Static, and all 0 at the begin. */
struct scratch {
	void *at;
	size_t bytes;
	struct scratch *next; /* of those that are to be trimmed */
};

void scratch_grow(struct scratch *s, size_t bytes);

/* Returns memory of at least `bytes`, aligned for any type; what the last one held is lost. Valid
 * until the next call for `s`, but not beyond the turn of the event loop. */
static inline void *scratch_take(struct scratch *s, size_t bytes)
{
	if (__builtin_expect(bytes > s->bytes, 0))
		scratch_grow(s, bytes);
	return s->at;
}

/* The same for a buffer that grows while it is filled. Static, and initially all 0. */
struct scratch_buf {
	struct buf buf;
	struct scratch_buf *next; /* of those that have memory */
};

void scratch_buf_init(struct scratch_buf *s);

/* Returns the buffer, emptied; its `data` is not NULL. Valid as above. Do not free it. */
static inline struct buf *scratch_buffer(struct scratch_buf *s)
{
	if (__builtin_expect(s->buf.data == NULL, 0))
		scratch_buf_init(s);
	s->buf.len = 0;
	return &s->buf;
}

/* Frees what is larger than SCRATCH_KEEP_BYTES. Nobody uses any of it now. */
void scratch_trim(void);

/* Reduces the capacity of a buffer that uses at most a quarter of it, but not below `keep_bytes`.
 * The contents stay, and may move. */
void scratch_shrink(struct buf *b, size_t keep_bytes);

#endif
