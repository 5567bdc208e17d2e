/* The beginning and the end of a node's copy of a partition, under a replication factor, and the
 * beginning of a primary's term in it.
 *
 * Invariant: a copy is dropped only if the owners' vector includes it, and later writes to the
 * partition belong to a new epoch.
 */
#include "crdt-local.h"

#include "bulkhead/crdt/term.h"
#include "bulkhead/store/replicated.h"
#include "merge/merge.h"
#include "object/stamps.h"
#include "plain/plain.h"

static enum refusal claim(struct replica *r, void *arg)
{
	unsigned partition = *(const unsigned *)arg;
	record_merge_epochs(r, partition, replica_own_span(r, partition).first_ms);
	return REFUSAL_NONE;
}

void replica_claim(struct replica *r, unsigned partition)
{
	if (replica_own_last(r, partition) == 0 && !replica_is_plain(r, partition))
		(void)replica_transact(r, claim, &partition);
}

struct marking {
	unsigned partition;
	struct span span;
};

static enum refusal mark_term(struct replica *r, void *arg)
{
	const struct marking *m = arg;
	record_span(r, m->partition, &m->span);
	return REFUSAL_NONE;
}

enum refusal replica_mark_term(struct replica *r, unsigned partition, uint64_t term)
{
	const struct vector *v = replicated_vector(r->sh, partition);
	if (term <= vector_term(v) || v->count >= VECTOR_SPANS_MAX - 1)
		return REFUSAL_NONE;
	if (term_is_plain(term) != vector_is_plain(v))
		return form_change(r, partition, term);
	(void)replica_transact(r, mark_term, &(struct marking){ partition, term_span(term) });
	return REFUSAL_NONE;
}

static enum refusal drop(struct replica *r, void *arg)
{
	unsigned partition = *(const unsigned *)arg;
	r->sh->tx.fixed_stamp = tx_stamp(r->sh);
	if (!FAULT_BREAKS("replica.drop_epoch"))
		record_end_epoch(r, partition);
	mut_partition_drop(r->sh, partition);
	r->is_reported[partition] = false;
	return REFUSAL_NONE;
}

bool replica_drop(struct replica *r, unsigned partition, const struct vector *safe)
{
	return (vector_includes(safe, replicated_vector(r->sh, partition)) ||
		FAULT_BREAKS("replica.drop_late")) &&
	       replica_transact(r, drop, &partition) == REFUSAL_NONE;
}
