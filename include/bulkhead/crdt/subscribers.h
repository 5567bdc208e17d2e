/* How many clients subscribe to a channel, between workers, gossip and peers:
 *
 *   enum channel_kind u8 | name as a byte string | clients varint
 *
 * Counts are absolute, and hold as long as the socket that they came on. Pure; any process.
 */
#ifndef BULKHEAD_CRDT_SUBSCRIBERS_H
#define BULKHEAD_CRDT_SUBSCRIBERS_H

#include "bulkhead/crdt/wire.h"
#include "bulkhead/store/channel_counts.h"
#include "bulkhead/store/keyspace.h"

enum { SUBSCRIBERS_NAME_MAX = 16 << 10 };

static inline bool subscribers_are_shared(struct channel_name name)
{
	return name.kind <= CHANNEL_SHARD && name.len <= SUBSCRIBERS_NAME_MAX;
}

/* Its shard reports the count, also of a pattern. */
static inline unsigned subscribers_partition(struct channel_name name)
{
	return key_partition(name.ptr, name.len);
}

static inline void subscribers_put(struct buf *out, struct channel_name name, uint64_t clients)
{
	wire_put_u8(out, name.kind);
	wire_put_bytes(out, (struct slice){ name.ptr, name.len });
	wire_put_varint(out, clients);
}

/* Returns false at the end of the input, or if that is malformed. The name is borrowed. */
static inline bool subscribers_read(struct wire *in, struct channel_count *ret)
{
	if (in->left == 0)
		return false;
	unsigned kind = wire_u8(in);
	struct slice name = wire_bytes(in);
	ret->name = (struct channel_name){ kind, (uint32_t)name.len, name.ptr };
	ret->clients = wire_varint(in);
	return wire_require(in, subscribers_are_shared(ret->name) && ret->clients < 1ull << 48);
}

#endif
