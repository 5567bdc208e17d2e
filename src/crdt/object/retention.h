/* How long a shard keeps the history that only a late write of a peer would need (ADR 82): expired
 * keys, the stamps of patched ranges, and the reset counter parts of other nodes.
 *
 * While all members are connected, the watermarks decide. While the stable watermark stands still,
 * the shard *waits*. It stops waiting for the absent members, and is *dropping*, once it has waited
 * for peer-expire-hold, its data has grown by a share, or memory is short.
 */
#ifndef BULKHEAD_CRDT_OBJECT_RETENTION_H
#define BULKHEAD_CRDT_OBJECT_RETENTION_H

#include "object/object.h"

void retention_init(struct replica *r);
/* Follows the clock, the watermarks and the memory in use. Sets sh->recording.reclaim_ms. */
void retention_update(struct replica *r);
/* Read WORKER_WATERMARKS, up to heard_ms, and WORKER_MEMBERS. */
void retention_on_watermarks(struct replica *r, struct wire *in);
void retention_on_members(struct replica *r, struct wire *in);

/* Returns true if a TTL has ended so recently that a peer's write to its value may be under way. */
bool retention_holds_ttl(const struct replica *r, uint64_t expire_ms);
/* Returns the stamp below which patched ranges are dropped. */
uint64_t retention_range_limit(const struct replica *r);
/* Returns true if a fully reset part, which its owner cannot be expected to remove, may go. */
bool retention_drops_part(const struct replica *r, unsigned partition, uint64_t dot);
/* Returns true if the partition has every write of this node's earlier epochs that a known member
 * has. */
bool retention_has_earlier_epochs(const struct replica *r, unsigned partition);
/* Returns true if a peer that knows this part of ours may drop it without our hearing of that. */
bool retention_doubts_part(const struct replica *r, uint64_t dot);
/* Returns true if the shard has caught up enough to write unordered ranges again. */
bool retention_may_rewrite(const struct replica *r, unsigned partition);

#endif
