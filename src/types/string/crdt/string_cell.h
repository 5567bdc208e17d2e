/* Where a key's own cell is stored. It holds the key's string, and the TTL of a key of any type.
 *
 * An implicit cell is the string's entry, whose stamp is the dot. Any other is a string in the
 * metadata, without its values: a sole value is the data itself; else each value is a string of its
 * own in HIDDEN_DERIVED, and the data is computed from them.
 */
#ifndef BULKHEAD_TYPES_STRING_CRDT_STRING_CELL_H
#define BULKHEAD_TYPES_STRING_CRDT_STRING_CELL_H

#include "cell/cell-local.h"
#include "object/object-local.h"

/* The first byte of an operation on a string. The last is from version 3 of the peer protocol. */
enum string_op {
	STRING_OP_CHANGE = KEY_OP_CHANGE,
	STRING_OP_PATCH,
	STRING_OP_HLL,
	STRING_OP_REWRITE
};

struct string_cell {
	struct cell cell;
	struct cell stored; /* as it was loaded */
	bool has_meta;
};

/* A string in the store. */
struct place {
	unsigned db;
	struct key key;
};

/* Values lie in the store, until they are written. */
struct string_cell string_load(const struct object *o);
/* The same while a write is recorded; without `prior` an implicit cell is taken to be empty. */
struct string_cell string_load_prior(const struct object *o, const struct prior *prior);
/* Stores all but the data. */
void string_store_meta(const struct object *o, struct string_cell *s);
/* Stores everything after the outcome (enum cell_outcome). Returns true if the data was written. */
bool string_store(const struct object *o, struct string_cell *s, unsigned outcome);

/* Returns where a value of a stored cell lies. */
struct place string_place(const struct object *o, const struct cell *c, const struct item *value);
/* Returns the string there; empty if there is none. */
struct slice string_read(const struct object *o, const struct place *place);
/* Returns the key's TTL; 0: none. */
uint64_t string_key_ttl(const struct object *o);
/* Fills the empty `out` with up to `len` bytes from `offset` of what clients read of a cell that
 * is no counter or HyperLogLog: its latest value, or the union of its bitmaps if that is one. */
void string_visible_range(const struct cell *c, uint64_t offset, uint64_t len, struct buf *out);

/* Records the most common write, a SET of a key without metadata, without building its cell. */
void string_record_plain_set(const struct object *o, const struct effect *e);
/* Records an INCRBY of a counter that this node has incremented before, by updating that part
 * alone. Returns false, with nothing changed, if the cell needs more than that. */
bool string_record_plain_increment(const struct object *o, const struct effect *e,
				   const struct prior *prior);
/* A local write that only clears. */
void string_clear(struct object *o, unsigned clear);
/* The key's collection was written: the key keeps its TTL if that write survives a DEL. */
void string_note_key_ttl(struct object *o);
/* Removes the cell's garbage. */
void string_sweep(struct object *o, struct sweep *sweep);

#endif
