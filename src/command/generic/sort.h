/* SORT: what the values are that its patterns name. */
#ifndef BULKHEAD_COMMAND_GENERIC_SORT_H
#define BULKHEAD_COMMAND_GENERIC_SORT_H

#include "bulkhead/base/num.h"
#include "exec/exec-local.h"
#include "types/hash/store/hash.h"

/* Where SORT finds a weight (BY) or an answer (GET) for an element: "weight_*" is a string,
 * "object_*->field" a field of a hash, "#" the element. The element takes the place of the first
 * '*'; a pattern without one names nothing. */
struct sort_pattern {
	struct arg head, tail; /* of the key: before and behind the element */
	struct arg field;      /* len 0: none */
	bool is_element, has_place;
};

/* A value as it was found. The bytes lie in the arena, or in this struct itself, so it is never
 * copied. */
struct sort_value {
	const uint8_t *bytes;
	uint64_t len;
	bool is_expanded; /* the bytes last only until the next value is found */
	struct hash_item item;
	char digits[NUM_I64_MAX];
};

struct sort_pattern sort_pattern_of(const struct arg *a);

/* The value for an element, whose bytes do not lie in `name`, room for the key's name. False: there
 * is none. */
bool sort_find(struct exec *x, const struct sort_pattern *p, const void *element, uint64_t len,
	       struct buf *name, struct sort_value *ret);

#endif
