/* Lists, for looking: one pack while small ("listpack"), else a chain of packs ("quicklist").
 * Changes are in mutate_list.h. Worker only; nothing here changes anything.
 */
#ifndef BULKHEAD_TYPES_LIST_STORE_LIST_H
#define BULKHEAD_TYPES_LIST_STORE_LIST_H

#include <stdbool.h>
#include <stdint.h>

#include "bulkhead/store/pack.h"
#include "types/list/store/id_pack.h"

struct entry;
struct list;
struct list_node;

/* An element of a list. Good until the list is changed. */
struct list_place {
	const struct list_node *node; /* NULL: the list is one pack */
	const struct pack *pack;      /* that holds it */
	const uint8_t *at;            /* in there; NULL in an id pack, which no client's list has */
	uint64_t index;               /* from the head */
	struct id_cursor cursor;      /* in an id pack */
};

/* pack_text() for a place in a pack of either kind. */
static inline const uint8_t *list_text(const struct list_place *place, char digits[PACK_DIGITS_MAX],
				       uint64_t *ret_len)
{
	if (place->at != NULL)
		return pack_text(place->at, digits, ret_len);
	*ret_len = packed_id_format(place->cursor.id, digits);
	return (const uint8_t *)digits;
}

/* A node from which a walk can go on after the list has changed, without seeking from an end. It is
 * taken and used between transactions. Its holder reports every change with list_mark_follow(). */
struct list_mark {
	const struct list_node *node; /* NULL: void */
	uint64_t index;               /* of the node's first element */
	uint64_t moves;
};

/* `e` is the live entry of a list. */
uint64_t list_count(const struct entry *e);
/* Element `index`, negative ones from the end; walks pack by pack from the nearer end. False: there
 * is none. */
bool list_seek(const struct entry *e, int64_t index, struct list_place *ret);
/* list_seek() in a list that may be in the middle of a change; `count` are its elements. */
bool list_seek_in(const struct pack *pk, const struct list *list, uint64_t count, int64_t index,
		  struct list_place *ret);
/* Returns an element that is there. Within a transaction, this and mut_list_remove() also walk from
 * the element sought last, so edits in order take linear time. The list is this shard's. */
struct list_place list_place_at(struct shard *sh, const struct entry *e, uint64_t index);
struct list_mark list_mark_at(const struct entry *e, const struct list_place *place);
/* At `index`, so many elements were removed and then so many inserted. */
void list_mark_follow(struct list_mark *mark, uint64_t index, uint64_t removed, uint64_t inserted);
/* list_seek() forwards from the mark. False: the mark is void, or there is no such element. */
bool list_seek_from(const struct entry *e, const struct list_mark *mark, uint64_t index,
		    struct list_place *ret);
/* To the neighbour. False, and the place stays: there is none. */
bool list_next(struct list_place *place);
bool list_prev(struct list_place *place);
/* To the first element of the next pack; place->index is not kept up. */
bool list_next_pack(struct list_place *place);
/* In a sorted list, finds the first element for which compare() is not negative. Searches from both
 * ends at once, or from one end and where list_place_at() was. Returns false if there is none. */
bool list_lower_bound(struct shard *sh, const struct entry *e,
		      int (*compare)(const struct list_place *element, const void *key),
		      const void *key, struct list_place *ret);

#endif
