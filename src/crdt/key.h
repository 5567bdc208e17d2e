/* A key as the set of its objects (object.h). */
#ifndef BULKHEAD_CRDT_KEY_H
#define BULKHEAD_CRDT_KEY_H

#include "object.h"

extern const struct object_type *const object_types[TYPE__COUNT];

struct key key_in_partition(unsigned partition, struct slice name);
/* Decodes a peer's key, which must belong to the partition. */
bool key_decode(struct wire *in, unsigned partition, struct key *ret);
/* Undoes object_derive_key(). */
struct key key_of_derived(const struct key *derived, uint64_t *ret_number);

/* Returns a bit for each hidden table of the database that has keys in the partition. */
unsigned key_hidden_tables(const struct shard *sh, unsigned db, unsigned partition);
/* Returns a bit for each type of which the key has a value or metadata. */
unsigned key_types(const struct shard *sh, unsigned db, const struct key *k);
/* Appends the names of all keys that have an object, as byte strings, each once. */
void key_list(const struct shard *sh, unsigned db, unsigned partition, struct buf *out);

/* Returns the key's object of a type, taking it to be the visible one. */
struct object key_object(struct replica *r, unsigned db, const struct key *k, unsigned type);
/* The same with data_db set to where the value is, or can be put. */
struct object key_locate(struct replica *r, unsigned db, const struct key *k, unsigned type);
/* After a merge: makes the right object visible and gives it the key's TTL. */
void key_settle(struct replica *r, unsigned db, const struct key *k);

#endif
