/* A key as the set of its objects (object.h). */
#ifndef BULKHEAD_CRDT_OBJECT_KEY_H
#define BULKHEAD_CRDT_OBJECT_KEY_H

#include "object/object.h"

static inline struct slice slice_of_entry_key(const struct entry *e)
{
	uint32_t len;
	const uint8_t *ptr = entry_key(e, &len);
	return (struct slice){ ptr, len };
}

struct key key_in_partition(unsigned partition, struct slice name);
/* Decodes a peer's key, which must belong to the partition. */
bool key_decode(struct wire *in, unsigned partition, struct key *ret);
/* Undoes object_derive_key(). */
struct key key_of_derived(const struct key *derived, uint64_t *ret_number);

/* Returns a bit for each hidden table of the database that has keys in the partition. */
unsigned key_hidden_tables(const struct shard *sh, unsigned db, unsigned partition);
/* Returns those of the hidden tables that have the key. */
unsigned key_tables_with(const struct shard *sh, unsigned db, const struct key *k, unsigned tables);
/* Returns a bit for each type of which the key has a value or metadata. */
unsigned key_types(const struct shard *sh, unsigned db, const struct key *k);
/* Appends the names of all keys that have an object, as byte strings, each once. */
void key_list(const struct shard *sh, unsigned db, unsigned partition, struct buf *out);

/* The same for one step of a walk over a database and its staged counterpart together, in the order
 * of dict_position(). Returns the next cursor; 0 at the end. */
uint64_t key_scan_both(const struct shard *sh, unsigned db, unsigned partition, uint64_t cursor,
		       struct buf *out);

/* Returns the key's object of a type, taking it to be the visible one. */
struct object key_object(struct replica *r, unsigned db, const struct key *k, unsigned type);
/* The same with data_db set to where the value is, or can be put. */
struct object key_locate(struct replica *r, unsigned db, const struct key *k, unsigned type);

/* Return the entry of the value, or of the metadata; NULL if there is none. That of a string or a
 * list is unfolded (store/fold.h), which needs a transaction. */
struct entry *object_data(const struct object *o);
struct entry *object_meta(const struct object *o);
/* These two change nothing. See fold_read() for how long the entry is valid. */
const struct entry *object_read_meta(const struct object *o);
bool object_has_meta(const struct object *o);
/* Returns an effect on the object under the fixed stamp, without the fields of its kind. */
struct effect object_effect(const struct object *o, enum effect_kind kind);
/* Removes a key of any database, if it is there. */
void object_drop(const struct object *o, unsigned db, const struct key *k);
/* Returns a key for HIDDEN_DERIVED or HIDDEN_PATCHES in the object's partition, unique to its key,
 * its type and `number`. The name lies in `name`. */
struct key object_derive_key(const struct object *o, uint64_t number, struct buf *name);

#endif
