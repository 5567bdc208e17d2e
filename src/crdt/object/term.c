#include "bulkhead/crdt/term.h"

#include "bulkhead/store/tx.h"

/* No node's epoch starts that early, and a relocation's starts before it. A term is the time of
 * its span's last stamp, counted from there. The highest one is still in the past. */
#define TERM_EPOCH_MS (TX_STAMP_EPOCH_MS + 1)
#define STAMPS_PER_TERM (NODE_ID_MAX + 1ull)

struct span term_span(uint64_t term)
{
	return (struct span){ TERM_EPOCH_MS, TERM_EPOCH_MS,
			      tx_stamp_at(TERM_EPOCH_MS) + term * STAMPS_PER_TERM + TERM_NODE_ID };
}

uint64_t span_term(const struct span *s)
{
	if (s->epoch_start_ms != TERM_EPOCH_MS || stamp_node(s->last) != TERM_NODE_ID)
		return 0;
	return (s->last - tx_stamp_at(TERM_EPOCH_MS)) / STAMPS_PER_TERM;
}

uint64_t vector_term(const struct vector *v)
{
	for (uint64_t i = v->count; i-- > 0 && stamp_node(v->span[i].last) >= TERM_NODE_ID;) {
		if (span_term(&v->span[i]) != 0)
			return span_term(&v->span[i]);
	}
	return 0;
}

unsigned span_node(const struct span *s)
{
	return span_term(s) != 0 ? 0 : stamp_node(s->last);
}

static bool shares_a_write(const struct vector *a, const struct vector *b)
{
	for (const struct span *s = a->span; s < a->span + a->count; s++) {
		for (const struct span *t = b->span; t < b->span + b->count; t++) {
			if (span_term(s) == 0 &&
			    (span_covers(s, t->last) || span_covers(t, s->last)))
				return true;
		}
	}
	return false;
}

bool vector_is_foreign(const struct vector *v, const struct vector *history)
{
	return !vector_is_plain(v) && !vector_includes(history, v) && !shares_a_write(v, history);
}

bool vector_has_diverged(const struct vector *v, const struct vector *history)
{
	return vector_term(v) < vector_term(history) && !vector_includes(history, v) &&
	       !vector_is_foreign(v, history);
}

bool vectors_have_forked(const struct vector *a, const struct vector *b)
{
	return (vector_is_plain(a) || vector_is_plain(b)) && !vector_includes(a, b) &&
	       !vector_includes(b, a);
}
