#include "copy/replacement.h"

#include "bulkhead/crdt/backlog.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/tracking.h"
#include "copy/source.h"
#include "merge/record.h"
#include "merge/transact.h"
#include "object/dirty.h"
#include "replica-local.h"

void replacement_prepare(struct replica *r, struct slice state)
{
	struct wire in = wire_of(state);
	const unsigned partition = wire_u8(&in);
	if (!replica_owns(r, partition))
		return;
	source_cancel(r, partition);
	if (replicated_vector(r->sh, partition)->count > 0)
		backlog_reset(r->sh, r->config.backlog_bytes);
}

void replacement_begin(struct replica *r, unsigned partition, const struct vector *theirs)
{
	const struct vector *ours = replicated_vector(r->sh, partition);
	const bool had_writes = ours->count > 0;
	audit_cancel(r, partition);
	r->sh->tx.fixed_stamp = tx_stamp(r->sh);
	if (!vector_includes(theirs, ours))
		record_end_epoch(r, partition);
	mut_partition_drop(r->sh, partition);
	if (had_writes)
		tracking_flushed(r->sh);
	r->is_reported[partition] = false;
}

static enum refusal vacate(struct replica *r, void *arg)
{
	static const struct vector none;
	replacement_begin(r, *(const unsigned *)arg, &none);
	return REFUSAL_NONE;
}

void replacement_serve_vacate(struct replica *r, struct wire *in)
{
	const struct slice fields = { in->at, in->left };
	unsigned partition = wire_u8(in);
	if (!wire_require(in, replica_owns(r, partition)) || !r->sh->arena->root->member.is_partial)
		return;
	replacement_prepare(r, fields);
	(void)replica_transact(r, vacate, &partition);
}
