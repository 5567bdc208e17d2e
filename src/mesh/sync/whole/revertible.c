/* Tells which writes a rollback (undo.c) would take away. It changes nothing, so repair can ask. */
#include "sync/whole/revertible.h"

#include "bulkhead/crdt/term.h"

/* A term changes no data, nor does a replica's own write. */
bool base_lacks(const struct mesh *m, unsigned p, const struct span *s)
{
	return partset_has(&m->undo.saved, p) && span_term(s) == 0 &&
	       span_node(s) != m->self.node_id &&
	       !vector_covers_span(stored_get(&m->undo.base[p]), s);
}

bool undo_precedes_replacement(const struct mesh *m, unsigned p, const struct vector *v)
{
	const struct vector *fed = stored_get(&m->partition[p].fed);
	for (const struct span *s = fed->span; s < fed->span + fed->count; s++) {
		if (undo_may_revert(m, p) && base_lacks(m, p, s) && !vector_covers_span(v, s) &&
		    vector_has_diverged(fed, v))
			return true;
	}
	return m->undo.stage == UNDO_SCANNING || m->undo.stage == UNDO_RESTORING;
}
