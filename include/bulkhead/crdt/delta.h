/* A delta: what one transaction did to one partition, in a form that merges into any state that
 * includes its context. It is self-contained, so any node can relay it, and applying it twice does
 * nothing.
 *
 *   partition   u8
 *   span        the origin's own span after the transaction; `last` names the delta
 *   context     the origin's vector before the transaction
 *   operations  the rest; private to src/crdt
 *
 * If the context is plain (crdt/term.h), the operations are effects. They do not merge, and fit
 * only the state that the context names.
 *
 *   span:    last u64 | ms(last) - epoch_start_ms varint | epoch_start_ms - first_ms varint
 *   vector:  count u8 | spans
 *
 * A partition with vector v already has the delta if vector_covers(v, span.last), and can apply it
 * if vector_includes(v, context); afterwards its vector is vector_add(v, span).
 *
 * The deltas of a large transaction travel in *pieces* (ADR 145). A piece has its delta's head,
 * so it is routed and ordered like one. In place of the operations it has
 *
 *   0 u8 | length of the whole delta varint | offset varint | the delta's bytes from there
 *
 * A piece changes no vector. The *stub*, whose offset is the length, follows the pieces and stands
 * for the delta.
 *
 * Pure; any process. Decoders trust nothing.
 */
#ifndef BULKHEAD_CRDT_DELTA_H
#define BULKHEAD_CRDT_DELTA_H

#include "bulkhead/crdt/wire.h"
#include "bulkhead/store/vector.h"

/* Longest delta, which must fit the backlog's address space. */
#define DELTA_BYTES_MAX (896ull << 20)
/* A batch takes no further delta of a transaction once it is this long. */
#define WHOLE_DELTA_BYTES_MAX (64ull << 20)
/* Longest published message that is sent to peers. */
#define PORTABLE_ITEM_BYTES_MAX (16ull << 20)
/* A write whose stamp is further ahead of the local clock waits. */
enum { CLOCK_SKEW_MAX_MS = 500 };
/* A stamp that is further ahead than this was made before a clock was set back. A smaller lead is
 * normal after a recovery. */
enum { CLOCK_SET_BACK_MS = 4 * CLOCK_SKEW_MAX_MS };

/* A start trusts a clock that is at most this far past the shard's last stamp. */
enum { CLOCK_UNCHECKED_MS = 60 * 1000 };
/* The stable watermark trails by this, for a member that restarts with its clock set back by the
 * tolerated skew. */
enum { STABLE_MARGIN_MS = 4 * CLOCK_SKEW_MAX_MS };

enum { DELTA_HEAD_BYTES_MAX = 15 << 10 };

enum delta_form { DELTA_WHOLE, DELTA_PIECE, DELTA_STUB };

struct delta {
	unsigned partition;
	struct span span;
	enum delta_form form;
	struct slice head;
	struct slice ops;        /* of a piece: its part of the delta */
	uint64_t length, offset; /* of a piece or stub */
	struct vector context;
};

void delta_put_head(struct buf *out, unsigned partition, const struct span *span,
		    const struct vector *context);
/* Returns false if the head is malformed. The operations are not checked. */
bool delta_decode(struct slice bytes, struct delta *ret);
/* Appends a piece or stub as a byte string. */
void delta_put_piece(struct buf *out, struct slice head, uint64_t length, uint64_t offset,
		     struct slice part);
/* Returns true if an operation of a whole delta refers to a value instead of containing it. */
bool delta_has_reference(const struct delta *d);

void wire_put_span(struct buf *out, const struct span *s);
struct span wire_span(struct wire *in);
void wire_put_vector(struct buf *out, const struct vector *v);
/* Returns false if the input is malformed; *ret is empty then. */
bool wire_vector(struct wire *in, struct vector *ret);

#endif
