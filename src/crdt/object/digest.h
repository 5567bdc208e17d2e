/* The digest of a key's meaning: equal on all nodes that have applied the same writes to it.
 *
 * It covers what clients read, and the hidden values, dots and counter parts that decide later
 * merges. It leaves out encodings, the stamps of patched ranges, which each node drops on its own,
 * and a consumer group's position. Expired data counts, since its removal is a write.
 *
 * A digest is a sum of terms, so neither their order nor the size of a step matters.
 */
#ifndef BULKHEAD_CRDT_OBJECT_DIGEST_H
#define BULKHEAD_CRDT_OBJECT_DIGEST_H

#include "object/object.h"

/* Work is counted in small elements. */
enum { DIGEST_PIECE = 256, DIGEST_BYTES_PER_WORK = 1024 };

struct digest {
	uint64_t sum; /* 0: no such key */
	uint64_t bytes, work;
	unsigned types; /* that are yet to be completed */
	bool is_plain;  /* the partition is, so neither stamps nor leftover dots count */
	/* The place within one object; its type gives it a meaning. Starts at zero. */
	struct digest_cursor {
		uint64_t part, at, minor;
	} cursor;
};

static inline uint64_t digest_mix(uint64_t hash, uint64_t word)
{
	hash = (hash ^ word) * 0x9e3779b97f4a7c15ull + 1;
	hash = (hash ^ hash >> 32) * 0xd6e8feb86659fd93ull;
	return hash ^ hash >> 32;
}

/* Mixes bytes into the hash of a term. */
uint64_t digest_bytes(struct digest *d, uint64_t hash, struct slice bytes);
void digest_add(struct digest *d, const struct object *o, uint64_t term);

#endif
