/* The one way in which a copy takes the place of a partition, instead of being merged into it: in
 * strong mode, on a node that has diverged, and when a replica loads its redo file. It reads no
 * metadata of the data, only vectors. */
#ifndef BULKHEAD_CRDT_MERGE_DROP_H
#define BULKHEAD_CRDT_MERGE_DROP_H

#include "replica-local.h"

/* Outside strong mode, a replacement needs a permit from gossip. It lets the partition lose the
 * writes of `saved`, but only for a copy that includes `history`. */
void drop_grant(struct replica *r, unsigned partition, const struct vector *saved,
		const struct vector *history);
void drop_revoke(struct replica *r, unsigned partition);
/* Returns true if the permit covers the partition as it is now, and a copy with that vector. */
bool drop_is_permitted(const struct replica *r, unsigned partition, const struct vector *theirs);

static inline bool drop_has_permit(const struct replica *r, unsigned partition)
{
	return r->permits[partition] != NULL;
}

/* Removes the partition's keys, metadata and vector for those of a copy with the vector `theirs`.
 * Staged data stays. In the open transaction. */
void drop_partition(struct replica *r, unsigned partition, const struct vector *theirs);

/* In causal mode, keeps clients out until gossip has verified that the shard's data is causally
 * consistent. For a shard that loses or skips writes on which others may depend. */
void drop_require_verification(const struct replica *r);

#endif
