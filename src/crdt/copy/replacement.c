#include "copy/replacement.h"

#include "bulkhead/crdt/backlog.h"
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
	const bool is_behind = !vector_includes(ours, goal),
		   is_ahead = !vector_includes(goal, ours);
	if (ours->count == 0 || !(is_behind || (is_ahead && r->config.is_strong)))
		return REFUSAL_NONE;
	if (is_ahead && !r->config.is_strong && !vector_includes(replaced, ours))
		return REFUSAL_DIVERGED;
	if (is_ahead || r->config.is_strong)
		replacement_prepare(r, (struct slice){ &field, 1 });
	else
		source_cancel(r, partition);
	return replica_transact(r, vacate, &partition);
}
