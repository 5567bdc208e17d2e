#include "bulkhead/crdt/channel.h"

const char *refusal_text(enum refusal refusal)
{
	static const char *const texts[REFUSAL__COUNT] = {
		[REFUSAL_NONE] = "no error",
		[REFUSAL_GAP] = "earlier writes are missing",
		[REFUSAL_CLOCK] = ("a write is stamped too far ahead of this node's clock; "
				   "synchronize the clocks. If they agree, export the "
				   "writer's data and start it empty"),
		[REFUSAL_MEMORY] = "out of memory; raise node-memory or arena-gib",
		[REFUSAL_DISK] = "the WAL awaits a stalled shard, or the disk is full or failing",
		[REFUSAL_TOO_LARGE] =
			"the partition is too large to synchronize in one transaction",
		[REFUSAL_OVERLAP] =
			("two nodes wrote under the same node-id, or a node's clock went "
			 "back across a restart"),
		[REFUSAL_EPOCHS] = "the version vector is full; reconnect all peers",
		[REFUSAL_MALFORMED] = "malformed replication data",
		[REFUSAL_DIVERGED] = "a write does not fit this node's data",
	};
	return (unsigned)refusal < REFUSAL__COUNT ? texts[refusal] : "unknown error";
}
