/* The mutators of hashes. What mutate.h says holds here too. `e` is the key's live entry, which
 * holds a hash, or NULL where the mutator creates it; what is returned is its new place, or NULL if
 * the key went with its last field.
 *
 * A field that has expired is still there for the mutators: who must not see it calls
 * mut_hash_lookup() first.
 */
#ifndef BULKHEAD_TYPES_HASH_STORE_MUTATE_HASH_H
#define BULKHEAD_TYPES_HASH_STORE_MUTATE_HASH_H

#include "bulkhead/store/mutate.h"
#include "types/hash/store/hash.h"

/* Looks the field up for writing: one that has expired is removed, and *e, which may be NULL, is
 * the entry's place after that. True if the field is there. */
bool mut_hash_lookup(struct shard *sh, unsigned db, const struct key *k, struct entry **e,
		     const void *field, uint64_t len, struct hash_item *ret);

/* Sets the field to the value; expire_ms absolute, 0 for none, or HASH_TTL_KEEP. *ret_created (may
 * be NULL) tells whether the field was not there. Neither text may lie in this hash. */
struct entry *mut_hash_set(struct shard *sh, unsigned db, const struct key *k, struct entry *e,
			   const void *field, uint64_t field_len, const void *value,
			   uint64_t value_len, uint64_t expire_ms, bool *ret_created);
/* Integer increment: the caller made sure of the old value, and that the sum, `result`, is in
 * range. A field's expiry stays. */
struct entry *mut_hash_add(struct shard *sh, unsigned db, const struct key *k, struct entry *e,
			   const void *field, uint64_t field_len, int64_t delta, int64_t result);
/* The same for decimals: the text of the increment, and of the sum. */
struct entry *mut_hash_add_float(struct shard *sh, unsigned db, const struct key *k,
				 struct entry *e, const void *field, uint64_t field_len,
				 const char *delta, size_t delta_len, const char *result,
				 size_t result_len);
/* Sets when the field, which is there, expires; 0: never. */
struct entry *mut_hash_ttl_set(struct shard *sh, unsigned db, const struct key *k, struct entry *e,
			       const void *field, uint64_t field_len, uint64_t expire_ms);
/* Removes the field, which is there. `field` may lie in the hash. */
struct entry *mut_hash_remove(struct shard *sh, unsigned db, const struct key *k, struct entry *e,
			      const void *field, uint64_t field_len, enum remove_reason why);
/* Removes up to `max` fields that have expired; the whole key if all have. What is counted as
 * removed is added to *ret_removed (may be NULL). */
struct entry *mut_hash_expire(struct shard *sh, unsigned db, const struct key *k, struct entry *e,
			      unsigned max, uint64_t *ret_removed);

#endif
