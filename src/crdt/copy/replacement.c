#include "copy/replacement.h"

#include "bulkhead/crdt/backlog.h"
#include "bulkhead/store/arena.h"
#include "copy/source.h"
#include "merge/drop.h"
#include "merge/transact.h"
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

static enum refusal vacate(struct replica *r, void *arg)
{
	static const struct vector none;
	drop_partition(r, *(const unsigned *)arg, &none);
	return REFUSAL_NONE;
}

enum refusal replacement_drop(struct replica *r, unsigned partition, const struct vector *goal,
			      const struct vector *replaced)
{
	const struct vector *ours = replicated_vector(r->sh, partition);
	const uint8_t field = (uint8_t)partition;
	if (ours->count == 0 || vector_includes(ours, goal))
		return REFUSAL_NONE;
	if (!vector_includes(goal, ours) && !vector_includes(replaced, ours))
		return REFUSAL_DIVERGED;
	replacement_prepare(r, (struct slice){ &field, 1 });
	return replica_transact(r, vacate, &partition);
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
