/* A cell: the replicated state of a string, a hash field or a member of a set or sorted set. It
 * combines a multi-value register with a counter that can be reset.
 *
 * It is a set of items, each under the dot of the write that made it:
 *
 *   VALUE   several survive if they are concurrent; the latest is read. The others must stay,
 *           because a remove may have seen only the latest.
 *   TTL     likewise; the longest counts, and 0 is forever. A weak one is the key's TTL as a
 *           write to its collection saw it, and counts only if there is no other.
 *   PART    one node's running total of increments, and how much of it a SET or DEL has reset.
 *           Both only grow. Other nodes reset a part, and normally its owner removes it. If a flush
 *           does, or a node that has stopped waiting for the owner (object/retention.c), increments
 *           that still arrive for it are lost. It carries the TTL that its last increment saw,
 *           which counts if a concurrent DEL has removed all others.
 *
 * The usual cell, one value and its TTL under one dot, is implicit: the data and its dot say it
 * all. Any other is encoded in the object's metadata.
 *
 *   item:   kind | use << 2 | flags  u8, dot u64 unless it is that of the item before, then
 *   VALUE   floor varint, [witnesses as a byte string, since version 3], value as a byte string
 *   TTL     Unix ms varint
 *   PART    added tally, [TTL, since version 3], [reset tally], [fingerprint u64, result as a
 *           byte string]
 *   tally:  stamp - dot varint, zigzagged 128-bit total as two varints, [double]
 *
 * Pure: nothing here touches the store.
 */
#ifndef BULKHEAD_CRDT_CELL_CELL_H
#define BULKHEAD_CRDT_CELL_CELL_H

#include "object/object.h"

/* DROP occurs in changes only: it removes the part with its dot. */
enum item_kind { ITEM_VALUE, ITEM_TTL, ITEM_PART, ITEM_DROP };

/* The sum of a part's increments up to a stamp. Integers are kept apart, so that they are exact. */
struct tally {
	unsigned __int128 whole; /* two's complement */
	double real;
	uint64_t stamp;
};

struct item {
	enum item_kind kind;
	enum string_use use;
	bool is_weak; /* of a TTL; since version 3 */
	uint64_t dot;
	/* Of a part: the result of its last increment, where the sum of all parts would round
	 * differently; valid while the cell has the same fingerprint (counter.c). */
	struct slice value;
	struct slice witnesses; /* of a string that was changed in place; patch.h */
	union {
		uint64_t floor; /* of a string that was changed in place, else 0; patch.h */
		uint64_t expire_ms;
		uint64_t fingerprint;
	};
	struct tally added, reset;
	uint64_t seen_expire_ms; /* of a part; 0: none */
};

/* Items are sorted by dot, then kind. Their values are borrowed. */
struct cell {
	struct buf *memory;
	struct item *items;
	size_t count;
	uint64_t lost; /* with LOST_INCREMENT: its stamp */
};

#define CELL_EACH(item_, cell_) \
	for (struct item *item_ = (cell_)->items; item_ < (cell_)->items + (cell_)->count; item_++)

/* The first three remove the items of their kind that the origin had seen. */
enum clear {
	CLEAR_VALUES = 1 << ITEM_VALUE,
	CLEAR_TTLS = 1 << ITEM_TTL,
	CLEAR_PARTS = 1 << ITEM_PART,
	CLEAR_OWN_PARTS = 8, /* the origin's */
	CLEAR_WEAK_TTLS = 16,
	CLEAR_OVERWRITE = CLEAR_VALUES | CLEAR_TTLS | CLEAR_OWN_PARTS,
	CLEAR_SEEN = CLEAR_VALUES | CLEAR_TTLS | CLEAR_PARTS,
};

/* One write to a cell. Items under the write's own dot are added; other parts update those that
 * the cell still has. */
struct change {
	uint64_t dot;
	const struct vector *seen; /* NULL: everything */
	struct span origin;
	unsigned clear;
	struct cell items;
};

/* What cell_apply() and cell_merge() did, a bit each. */
enum cell_outcome {
	CHANGED_VALUE = 1 << ITEM_VALUE | 1 << ITEM_PART,
	CHANGED_ANYTHING = CHANGED_VALUE | 1 << ITEM_TTL,
	MET_CONFLICT = 8,
	LOST_INCREMENT = 16, /* a part was removed by a node that had not seen all of it */
};

/* Returns an empty cell in a buffer from replica_buffer(). */
struct cell cell_make(struct replica *r);
/* Adds the item, or replaces the one of its dot and kind. */
void cell_put(struct cell *c, const struct item *item);
struct item *cell_find(const struct cell *c, enum item_kind kind, uint64_t dot);

static inline bool item_is_live_part(const struct item *item)
{
	return item->kind == ITEM_PART && item->added.stamp > item->reset.stamp;
}

/* Returns the latest value, or NULL. */
struct item *cell_winner(const struct cell *c);
bool cell_is_counter(const struct cell *c);
bool cell_exists(const struct cell *c);
/* Returns the value if clients read exactly that one, else NULL. It is stored as the data only. */
struct item *cell_sole_value(const struct cell *c);
/* Returns true if the cell is one value, with a TTL under the same dot if `has_ttl`. */
bool cell_is_single_write(const struct cell *c, bool has_ttl);
/* Returns the longest TTL; 0 if there is none, or one without end. */
uint64_t cell_ttl(const struct cell *c);
/* The same, or without any TTL the longest that a live part has seen. */
uint64_t cell_expiry(const struct cell *c);

unsigned cell_apply(struct cell *c, const struct change *change);
unsigned cell_merge(struct cell *c, const struct cell *theirs, const struct sides *sides);

/* `dot` need not be encoded for the first item. Without `with_values` they are left empty. */
void cell_encode(const struct cell *c, uint64_t dot, bool with_values, struct buf *out);
/* The same for one value and its TTL, both under `dot`. */
void cell_encode_write(struct slice value, enum string_use use, uint64_t expire_ms,
		       struct buf *out);
/* Reads items to the end of the input. Returns false if they are malformed. */
bool cell_decode(struct cell *c, uint64_t dot, struct slice bytes);

#endif
