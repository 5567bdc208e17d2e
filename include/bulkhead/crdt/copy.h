/* State sync in pieces (ADR 84).
 *
 *   source's worker → piece → gossip → gossip → receiver's worker → staged databases → adoption
 *
 * A copy is a stream of bytes: a checkpoint of one partition that keeps following its writes
 * (log/checkpoint.h). The source's worker names it by an id and keeps the bytes that are not
 * acknowledged, and the receiver's knows its offset, so it continues on a new connection.
 *
 *   piece:  partition u8 | attempt varint | id u64 | offset varint | flags u8 | [vector] | bytes
 *
 * After a last piece the stream so far stands for the partition as of that vector. The attempt is
 * a number of the receiver's gossip process, which every answer repeats.
 *
 * Pure; any process.
 */
#ifndef BULKHEAD_CRDT_COPY_H
#define BULKHEAD_CRDT_COPY_H

#include "bulkhead/crdt/delta.h"
#include "bulkhead/crdt/term.h"

/* New bytes in a piece. With the writes that it follows, it is up to PIECE_GROWTH times as long. */
enum { PIECE_BYTES = 128 << 10, PIECE_GROWTH = 8 };
/* Above 1/n of node-memory, a copy must fit beside the old one within the limit of the data. */
enum { COPY_LARGE_SHARE = 16 };

/* Of the receiver's worker. */
enum copy_stage {
	COPY_RECEIVING, /* it expects the piece at its offset */
	COPY_MERGING,   /* it has the last one, and adds its own writes at each WORKER_COPY_STEP */
	COPY_READY,     /* a state that consists of the vector and the id adopts the copy */
};

enum piece_flag {
	PIECE_IS_LAST = 1,
	PIECE_IS_PLAIN = 2, /* the copy has no metadata (crdt/term.h) */
};

struct piece {
	unsigned partition;
	uint64_t attempt, id, offset;
	bool is_last, is_plain;
	struct slice bytes;
	struct vector vector; /* if it is the last */
};

static inline bool piece_decode(struct wire *in, struct piece *ret)
{
	ret->partition = wire_u8(in);
	ret->attempt = wire_varint(in);
	ret->id = wire_u64(in);
	ret->offset = wire_varint(in);
	const unsigned flags = wire_u8(in);
	ret->is_last = flags & PIECE_IS_LAST;
	ret->is_plain = flags & PIECE_IS_PLAIN;
	if (ret->is_last && wire_vector(in, &ret->vector))
		(void)wire_require(in, vector_is_plain(&ret->vector) == ret->is_plain);
	ret->bytes = wire_take(in, in->left);
	return wire_require(in, ret->bytes.len <= PIECE_GROWTH * PIECE_BYTES);
}

#endif
