/* Spans, vectors and the heads of deltas as bytes.
 *
 * Invariant: a span or vector that was decoded without error is valid.
 */
#include "bulkhead/crdt/delta.h"

#include "bulkhead/store/tx.h"
#include "object/object-local.h"

_Static_assert(BH_PARTITIONS == 256 && VECTOR_SPANS_MAX == 255, "any byte is a valid number");

/* Every delta carries a whole vector, which each peer decodes twice. So the encoders reserve room
 * once, and the decoders work on a copy of the reader, which the compiler keeps in registers. */

enum { SPAN_BYTES_MAX = sizeof(uint64_t) + 2 * VARINT_BYTES_MAX };
_Static_assert(2 + (1 + VECTOR_SPANS_MAX) * SPAN_BYTES_MAX <= DELTA_HEAD_BYTES_MAX, "a head");

enum { PIECE_MARK = 0 }; /* no operation has this length */

static uint8_t *reserve(struct buf *out, uint64_t spans)
{
	buf_reserve(out, 2 + spans * SPAN_BYTES_MAX);
	return (uint8_t *)out->data + out->len;
}

static void end_at(struct buf *out, const uint8_t *at)
{
	out->len = (size_t)(at - (const uint8_t *)out->data);
}

static inline uint8_t *encode_span(uint8_t *at, struct span s)
{
	memcpy(at, &s.last, sizeof(s.last));
	at += sizeof(s.last);
	at += varint_encode(at, tx_stamp_ms(s.last) - s.epoch_start_ms);
	return at + varint_encode(at, s.epoch_start_ms - s.first_ms);
}

static inline uint8_t *encode_vector(uint8_t *at, const struct vector *v)
{
	*at++ = (uint8_t)v->count;
	for (const struct span *s = v->span, *end = s + v->count; s < end; s++)
		at = encode_span(at, *s);
	return at;
}

/* The result may be invalid. */
static inline struct span decode_span(struct wire *in)
{
	struct span s;
	s.last = wire_u64(in);
	s.epoch_start_ms = tx_stamp_ms(s.last) - wire_varint(in);
	s.first_ms = s.epoch_start_ms - wire_varint(in);
	return s;
}

void wire_put_span(struct buf *out, const struct span *s)
{
	end_at(out, encode_span(reserve(out, 1), *s));
}

__attribute__((flatten)) struct span wire_span(struct wire *in)
{
	struct wire rest = *in;
	const struct span s = decode_span(&rest);
	*in = rest;
	(void)wire_require(in, span_is_valid(&s));
	return s;
}

void wire_put_vector(struct buf *out, const struct vector *v)
{
	end_at(out, encode_vector(reserve(out, v->count), v));
}

__attribute__((flatten)) bool wire_vector(struct wire *in, struct vector *ret)
{
	struct wire rest = *in;
	const unsigned count = wire_u8(&rest);
	for (unsigned i = 0; i < count; i++)
		ret->span[i] = decode_span(&rest);
	ret->count = count;
	*in = rest;
	if (!wire_require(in, vector_is_valid(ret)))
		ret->count = 0;
	return !in->is_bad;
}

void delta_put_head(struct buf *out, unsigned partition, const struct span *span,
		    const struct vector *context)
{
	uint8_t *at = reserve(out, 1 + context->count);
	*at++ = (uint8_t)partition;
	end_at(out, encode_vector(encode_span(at, *span), context));
}

bool delta_decode(struct slice bytes, struct delta *ret)
{
	struct wire in = wire_of(bytes);
	ret->partition = wire_u8(&in);
	ret->span = wire_span(&in);
	(void)wire_vector(&in, &ret->context);
	ret->head = (struct slice){ bytes.ptr, bytes.len - in.left };
	ret->form = DELTA_WHOLE;
	if (in.left > 0 && *in.at == PIECE_MARK) {
		(void)wire_u8(&in);
		ret->length = wire_varint(&in);
		ret->offset = wire_varint(&in);
		ret->form = ret->offset == ret->length ? DELTA_STUB : DELTA_PIECE;
		(void)wire_require(&in, ret->length <= DELTA_BYTES_MAX &&
						ret->offset <= ret->length &&
						in.left <= ret->length - ret->offset);
	}
	ret->ops = wire_take(&in, in.left);
	return !in.is_bad && bytes.len <= DELTA_BYTES_MAX;
}

void delta_put_piece(struct buf *out, struct slice head, uint64_t length, uint64_t offset,
		     struct slice part)
{
	uint8_t fields[1 + 2 * VARINT_BYTES_MAX] = { PIECE_MARK };
	size_t len = 1 + varint_encode(fields + 1, length);
	len += varint_encode(fields + len, offset);
	wire_put_varint(out, head.len + len + part.len);
	buf_append(out, head.ptr, head.len);
	buf_append(out, fields, len);
	buf_append(out, part.ptr, part.len);
}

bool delta_has_reference(const struct delta *d)
{
	for (struct wire in = wire_of(d->ops); in.left > 0;) {
		struct wire op = wire_of(wire_bytes(&in));
		if ((wire_u8(&op) & (BH_MEMBER_DBS - 1)) == OP_REFERENCE)
			return true;
	}
	return false;
}
