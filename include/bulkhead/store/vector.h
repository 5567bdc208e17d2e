/* Version vectors: the set of writes that a partition has seen.
 *
 * A write is named by its stamp (tx_stamp()), called its dot; the low 12 bits are the node id. A
 * node that recovers from files may have lost writes that its peers hold, so it starts a new epoch
 * above every stamp it can have issued. A vector therefore has one span of stamps per epoch. Once
 * the node knows that nothing is missing between its epochs, it merges them into one span.
 *
 * Pure functions; any process.
 */
#ifndef BULKHEAD_STORE_VECTOR_H
#define BULKHEAD_STORE_VECTOR_H

#include <stdbool.h>
#include <stdint.h>

enum { VECTOR_SPANS_MAX = 255, NODE_ID_MAX = 4095 };

/* All stamps of one node from `first_ms` up to `last`. Times are Unix milliseconds. */
struct span {
	uint64_t first_ms;
	uint64_t epoch_start_ms; /* of the epoch that issued `last`; first_ms unless merged */
	uint64_t last;
};

/* Sorted by node, then by time; spans of one node are disjoint. */
struct vector {
	uint64_t count;
	struct span span[VECTOR_SPANS_MAX];
};

static inline uint64_t vector_bytes(uint64_t spans)
{
	return sizeof(uint64_t) + spans * sizeof(struct span);
}

static inline unsigned stamp_node(uint64_t stamp)
{
	return (unsigned)(stamp & NODE_ID_MAX);
}

bool span_is_valid(const struct span *s);
bool span_covers(const struct span *s, uint64_t dot);

bool vector_is_valid(const struct vector *v);
bool vector_covers(const struct vector *v, uint64_t dot);
bool vector_covers_span(const struct vector *v, const struct span *s);
/* Returns true if `v` has seen everything that `other` has. */
bool vector_includes(const struct vector *v, const struct vector *other);
/* Returns true if two epochs of the span's node overlap: two nodes share an id, or a node lost its
 * files and its clock went back. Their dots may collide, so they must not be merged. */
bool vector_conflicts(const struct vector *v, const struct span *s);

/* Copies the spans in use only. */
void vector_copy(struct vector *to, const struct vector *from);
/* Adds a valid span. Returns false, with `v` unchanged, if the vector is full. */
bool vector_add(struct vector *v, const struct span *s);
/* Adds all spans of `other`. Returns false if some did not fit. */
bool vector_join(struct vector *v, const struct vector *other);

#endif
