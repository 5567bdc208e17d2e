/* Terms, which tell the history of a primary from that of its predecessor (ADR 248).
 *
 * After a failover the new primary adds its *term* to each partition's vector, before its first
 * write. The term is a span of an epoch that no node can have, so deltas, states, reports and files
 * carry it like any other.
 *
 * A vector has *diverged* from a history if it has a lower term, and writes that the history lacks.
 * Those are the *unsent writes* of a former primary. They are never merged.
 *
 * A term also says in which *form* the partition replicates (ADR 260):
 *
 *   mergeable   Its values have metadata, and its deltas have operations that merge.
 *   plain       It has one writer. Its values are those of a standalone node, its deltas have
 *               effects, and the vectors of its copies are totally ordered.
 *
 * Only the primary changes the form, by marking a higher term.
 *
 * Pure; any process.
 */
#ifndef BULKHEAD_CRDT_TERM_H
#define BULKHEAD_CRDT_TERM_H

#include "bulkhead/store/vector.h"

/* The stamp of a term names this node. A member may have the same id: see span_node(). */
enum { TERM_NODE_ID = 4077 };
#define TERM_MAX (1ull << 46)
/* The terms from this one on have a form. Release 0.4.0 knows only lower ones, all mergeable. */
#define TERM_WITH_FORM (1ull << 44)
enum { TERM_STEP_BITS = 8 }; /* for the further terms of one record */

/* Returns the first term for a leadership record. Terms are ordered like the records. */
static inline uint64_t term_of_record(uint64_t epoch, unsigned node_id, bool has_form)
{
	const uint64_t rank = epoch * (NODE_ID_MAX + 1) + node_id;
	return has_form ? TERM_WITH_FORM + (rank << TERM_STEP_BITS) : rank * 2;
}

/* Returns the record's epoch, which is the number that operators see. */
static inline uint64_t term_epoch(uint64_t term)
{
	return (term >= TERM_WITH_FORM ? (term - TERM_WITH_FORM) >> TERM_STEP_BITS : term / 2) /
	       (NODE_ID_MAX + 1);
}

static inline bool term_is_plain(uint64_t term)
{
	return term >= TERM_WITH_FORM && term % 2 == 1;
}

/* Returns the lowest term of that form from `least` on, which has a form. */
static inline uint64_t term_in_form(uint64_t least, bool is_plain)
{
	return least + (term_is_plain(least) != is_plain);
}

/* `term` is 1 … TERM_MAX. */
struct span term_span(uint64_t term);
/* Return 0 if there is no term. */
uint64_t span_term(const struct span *s);
uint64_t vector_term(const struct vector *v);
/* Returns the node that has made the span's writes, or 0 for a term. */
unsigned span_node(const struct span *s);
/* Returns true for a mergeable vector that shares no write with the history. It is of another
 * dataset, and has not diverged. */
bool vector_is_foreign(const struct vector *v, const struct vector *history);
bool vector_has_diverged(const struct vector *v, const struct vector *history);
/* Returns true if each has writes that the other lacks, and they cannot be merged. */
bool vectors_have_forked(const struct vector *a, const struct vector *b);

static inline bool vector_is_plain(const struct vector *v)
{
	return term_is_plain(vector_term(v));
}

#endif
