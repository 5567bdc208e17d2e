/* What eviction knows of a key's use, between workers, gossip and peers (ADR 87):
 *
 *   partition u8 | 2 * database + is_lfu, varint | idle seconds or counter, varint | key
 *
 * An access is a hint: it is no write, and it may be lost. Pure; any process.
 */
#ifndef BULKHEAD_CRDT_ACCESSES_H
#define BULKHEAD_CRDT_ACCESSES_H

#include "bulkhead/crdt/wire.h"
#include "bulkhead/ipc/limits.h"

enum { ACCESS_KEY_MAX = 64 << 10 };

struct access {
	unsigned partition, db;
	bool is_lfu;
	uint64_t value;
	struct slice key;
};

/* A place in the keys of one node. The database BH_DBS is the partition's end. */
struct access_position {
	unsigned partition, db;
	uint64_t cursor;
};

static inline void access_put(struct buf *out, const struct access *a)
{
	wire_put_u8(out, a->partition);
	wire_put_varint(out, 2 * a->db + a->is_lfu);
	wire_put_varint(out, a->value);
	wire_put_bytes(out, a->key);
}

/* Returns false at the end of the input, or if that is malformed. The key is borrowed. */
static inline bool access_read(struct wire *in, struct access *ret)
{
	if (in->left == 0)
		return false;
	ret->partition = wire_u8(in);
	uint64_t db = wire_varint(in);
	ret->db = (unsigned)(db / 2);
	ret->is_lfu = db % 2 != 0;
	ret->value = wire_varint(in);
	ret->key = wire_bytes(in);
	return wire_require(in, db / 2 < BH_DBS && ret->value <= UINT32_MAX &&
					ret->key.len <= ACCESS_KEY_MAX);
}

static inline void access_position_put(struct buf *out, struct access_position at)
{
	wire_put_u8(out, at.partition);
	wire_put_varint(out, at.db);
	wire_put_u64(out, at.cursor);
}

static inline struct access_position access_position_read(struct wire *in)
{
	unsigned partition = wire_u8(in);
	uint64_t db = wire_varint(in), cursor = wire_u64(in);
	return (struct access_position){ partition,
					 wire_require(in, db <= BH_DBS) ? (unsigned)db : BH_DBS,
					 cursor };
}

#endif
