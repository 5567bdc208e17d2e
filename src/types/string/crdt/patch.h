/* Writes into one value of a string: for each bit the latest stamp wins, and the length is the
 * greatest.
 *
 * The stamps are disjoint ranges of bits (ranges.h). Normally a range is dropped once no earlier
 * write can arrive, but while a member is away it may go sooner (object/retention.c). The value's
 * floor lies above every dropped stamp, and its witnesses stand for those writes (witness.h).
 *
 * If the order of two writes to a bit can no longer be told, the bit gets one of the two values and
 * an *unordered* range. Nodes may then differ, until one of them writes the range again under a new
 * stamp (tests/model/bits.pml).
 *
 *   patch:   first bit varint | bits varint | the bytes that hold them
 *   ranges:  for each, first bit varint | bits varint | stamp u64; since version 3, an empty range
 *            marks the next as unordered
 *   excerpt: the value's dot u64 | patch | a section with its ranges
 */
#ifndef BULKHEAD_TYPES_STRING_CRDT_PATCH_H
#define BULKHEAD_TYPES_STRING_CRDT_PATCH_H

#include "types/string/crdt/string_cell.h"

struct patch {
	uint64_t from, to; /* bits, the highest of a byte first */
	uint64_t stamp;
	const uint8_t *bytes; /* from byte from / 8 of the string on */
};

void patch_put_bits(struct buf *out, uint64_t from, uint64_t to);
/* Sets `from` and `to` only. */
bool patch_get_bits(struct wire *in, uint64_t bytes_max, struct patch *ret);
void patch_encode(const struct patch *p, struct buf *out);
bool patch_decode(struct wire *in, uint64_t stamp, struct patch *ret);
/* Returns true if the string has the patch's bytes already. */
bool patch_is_in(const struct patch *p, struct slice string);

/* Writes bytes into a stored string unless they are there. */
void patch_write_bytes(const struct object *o, const struct place *place, uint64_t offset,
		       struct slice bytes);
/* Writes the patch's bits in [from, to), and nothing else. */
void patch_write_bits(const struct object *o, const struct place *string, const struct patch *p,
		      uint64_t from, uint64_t to);
/* Applies a patch to a value of a stored cell. `seen` is its origin's vector; NULL: this node. */
void patch_apply(const struct object *o, const struct cell *c, const struct item *value,
		 const struct patch *p, const struct vector *seen);

/* Raises the floor of the stored value with this dot, and adds to its witnesses. */
void patch_note_dropped(const struct object *o, uint64_t dot, uint64_t floor,
			struct slice witnesses);
/* Drops some old ranges of the value with this dot, and writes unordered ones again. */
void patch_sweep(const struct object *o, uint64_t dot, struct sweep *sweep);

/* ---- patch_merge.c ---- */

void patch_dump(const struct object *o, const struct item *value, struct buf *out);
/* Appends excerpts with all in these bytes of the value that a node with that vector may lack. */
void patch_dump_unseen(const struct object *o, const struct item *value, const struct vector *seen,
		       struct value_window bytes, struct buf *out);
/* The floor rises only with the whole. A new value is overwritten. */
enum excerpt_kind { EXCERPT_WHOLE, EXCERPT_PART, EXCERPT_OF_NEW_VALUE };
/* Merges an excerpt of a peer's version of a value that the stored cell has. Returns false if its
 * ranges are malformed. */
bool patch_merge(const struct object *o, const struct item *theirs, const struct patch *excerpt,
		 struct slice ranges, const struct sides *sides, enum excerpt_kind kind);

#endif
