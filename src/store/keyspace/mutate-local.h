/* What the mutators' files share.
 *
 * mut_place() and mut_detach() lock the key's partition. A type that changes a value in place calls
 * tx_lock_partition() itself, where it opens the value. */
#ifndef BULKHEAD_STORE_KEYSPACE_MUTATE_LOCAL_H
#define BULKHEAD_STORE_KEYSPACE_MUTATE_LOCAL_H

#include "keyspace/entry-local.h"
#include "keyspace/value-local.h"
#include "replication/dots-local.h"

#include "bulkhead/store/mutate.h"

static inline void mut_before_change(const struct shard *sh, unsigned db, const struct key *k,
				     const struct entry *e)
{
	if (__builtin_expect(sh->before_change != NULL, 0) && db == 0)
		sh->before_change(k, e);
}

/* Makes the key's entry what the plan says, under a new stamp and counted as an access: creates it
 * if `old` is NULL, else changes it in place or moves it. Keeps the tables and the counters right
 * and frees what the old entry owned and the plan does not name. */
struct entry *mut_place(struct shard *sh, unsigned db, const struct key *k, struct entry *old,
			const struct entry_plan *plan);

/* The entry's value was changed where it lies: a new stamp, and counted as an access. */
void mut_renew(struct shard *sh, struct entry *e);
/* The same for a value that may have moved to `block`, with the same encoding and dots. The caller
 * has freed the old block. */
void mut_renew_at(struct shard *sh, struct entry *e, void *block);
/* Puts `moved`, which holds the same key, in the place of `e` in the tables, and frees `e`. */
void mut_replace_entry(struct shard *sh, unsigned db, const struct key *k, struct entry *e,
		       struct entry *moved);
/* Takes the key out of the tables and the counters and frees its entry, which stays readable until
 * the transaction's end. Its value's block stays. No effect. */
void mut_detach(struct shard *sh, unsigned db, const struct key *k, struct entry *e);
/* The same with its value: for a collection whose last element was removed, which the effect of
 * that removal tells. */
void mut_discard(struct shard *sh, unsigned db, const struct key *k, struct entry *e);

/* What a lookup finds of a hash with fields that expire: the entry without some of the fields that
 * have expired, or NULL if all have. */
struct entry *mut_hash_settle(struct shard *sh, unsigned db, const struct key *k, struct entry *e);

/* Hands the effect to the sink, if there is one. */
void mut_emit(struct shard *sh, const struct effect *effect);

/* The effects that make the key's value elsewhere what it is here, in place of what was there if
 * something was overwritten. */
void mut_emit_value(struct shard *sh, unsigned db, const struct key *k, const struct entry *e,
		    bool has_overwritten);

/* An effect on the key, under the entry's stamp; of the kind's own fields the key's expiry is
 * filled in. */
struct effect mut_effect(enum effect_kind kind, unsigned db, const struct key *k,
			 const struct entry *e);

/* Returns true if the access word shows a use within about so many seconds. */
bool access_is_recent(const struct shard *sh, const struct entry *e, uint32_t seconds);
/* The access word that an entry gets now; `old` is its present one, or NULL for a new entry. */
void access_word(struct shard *sh, const uint8_t *old, uint8_t out[3]);

#endif
