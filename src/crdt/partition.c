/* The beginning and the end of a node's copy of a partition, under a replication factor.
 *
 * Invariant: a copy is dropped only if the owners' vector includes it, and later writes to the
 * partition belong to a new epoch.
 */
#include "partition.h"

#include "bulkhead/store/replicated.h"
#include "merge/record.h"
#include "merge/transact.h"
#include "object/stamps.h"
#include "replica-local.h"

static uint64_t own_last_stamp(const struct replica *r, unsigned partition)
{
	const struct vector *v = replicated_vector(r->sh, partition);
	for (uint64_t i = v->count; i-- > 0;) {
		if (stamp_node(v->span[i].last) == r->config.node_id)
			return v->span[i].last;
	}
	return 0;
}

static enum refusal claim(struct replica *r, void *arg)
{
	unsigned partition = *(const unsigned *)arg;
	record_merge_epochs(r, partition, replica_own_span(r, partition).first_ms);
	return REFUSAL_NONE;
}

void replica_claim(struct replica *r, unsigned partition)
{
	if (own_last_stamp(r, partition) == 0)
		(void)replica_transact(r, claim, &partition);
}

/* A later write must not extend the span of the dropped ones, or peers would take it to have seen
 * and removed them. So it belongs to a new epoch. */
static enum refusal drop(struct replica *r, void *arg)
{
	unsigned partition = *(const unsigned *)arg;
	uint64_t epoch_start_ms = tx_stamp_ms(own_last_stamp(r, partition)) + 1;
	r->sh->tx.fixed_stamp = tx_stamp(r->sh);
	mut_partition_drop(r->sh, partition);
	if (epoch_start_ms > replicated_epoch_start_ms(r->sh, partition) &&
	    !FAULT_BREAKS("replica.drop_epoch"))
		mut_partition_epoch(r->sh, partition, epoch_start_ms);
	r->is_reported[partition] = false;
	return REFUSAL_NONE;
}

bool replica_drop(struct replica *r, unsigned partition, const struct vector *safe)
{
	return (vector_includes(safe, replicated_vector(r->sh, partition)) ||
		FAULT_BREAKS("replica.drop_late")) &&
	       replica_transact(r, drop, &partition) == REFUSAL_NONE;
}
