/* How a node saves writes that it is about to drop (ADR 248). The mesh does no I/O, so its driver
 * has the shards' checkpoints and WAL files linked into a directory, with a *request*:
 *
 *   request:  epoch varint | an entry for each partition
 *   entry:    partition u8 | digest u64 | the primary's vector as a byte string
 *
 * The unsent writes are those that the primary's vector lacks. The digest names them, so that they
 * are not saved twice after a crash. An entry without a vector has the digest 0: no vector tells
 * which writes are at risk, so all of the partition has to be kept (ADR 216).
 */
#ifndef BULKHEAD_MESH_UNSENT_H
#define BULKHEAD_MESH_UNSENT_H

#include "bulkhead/crdt/wire.h"

struct mesh;

#define UNSENT_REQUEST_BYTES_MAX (4ull << 20)

struct unsent_entry {
	unsigned partition;
	uint64_t digest;
	struct slice history;
};

static inline void unsent_entry_put(struct buf *out, const struct unsent_entry *e)
{
	wire_put_u8(out, e->partition);
	wire_put_u64(out, e->digest);
	wire_put_bytes(out, e->history);
}

/* Returns false at the end, or with `in` marked as malformed. */
static inline bool unsent_entry_next(struct wire *in, struct unsent_entry *ret)
{
	if (in->left == 0)
		return false;
	ret->partition = wire_u8(in);
	ret->digest = wire_u64(in);
	ret->history = wire_bytes(in);
	return !in->is_bad;
}

/* Returns the number of the request that waits for the driver, or 0. The WALs are durable up to its
 * writes. *ret lasts until the next step. */
uint64_t mesh_unsent_request(const struct mesh *m, struct slice *ret);
/* The links of that request are durable. */
void mesh_unsent_saved(struct mesh *m, uint64_t number);

/* Returns when the latest term of any partition began, by the wall clock; or 0 unless `writers` is
 * `primary` outside strong mode. It orders the changes of definitions (ADR 187). */
uint64_t mesh_term_ms(const struct mesh *m);

#endif
