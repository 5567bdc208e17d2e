/* A sequence of blocks in the arena, each with a weight. It finds a block by rank or by the sum of
 * the weights before it, and gives that sum for a block, all in O(log n). Unlike an otree it needs
 * no keys, and a block keeps its address.
 *
 * It is a treap with parent pointers. Functions that take the shard run in the open transaction.
 * Those that return a block return NULL if there is none.
 */
#ifndef BULKHEAD_TYPES_JSON_STORE_ROPE_H
#define BULKHEAD_TYPES_JSON_STORE_ROPE_H

#include "bulkhead/store/shard.h"

struct defrag;
struct value_check;

/* The first member of each block. */
struct rope_link {
	struct rope_link *child[2], *parent;
	uint32_t priority, weight;
	struct rope_sums {
		uint32_t blocks, weight;
	} sums; /* of the subtree */
};

struct rope {
	struct rope_link *root;
};

struct rope_sums rope_sums(const struct rope *r);
void *rope_at(const struct rope *r, uint64_t rank);
/* Returns the block that covers *offset, and makes the offset relative to it. */
void *rope_seek(const struct rope *r, uint32_t *offset);
/* Returns the sum of the weights before a block. NULL stands for the end. */
uint32_t rope_offset(const struct rope *r, const void *block);
void *rope_next(const void *block);
/* NULL stands for the end. */
void *rope_previous(const struct rope *r, const void *block);

/* Links a new block before `next`, or at the end if that is NULL. */
void rope_insert(struct shard *sh, struct rope *r, void *block, uint32_t weight, void *next);
/* Unlinks the block and frees it. */
void rope_remove(struct shard *sh, struct rope *r, void *block);
void rope_set_weight(struct shard *sh, void *block, uint32_t weight);
/* Moves the block, if that is worthwhile. */
void rope_defrag(struct defrag *d, struct rope *r, void *block);

/* Claims the blocks, which have at least `bytes` each, and checks the links and sums. */
bool rope_check(struct value_check *c, const struct rope *r, uint64_t bytes);

#endif
