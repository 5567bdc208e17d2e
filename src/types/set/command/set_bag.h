/* Members of several sets without duplicates, in private memory, in the order they came. The sets
 * must not change meanwhile.
 */
#ifndef BULKHEAD_TYPES_SET_COMMAND_SET_BAG_H
#define BULKHEAD_TYPES_SET_COMMAND_SET_BAG_H

#include "types/set/command/set_common.h"

struct bag_item {
	const uint8_t *bytes; /* NULL: a number, as its text need not stay where it is */
	union {
		uint64_t len;
		int64_t number;
	};
	uint32_t hash;
	bool is_gone;
};

struct bag {
	struct exec *x;
	struct bag_item *items;
	uint32_t *slots; /* index of an item + 1; 0: free */
	uint64_t used;   /* items, with those that are gone */
	uint64_t count;
	uint64_t cap; /* of items; twice as many slots */
};

void bag_init(struct bag *b, struct exec *x);
void bag_fini(struct bag *b);
/* Both are set_visit_fn with the bag as argument. False: there is no memory for more members, and
 * the command's reply is that error. */
bool bag_add(struct set_member *m, void *arg);
bool bag_remove(struct set_member *m, void *arg);
/* Each member, until `visit` returns false. */
bool bag_each(const struct bag *b, set_visit_fn visit, void *arg);

#endif
