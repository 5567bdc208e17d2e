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

void replacement_serve_vacate(struct replica *r, struct wire *in)
{
	const struct slice fields = { in->at, in->left };
	unsigned partition = wire_u8(in);
	if (!wire_require(in, replica_owns(r, partition)) || !r->sh->arena->root->member.is_partial)
		return;
	replacement_prepare(r, fields);
	(void)replica_transact(r, vacate, &partition);
}
