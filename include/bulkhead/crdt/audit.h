/* The messages of a digest audit (ADR 55), between its coordinator and each worker that has a copy
 * of the partition. They travel in PEER_AUDIT and WORKER_AUDIT, and come back in PEER_AUDITED and
 * WORKER_AUDITED.
 *
 *   request:  partition u8 | round u64 | enum audit_op u8 | fields
 *   answer:   the same head | enum audit_result u8 | fields, if AUDIT_DONE
 *
 * Keys fall into buckets, differently in each round. From AUDIT_SCAN on, a worker marks the bucket
 * of every key that a write names as dirty. Once every copy has all writes that any other had when
 * it ended its scan, the keys of a bucket that is clean everywhere have seen the same writes
 * everywhere, and must be equal. A flush or a state sync ends the round.
 */
#ifndef BULKHEAD_CRDT_AUDIT_H
#define BULKHEAD_CRDT_AUDIT_H

#include "bulkhead/crdt/wire.h"

enum {
	AUDIT_BUCKETS = 16384,
	AUDIT_BYTES_MAX = 16 << 20, /* of a list of keys, and of the state of one key */
};

enum audit_op {
	/* No fields. Answer: the vector at the end of the scan. */
	AUDIT_SCAN,
	/* A vector to wait for. Answer: keys varint, a section of dirty buckets, then bucket and
	 * digest u64 of each clean one that has keys. */
	AUDIT_SUMS,
	/* Buckets. Answer: a section of dirty buckets, then for each key of the wanted ones:
	 * bucket, database u8, name, digest u64, approximate bytes varint. */
	AUDIT_LIST,
	/* Database u8, name. Answer: a vector and the key's state. */
	AUDIT_GET,
	/* Database u8, digest u64, an answer to AUDIT_GET. Replaces the key, unless the result has
	 * another digest. Answer: the name under which the old value was saved; empty: none. */
	AUDIT_PUT,
	/* is_complete u8, divergent keys varint, those not repaired varint, a text about one. */
	AUDIT_END,
	/* Release 0.4.0 asks for the whole partition to be replaced. Always refused, because that
	 * keeps no old value. */
	AUDIT_COPY,
	AUDIT__COUNT,
};

enum audit_result {
	AUDIT_DONE,
	AUDIT_AGAIN,   /* repeat the request after a pause; never sent to a peer */
	AUDIT_WRITTEN, /* the key's bucket is dirty */
	AUDIT_FAILED,
};

struct audit_head {
	unsigned partition;
	uint64_t round;
	enum audit_op op;
};

static inline void wire_put_audit_head(struct buf *out, const struct audit_head *head)
{
	wire_put_u8(out, head->partition);
	wire_put_u64(out, head->round);
	wire_put_u8(out, head->op);
}

static inline struct audit_head wire_audit_head(struct wire *in)
{
	struct audit_head head = { .partition = wire_u8(in) };
	head.round = wire_u64(in);
	unsigned op = wire_u8(in);
	head.op = wire_require(in, op < AUDIT__COUNT) ? op : AUDIT_END;
	return head;
}

/* A set of buckets. In a message it is a list of varints. */
struct buckets {
	uint64_t word[AUDIT_BUCKETS / 64];
};

static inline bool buckets_have(const struct buckets *set, unsigned b)
{
	return set->word[b / 64] >> b % 64 & 1;
}

static inline void buckets_add(struct buckets *set, unsigned b)
{
	set->word[b / 64] |= 1ull << b % 64;
}

static inline unsigned wire_bucket(struct wire *in)
{
	uint64_t b = wire_varint(in);
	return wire_require(in, b < AUDIT_BUCKETS) ? (unsigned)b : 0;
}

/* Adds all buckets of a list to the set. Returns false if the list is malformed. */
static inline bool buckets_decode(struct buckets *set, struct slice list)
{
	struct wire in = wire_of(list);
	while (in.left > 0)
		buckets_add(set, wire_bucket(&in));
	return !in.is_bad;
}

#endif
