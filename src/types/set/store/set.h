/* Looking into a set.
 *
 *   integers only       one block, sorted                    "intset"
 *   few short members   one pack                             "listpack"
 *   else                a block per member, in a dict        "hashtable"
 *
 * Worker only; changes nothing. `e` is a live entry that holds a set. What a function returns lies
 * in the arena until the set is changed, texts of numbers in the caller's memory.
 */
#ifndef BULKHEAD_TYPES_SET_STORE_SET_H
#define BULKHEAD_TYPES_SET_STORE_SET_H

#include <stdbool.h>
#include <stdint.h>

#include "bulkhead/base/num.h"
#include "bulkhead/base/rand.h"
#include "bulkhead/store/entry.h"
#include "bulkhead/store/shard.h"

/* What a member's text is, as far as somebody found out. */
enum set_kind { SET_KIND_UNKNOWN, SET_KIND_NUMBER, SET_KIND_TEXT };

/* A member, or what may be one. Number and hash are found out once, when they are first needed. */
struct set_member {
	const uint8_t *bytes; /* the text, also of a number */
	uint64_t len;
	enum set_kind kind;
	bool has_hash;
	int64_t number; /* if that is its kind */
	uint64_t hash;
};

static inline struct set_member set_member_of(const void *bytes, uint64_t len)
{
	return (struct set_member){ .bytes = bytes, .len = len };
}

uint64_t set_count(const struct entry *e);
bool set_holds(const struct entry *e, struct set_member *m);

/* Called with one member after the other; false ends the walk. */
typedef bool (*set_visit_fn)(struct set_member *m, void *arg);
/* Every member once; integers of an intset in ascending order. False if it was ended. */
bool set_each(const struct entry *e, set_visit_fn visit, void *arg);
/* One step of an iteration as dict_scan() does it; what is one block is visited as a whole. `visit`
 * must return true. */
uint64_t set_scan(const struct entry *e, uint64_t cursor, set_visit_fn visit, void *arg);
/* Any member, all equally likely; the text of a number is written to `digits`. */
struct set_member set_random(struct shard *sh, const struct entry *e, char digits[NUM_I64_MAX]);

/* A choice of `wanted` of the `left` members that a walk has still to meet. */
struct set_draw {
	struct rng rng;
	uint64_t wanted, left;
};

/* Decides on the next member. It is taken with the probability wanted / left, which gives every
 * choice the same chance. */
static inline bool set_draw_takes(struct set_draw *d)
{
	const bool is_taken = rng_below(&d->rng, d->left--) < d->wanted;
	d->wanted -= is_taken;
	return is_taken;
}

#endif
