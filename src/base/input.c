#include "bulkhead/base/input.h"

#include <string.h>

/* Bytes asked for at a time. */
#define FILL_BYTES ((size_t)256 << 10)

void input_init(struct input *in, input_fill_fn fill, void *arg)
{
	*in = (struct input){ .fill = fill, .arg = arg };
	buf_init(&in->bytes);
}

void input_fini(struct input *in)
{
	buf_free(&in->bytes);
}

void input_shrink(struct input *in)
{
	struct buf rest = { 0 };

	buf_append(&rest, in->bytes.data + in->held, in->bytes.len - in->held);
	buf_free(&in->bytes);
	in->bytes = rest;
	in->passed += in->held;
	in->at -= in->held;
	in->held = 0;
}

/* One more piece from the source; false at its end. */
static bool fill(struct input *in)
{
	size_t got;

	if (in->held > 0) {
		buf_consume(&in->bytes, in->held);
		in->passed += in->held;
		in->at -= in->held;
		in->held = 0;
	}
	buf_reserve(&in->bytes, FILL_BYTES);
	got = in->fill(in->arg, in->bytes.data + in->bytes.len, in->bytes.cap - in->bytes.len);
	in->bytes.len += got;
	in->has_ended = got == 0;
	return got > 0;
}

const uint8_t *input_take(struct input *in, size_t n)
{
	const char *p;

	while (in->bytes.len - in->at < n) {
		if (!fill(in))
			return NULL;
	}
	p = in->bytes.data + in->at;
	in->at += n;
	return (const uint8_t *)p;
}

bool input_peek(struct input *in, uint8_t *ret)
{
	const uint8_t *p = input_take(in, 1);

	if (!p)
		return false;
	*ret = *p;
	in->at--;
	return true;
}

const char *input_line(struct input *in, size_t max, size_t *len)
{
	size_t looked = 0;

	for (;;) {
		size_t there = in->bytes.len - in->at;
		const char *p = in->bytes.data + in->at;
		const char *end = there > looked ? memchr(p + looked, '\n', there - looked) : NULL;

		if (end && (size_t)(end - p) <= max) {
			*len = (size_t)(end - p);
			in->at += *len + 1;
			*len -= *len > 0 && end[-1] == '\r';
			return p;
		}
		looked = there;
		if (end || there > max || !fill(in))
			return NULL;
	}
}
