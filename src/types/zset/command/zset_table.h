/* Members with scores that an operation collects in private memory: by bytes while they come in,
 * in order at the end. */
#ifndef BULKHEAD_TYPES_ZSET_COMMAND_ZSET_TABLE_H
#define BULKHEAD_TYPES_ZSET_COMMAND_ZSET_TABLE_H

#include "types/zset/store/zset.h"
#include "util/util.h"

struct zset_table_slot;

struct zset_table {
	struct zset_element *elements; /* as they came; sorted after zset_table_sort() */
	uint64_t n, cap;
	struct zset_table_slot *slots; /* NULL: members are not looked for */
	uint64_t mask;
	struct kept_texts texts;
};

/* With `finds` members are found by their bytes until the table is sorted. */
void zset_table_init(struct zset_table *t, bool finds);
void zset_table_fini(struct zset_table *t);
/* The member's element, added with its score if it was not there; *ret_is_new. The bytes are copied
 * if they do not lie in the arena. Elements move when others are added. */
struct zset_element *zset_table_get(struct zset_table *t, const struct zset_element *member,
				    bool *ret_is_new);
/* Adds a member that is not there. */
void zset_table_add(struct zset_table *t, const struct zset_element *member);
void zset_table_sort(struct zset_table *t);

#endif
