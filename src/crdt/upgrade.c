/* Prepares a shard for its first peer. Until then it keeps its data as in version 2 of the peer
 * protocol, where consumers and pending entries have no records. The step to version 3 is stored
 * with the data. A walk over the streams then writes the missing records, which peers receive. */
#include "crdt-local.h"

#include "bulkhead/store/replicated.h"
#include "merge/merge.h"
#include "object/stamps.h"
#include "object/walk.h"
#include "types/stream/crdt/stream_object.h"

enum { BUCKETS_PER_STEP = 256 };

static enum refusal record_version(struct replica *r, void *arg)
{
	(void)arg;
	replica_mut_membership(r, replicated_membership(r->sh) | MEMBERSHIP_VERSION_3);
	return REFUSAL_NONE;
}

static enum refusal share_bucket(struct replica *r, void *arg)
{
	struct shard *sh = r->sh;
	struct bucket b = { .names = replica_buffer(r) };
	const struct walk before = r->sharing;
	uint64_t *budget = arg;
	if (!walk_next(r, &r->sharing, HIDDEN_META + TYPE_STREAM, &b))
		mut_membership(sh, replicated_membership(sh) | MEMBERSHIP_GROUPS_SHARED,
			       r->config.node_id);
	else if (replica_is_plain(r, b.partition))
		return REFUSAL_NONE;
	sh->tx.fixed_stamp = tx_stamp(sh);
	for (struct wire in = wire_of(slice_of_buf(b.names)); in.left > 0;) {
		const struct key k = key_in_partition(b.partition, wire_bytes(&in));
		struct object o = key_locate(r, b.db, &k, TYPE_STREAM);
		stream_object_share(&o, budget);
	}
	if (*budget == 0)
		r->sharing = before;
	return REFUSAL_NONE;
}

bool upgrade_step(struct replica *r)
{
	if (r->protocol >= PEER_VERSION_3 && !replicated_uses_version_3(r->sh))
		(void)replica_transact(r, record_version, NULL);
	uint64_t budget = STREAM_SHARE_MAX;
	for (unsigned i = 0;
	     i < BUCKETS_PER_STEP && budget > 0 && replicated_has_local_groups(r->sh); i++) {
		if (replica_transact(r, share_bucket, &budget) != REFUSAL_NONE) {
			r->sharing = (struct walk){ 0 };
			return false;
		}
	}
	return replicated_has_local_groups(r->sh);
}
