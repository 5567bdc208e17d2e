/* Where the parts of a sorted set lie. For the store's own files. */
#ifndef BULKHEAD_TYPES_ZSET_STORE_ZSET_LOCAL_H
#define BULKHEAD_TYPES_ZSET_STORE_ZSET_LOCAL_H

#include "bulkhead/store/dict.h"
#include "keyspace/value-local.h"
#include "replication/dots-local.h"
#include "types/zset/store/zset.h"

struct zset_member {
	double score;
	uint32_t len;
	uint8_t bytes[]; /* followed by the dot, if the set has dots */
};
enum { ZSET_MEMBER_HEAD = offsetof(struct zset_member, bytes) };

static inline void *zset_member_slot(struct zset_member *m)
{
	return m->bytes + m->len;
}

/* An item of the tree. */
struct zset_item {
	double score;
	struct zset_member *member;
};

struct zset {
	struct value_head head;
	struct otree order;
	struct dict members;
};

extern const struct otree_type zset_order_type; /* items; its keys are struct zset_element */
extern const struct dict_type zset_member_type;

/* Longest text of a score. */
enum { ZSET_SCORE_TEXT_MAX = 32 };
size_t zset_score_text(double score, char out[ZSET_SCORE_TEXT_MAX]);
/* The score of the element at `at`, which holds one. */
double zset_pack_score(const uint8_t *at);
/* Returns the first pair whose score is at least `score`, or NULL, and how many precede it. */
const uint8_t *zset_pack_seek(const struct pack *pk, double score, uint64_t *ret_rank);
/* The pair at `at`. A number's text is written to `digits`. */
struct zset_element zset_pack_element(const struct pack *pk, const uint8_t *at,
				      char digits[PACK_DIGITS_MAX]);

struct zset_member *zset_find_member(const struct zset *z, const void *bytes, uint64_t len);
struct zset_element zset_member_element(const struct zset_member *m);

/* A new member in a new block, put into both tables. `hash` is hash_bytes() of its name. */
struct zset_member *zset_tree_add(struct shard *sh, struct zset *z,
				  const struct zset_element *element, uint64_t hash);
/* A set of n elements, in order, in new blocks. `source` may hold them, or is NULL. Here and
 * above, new members have the dot 0. */
struct zset *zset_tree_build(struct shard *sh, const struct zset_element *elements, uint64_t n,
			     const struct zset *source, bool has_dots);

/* ---- methods for value_zset.c ---- */

bool zset_direct_count(const struct read_entry *e, uint64_t *ret);
bool zset_direct_range(const struct read_entry *e, const struct read_range *r,
		       struct read_element *ret);

/* Skips a member and its score. */
static inline const uint8_t *next_pair(const struct pack *pk, const uint8_t *at)
{
	return pack_next(pk, pack_next(pk, at));
}

#endif
