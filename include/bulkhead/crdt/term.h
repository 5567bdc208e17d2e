/* Terms, which tell the history of a primary from that of its predecessor (ADR 248).
 *
 * After a failover the new primary adds its *term* to each partition's vector, before its first
 * write. The term is a span of an epoch that no node can have, so deltas, states, reports and files
 * carry it like any other.
 *
 * A vector has *diverged* from a history if it has a lower term, and writes that the history lacks.
 * Those are the *unsent writes* of a former primary. They are never merged.
 *
 * Pure; any process.
 */
#ifndef BULKHEAD_CRDT_TERM_H
#define BULKHEAD_CRDT_TERM_H

#include "bulkhead/store/vector.h"

/* The stamp of a term names this node. A member may have the same id: see span_node(). */
enum { TERM_NODE_ID = 4077 };
/* Set in a term that was marked only after its primary had written. */
enum { TERM_IS_RETROACTIVE = 1 };
#define TERM_MAX (1ull << 45)

/* Returns the term for a leadership record. Terms are ordered like the records. */
static inline uint64_t term_of_record(uint64_t epoch, unsigned node_id)
{
	return (epoch * (NODE_ID_MAX + 1) + node_id) * 2;
}

/* Returns the record's epoch, which is the number that operators see. */
static inline uint64_t term_epoch(uint64_t term)
{
	return term / 2 / (NODE_ID_MAX + 1);
}

/* `term` is 1 … TERM_MAX. */
struct span term_span(uint64_t term);
/* Return 0 if there is no term. */
uint64_t span_term(const struct span *s);
uint64_t vector_term(const struct vector *v);
/* Returns the node that has made the span's writes, or 0 for a term. */
unsigned span_node(const struct span *s);
/* A vector that shares no write with the history is of another dataset, and has not diverged. */
bool vector_has_diverged(const struct vector *v, const struct vector *history);

#endif
