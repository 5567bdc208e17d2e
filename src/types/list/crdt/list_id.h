/* Ids of list elements: unique, immutable and densely ordered, so an element finds its place
 * without its neighbours and a removed one leaves nothing behind.
 *
 * Ids compare as the byte strings
 *
 *   prefix | direction | dot | ordinal      big endian; dot and ordinal inverted if descending
 *
 * A new dot is above all known ones, so a push needs no prefix: it is ascending at the tail and
 * descending at the head. An insertion gets a prefix between its neighbours, which further
 * insertions at either end of that run share.
 *
 * Pure functions.
 */
#ifndef BULKHEAD_TYPES_LIST_CRDT_LIST_ID_H
#define BULKHEAD_TYPES_LIST_CRDT_LIST_ID_H

#include "bulkhead/crdt/wire.h"

struct list_id {
	struct slice prefix;
	bool is_descending;
	uint64_t dot;       /* of the insertion */
	uint64_t ordinal;   /* among elements with the same dot */
	uint64_t set_stamp; /* of the last LSET, or 0; not compared */
};

int list_id_compare(const struct list_id *a, const struct list_id *b);
/* Returns an id between two others; NULL stands for an end of the list. Its prefix lies in
 * `scratch` or in a neighbour's. */
struct list_id list_id_between(const struct list_id *left, const struct list_id *right,
			       uint64_t dot, struct buf *scratch);

/* Appends the byte string that the id compares as. */
void list_id_put_ordered(struct buf *out, const struct list_id *id);
/* Returns false if the bytes are no such string. The prefix lies in them. */
bool list_id_read_ordered(struct slice bytes, struct list_id *ret);

void wire_put_list_id(struct buf *out, const struct list_id *id);
struct list_id wire_list_id(struct wire *in);

#endif
