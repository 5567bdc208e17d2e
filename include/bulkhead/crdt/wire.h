/* Numbers and byte strings in replication messages and metadata. Words are little endian, varints
 * base 128, and a byte string is its length as a varint, then its bytes.
 *
 * A reader never runs past its end: after the first error it returns zeros and empty strings, and
 * `is_bad` stays set. So a decoder reads all fields and checks once. Any process.
 */
#ifndef BULKHEAD_CRDT_WIRE_H
#define BULKHEAD_CRDT_WIRE_H

#include <stdbool.h>
#include <stdint.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/base/bytes.h"

/* Borrowed bytes. */
struct slice {
	const uint8_t *ptr;
	uint64_t len;
};

static inline struct slice slice_of_buf(const struct buf *b)
{
	return (struct slice){ (const uint8_t *)(b->data != NULL ? b->data : ""), b->len };
}

static inline struct slice slice_of_string(const char *text)
{
	return (struct slice){ (const uint8_t *)text, strlen(text) };
}

static inline bool slice_equals(struct slice a, struct slice b)
{
	return a.len == b.len && (a.len == 0 || memcmp(a.ptr, b.ptr, a.len) == 0);
}

static inline void wire_put_u8(struct buf *out, unsigned v)
{
	uint8_t byte = (uint8_t)v;
	buf_append(out, &byte, 1);
}

static inline void wire_put_u64(struct buf *out, uint64_t v)
{
	buf_append(out, &v, sizeof(v));
}

static inline void wire_put_varint(struct buf *out, uint64_t v)
{
	buf_reserve(out, VARINT_BYTES_MAX);
	out->len += varint_encode((uint8_t *)out->data + out->len, v);
}

static inline void wire_put_bytes(struct buf *out, struct slice s)
{
	wire_put_varint(out, s.len);
	buf_append(out, s.ptr, s.len);
}

/* A section is a byte string below 4 GiB whose length, a 32-bit word, is filled in afterwards. */
static inline size_t wire_begin_section(struct buf *out)
{
	const uint32_t len = 0;
	buf_append(out, &len, sizeof(len));
	return out->len;
}

static inline void wire_end_section(struct buf *out, size_t begin)
{
	uint32_t len = (uint32_t)(out->len - begin);
	memcpy(out->data + begin - sizeof(len), &len, sizeof(len));
}

struct wire {
	const uint8_t *at;
	uint64_t left;
	bool is_bad;
};

static inline struct wire wire_of(struct slice s)
{
	return (struct wire){ .at = s.ptr, .left = s.len };
}

/* Marks the input as malformed unless the condition holds. Returns true while it is well formed. */
static inline bool wire_require(struct wire *in, bool condition)
{
	if (!condition) {
		in->is_bad = true;
		in->left = 0;
	}
	return !in->is_bad;
}

static inline struct slice wire_take(struct wire *in, uint64_t len)
{
	if (!wire_require(in, len <= in->left) || len == 0)
		return (struct slice){ (const uint8_t *)"", 0 };
	const struct slice s = { in->at, len };
	in->at += len;
	in->left -= len;
	return s;
}

static inline uint64_t wire_word(struct wire *in, size_t bytes)
{
	uint64_t v = 0;
	struct slice s = wire_take(in, bytes);
	if (s.len == bytes)
		memcpy(&v, s.ptr, bytes);
	return v;
}

static inline unsigned wire_u8(struct wire *in)
{
	return (unsigned)wire_word(in, 1);
}

static inline uint64_t wire_u64(struct wire *in)
{
	return wire_word(in, sizeof(uint64_t));
}

static inline uint64_t wire_varint(struct wire *in)
{
	uint64_t v = 0;
	for (unsigned i = 0; i < VARINT_BYTES_MAX; i++) {
		uint64_t byte = wire_u8(in);
		v |= (byte & 127) << 7 * i;
		if (byte < 128)
			return v;
	}
	(void)wire_require(in, false);
	return 0;
}

static inline struct slice wire_bytes(struct wire *in)
{
	return wire_take(in, wire_varint(in));
}

static inline struct slice wire_section(struct wire *in)
{
	return wire_take(in, wire_word(in, sizeof(uint32_t)));
}

#endif
