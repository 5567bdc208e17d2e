/* Looking into a sorted set: members in the order of (score, bytes), each with its rank.
 *
 *   few short members   one pack: member, score, member, score …       "listpack"
 *   else                a block per member, in a dict by its bytes and
 *                       in an ordered tree by score and bytes          "skiplist"
 *
 * All ranges are ranges of ranks: how many members are before a bound tells where it lies.
 *
 * Worker only; changes nothing. `e` is a live entry that holds a sorted set. What a function
 * returns lies in the arena until the set is changed, numbers in a pack in the caller's memory.
 */
#ifndef BULKHEAD_TYPES_ZSET_STORE_ZSET_H
#define BULKHEAD_TYPES_ZSET_STORE_ZSET_H

#include <stdbool.h>
#include <stdint.h>

#include "bulkhead/store/entry.h"
#include "bulkhead/store/otree.h"
#include "bulkhead/store/pack.h"

struct zset_element {
	const uint8_t *bytes;
	uint64_t len;
	double score; /* not NaN */
};

/* A place between members. By score: before, or with `is_after` behind, all members of that score.
 * By bytes: the same for the member of these bytes, in a set whose members have one score;
 * `infinity` is -1 or 1 for the very ends. */
struct zset_bound {
	bool is_lex, is_after;
	int infinity;
	double score;
	const uint8_t *bytes;
	uint64_t len;
};

uint64_t zset_count(const struct entry *e);
bool zset_score(const struct entry *e, const void *member, uint64_t len, double *ret_score);
bool zset_rank(const struct entry *e, const void *member, uint64_t len, uint64_t *ret_rank,
	       double *ret_score);
/* How many members are before the bound. */
uint64_t zset_before(const struct entry *e, const struct zset_bound *bound);

/* A walk through the members. */
struct zset_iter {
	const struct pack *pack; /* NULL: a tree */
	const uint8_t *at;       /* the member that comes next; NULL: none */
	struct otree_pos pos;
	bool is_reverse;
	char digits[PACK_DIGITS_MAX];
};
/* From the member of that rank on, upwards or downwards. */
void zset_iter_init(struct zset_iter *it, const struct entry *e, uint64_t rank, bool is_reverse);
/* The next member; false at the end. */
bool zset_iter_next(struct zset_iter *it, struct zset_element *ret);

/* One step of an iteration as dict_scan() does it; a pack is visited as a whole. */
uint64_t zset_scan(const struct entry *e, uint64_t cursor,
		   void (*visit)(const struct zset_element *element, void *arg), void *arg);

/* Negative, 0 or positive as a is before b. */
int zset_compare(const struct zset_element *a, const struct zset_element *b);
/* By bytes alone. */
int zset_compare_bytes(const void *a, uint64_t a_len, const void *b, uint64_t b_len);

#endif
