/* Spans, vectors and the heads of deltas as bytes.
 *
 * Invariant: a span or vector that was decoded without error is valid.
 */
#include "bulkhead/crdt/delta.h"

#include "bulkhead/store/tx.h"

_Static_assert(BH_PARTITIONS == 256 && VECTOR_SPANS_MAX == 255, "any byte is a valid number");

void wire_put_span(struct buf *out, const struct span *s)
{
	wire_put_u64(out, s->last);
	wire_put_varint(out, tx_stamp_ms(s->last) - s->epoch_start_ms);
	wire_put_varint(out, s->epoch_start_ms - s->first_ms);
}

struct span wire_span(struct wire *in)
{
	struct span s;
	s.last = wire_u64(in);
	s.epoch_start_ms = tx_stamp_ms(s.last) - wire_varint(in);
	s.first_ms = s.epoch_start_ms - wire_varint(in);
	(void)wire_require(in, span_is_valid(&s));
	return s;
}

void wire_put_vector(struct buf *out, const struct vector *v)
{
	wire_put_u8(out, (unsigned)v->count);
	for (uint64_t i = 0; i < v->count; i++)
		wire_put_span(out, &v->span[i]);
}

bool wire_vector(struct wire *in, struct vector *ret)
{
	ret->count = wire_u8(in);
	for (uint64_t i = 0; i < ret->count; i++)
		ret->span[i] = wire_span(in);
	if (!wire_require(in, vector_is_valid(ret)))
		ret->count = 0;
	return !in->is_bad;
}

void delta_put_head(struct buf *out, unsigned partition, const struct span *span,
		    const struct vector *context)
{
	wire_put_u8(out, partition);
	wire_put_span(out, span);
	wire_put_vector(out, context);
}

bool delta_decode(struct slice bytes, struct delta *ret)
{
	struct wire in = wire_of(bytes);
	ret->partition = wire_u8(&in);
	ret->span = wire_span(&in);
	(void)wire_vector(&in, &ret->context);
	ret->ops = wire_take(&in, in.left);
	return !in.is_bad && bytes.len <= DELTA_BYTES_MAX;
}
