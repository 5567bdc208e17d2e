/* A delta: what one transaction did to one partition, in a form that merges into any state that
 * includes its context. It is self-contained, so any node can relay it, and applying it twice does
 * nothing.
 *
 *   partition   u8
 *   span        the origin's own span after the transaction; `last` names the delta
 *   context     the origin's vector before the transaction
 *   operations  the rest; private to src/crdt
 *
 *   span:    last u64 | ms(last) - epoch_start_ms varint | epoch_start_ms - first_ms varint
 *   vector:  count u8 | spans
 *
 * A partition with vector v already has the delta if vector_covers(v, span.last), and can apply it
 * if vector_includes(v, context); afterwards its vector is vector_add(v, span).
 *
 * Pure; any process. Decoders trust nothing.
 */
#ifndef BULKHEAD_CRDT_DELTA_H
#define BULKHEAD_CRDT_DELTA_H

#include "bulkhead/crdt/wire.h"
#include "bulkhead/store/vector.h"

/* Longest delta. A longer write reaches peers by state sync. */
#define DELTA_BYTES_MAX (64ull << 20)
/* Longest delta or published message that peers of every release accept. */
#define PORTABLE_ITEM_BYTES_MAX (16ull << 20)
/* A write whose stamp is further ahead of the local clock waits. */
enum { CLOCK_SKEW_MAX_MS = 500 };
/* A stamp that is further ahead than this was made before a clock was set back. A smaller lead is
 * normal after a recovery. */
enum { CLOCK_SET_BACK_MS = 4 * CLOCK_SKEW_MAX_MS };
/* The stable watermark trails by this, for a member that restarts with its clock set back by the
 * tolerated skew. */
enum { STABLE_MARGIN_MS = 4 * CLOCK_SKEW_MAX_MS };

struct delta {
	unsigned partition;
	struct span span;
	struct slice ops;
	struct vector context;
};

void delta_put_head(struct buf *out, unsigned partition, const struct span *span,
		    const struct vector *context);
/* Returns false if the head is malformed. The operations are not checked. */
bool delta_decode(struct slice bytes, struct delta *ret);

void wire_put_span(struct buf *out, const struct span *s);
struct span wire_span(struct wire *in);
void wire_put_vector(struct buf *out, const struct vector *v);
/* Returns false if the input is malformed; *ret is empty then. */
bool wire_vector(struct wire *in, struct vector *ret);

#endif
