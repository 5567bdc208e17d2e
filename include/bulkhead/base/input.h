/*
 * Bytes that arrive in order from somewhere, for a parser that reads on as if all were there: a
 * window over them in private memory, which grows with what has really arrived and never with what
 * a length in the input claims.
 *
 * Bytes stay in the window from the last input_release() on, so that a parser can first find where
 * something ends and then use it as a whole. Whoever gives the bytes may block; nothing else does.
 */
#ifndef BULKHEAD_BASE_INPUT_H
#define BULKHEAD_BASE_INPUT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "bulkhead/base/buf.h"

/* Puts 1 to `n` bytes at `dst` and returns how many; 0: there are no more. */
typedef size_t (*input_fill_fn)(void *arg, void *dst, size_t n);

struct input {
	struct buf bytes;
	size_t held;     /* index of the first byte that is still wanted */
	size_t at;       /* index of the next byte to read */
	uint64_t passed; /* bytes before the window */
	input_fill_fn fill;
	void *arg;
	bool has_ended; /* more was wanted than there is */
};

void input_init(struct input *in, input_fill_fn fill, void *arg);
void input_fini(struct input *in);

/* The next `n` bytes, which are then read; NULL if the input ends before, and nothing is read.
 * Valid until the next call that reads. */
const uint8_t *input_take(struct input *in, size_t n);

/* Looks whether there is another byte, without reading it; *ret is left alone if there is none. */
bool input_peek(struct input *in, uint8_t *ret);

/* Reads a line of at most `max` bytes and its LF. Returns it, with *len counting neither the LF nor
 * a CR before it; NULL if the input ends or the line is longer. */
const char *input_line(struct input *in, size_t max, size_t *len);

/* The bytes read since the last release; *n is how many. */
static inline const uint8_t *input_held(const struct input *in, size_t *n)
{
	*n = in->at - in->held;
	return (const uint8_t *)in->bytes.data + in->held;
}

/* The last `n` bytes that were read. None may have been released before the last call that read. */
static inline const char *input_last(const struct input *in, size_t n)
{
	return in->bytes.data + in->at - n;
}

/* What was read is not wanted any more. */
static inline void input_release(struct input *in)
{
	in->held = in->at;
}

/* Frees the memory that released bytes have taken. */
void input_shrink(struct input *in);

/* Reads again from the last release on. */
static inline void input_rewind(struct input *in)
{
	in->at = in->held;
}

/* How many bytes input_take() can give without waiting for more. */
static inline size_t input_buffered(const struct input *in)
{
	return in->bytes.len - in->at;
}

/* Where the next byte is, counted from the input's first. */
static inline uint64_t input_offset(const struct input *in)
{
	return in->passed + in->at;
}

#endif
