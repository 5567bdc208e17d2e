/* Writes into one value of a string: for each bit the latest stamp wins, and the length is the
 * greatest.
 *
 * The stamps are disjoint ranges of bits, in a sorted set in HIDDEN_PATCHES. A range is dropped
 * once no earlier write can arrive; the value's floor then says that all writes stamped below it
 * are in its bytes. Between two states, a bit without a range is that of the side with the higher
 * floor.
 *
 *   patch:   first bit varint | bits varint | the bytes that hold them
 *   ranges:  for each, first bit varint | bits varint | stamp u64
 */
#ifndef BULKHEAD_CRDT_TYPES_PATCH_H
#define BULKHEAD_CRDT_TYPES_PATCH_H

#include "types/string_cell.h"

struct patch {
	uint64_t from, to; /* bits, the highest of a byte first */
	uint64_t stamp;
	const uint8_t *bytes; /* from byte from / 8 of the string on */
};

void patch_encode(const struct patch *p, struct buf *out);
bool patch_decode(struct wire *in, uint64_t stamp, struct patch *ret);
/* Returns true if the string has the patch's bytes already. */
bool patch_is_in(const struct patch *p, struct slice string);

/* Writes bytes into a stored string unless they are there. */
void patch_write_bytes(const struct object *o, const struct place *place, uint64_t offset,
		       struct slice bytes);
/* Applies a patch to a value of a stored cell. */
void patch_apply(const struct object *o, const struct cell *c, const struct item *value,
		 const struct patch *p);

void patch_dump(const struct object *o, const struct item *value, struct buf *out);
/* Merges a peer's version of the value. Returns false if its ranges are malformed. */
bool patch_merge(const struct object *o, const struct cell *c, const struct item *value,
		 const struct item *theirs, struct slice ranges);

/* Drops some stable ranges of the value with this dot. */
void patch_sweep(const struct object *o, uint64_t dot, struct sweep *sweep);

#endif
