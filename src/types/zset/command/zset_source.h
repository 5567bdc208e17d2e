/* Sorted sets and sets as inputs of one operation: a set's members have the score 1. */
#ifndef BULKHEAD_TYPES_ZSET_COMMAND_ZSET_SOURCE_H
#define BULKHEAD_TYPES_ZSET_COMMAND_ZSET_SOURCE_H

#include "types/zset/command/zset_args.h"

struct zset_source {
	const struct entry *e; /* NULL: an absent key */
	uint64_t count;
	double weight;
	uint32_t place; /* among the arguments */
};

/* False after WRONGTYPE. */
bool zset_source_open(struct exec *x, uint32_t arg, struct zset_source *ret);
bool zset_source_find(const struct zset_source *s, const struct zset_element *member,
		      double *ret_score);

/* Every member once; its bytes hold until the function returns. False ends the walk. */
typedef bool (*zset_source_fn)(const struct zset_element *member, void *arg);
void zset_source_each(const struct zset_source *s, zset_source_fn visit, void *arg);

#endif
