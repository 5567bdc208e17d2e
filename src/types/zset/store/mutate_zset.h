/* The mutators of sorted sets; see mutate.h for what all mutators have in common. */
#ifndef BULKHEAD_TYPES_ZSET_STORE_MUTATE_ZSET_H
#define BULKHEAD_TYPES_ZSET_STORE_MUTATE_ZSET_H

#include "bulkhead/store/mutate.h"
#include "types/zset/store/zset.h"

enum zset_add_flag {
	ZSET_ADD_INCR = 1 << 0, /* the score is an increment */
	ZSET_ADD_NX = 1 << 1,   /* only a new member */
	ZSET_ADD_XX = 1 << 2,   /* only one that is there */
	ZSET_ADD_GT = 1 << 3,   /* change a score only to a larger one */
	ZSET_ADD_LT = 1 << 4,
};

enum zset_added {
	ZSET_SKIPPED, /* a flag forbade it */
	ZSET_KEPT,    /* it has this score already */
	ZSET_ADDED,
	ZSET_UPDATED,
	ZSET_NAN, /* nothing was changed: the sum of two infinities */
};

/* Adds a member to the set at `e`, which is created if NULL, or changes its score. *score is the
 * given score and becomes the one that the member has now, where it is known. */
struct entry *mut_zset_add(struct shard *sh, unsigned db, const struct key *k, struct entry *e,
			   const void *member, uint64_t len, unsigned flags, double *score,
			   enum zset_added *ret);
/* Removes a member, and with the last one the key: then NULL. *ret_found may be false. */
struct entry *mut_zset_remove(struct shard *sh, unsigned db, const struct key *k, struct entry *e,
			      const void *member, uint64_t len, bool *ret_found);
/* Removes n members from `rank` on, which must be there. NULL if the key is gone. */
struct entry *mut_zset_remove_range(struct shard *sh, unsigned db, const struct key *k,
				    struct entry *e, uint64_t rank, uint64_t n);
/* Creates the key, which must be absent, with n > 0 members, in order and without duplicates. They
 * may lie in what this transaction removed. Long members that lie in `source`, a live entry of any
 * shard or NULL, need not be hashed again. */
struct entry *mut_zset_build(struct shard *sh, unsigned db, const struct key *k,
			     const struct zset_element *elements, uint64_t n,
			     const struct entry *source);

#endif
