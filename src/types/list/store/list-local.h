/* How a list of more than one pack lies in the arena, and changing it. For the store's own files.
 */
#ifndef BULKHEAD_TYPES_LIST_STORE_LIST_LOCAL_H
#define BULKHEAD_TYPES_LIST_STORE_LIST_LOCAL_H

#include "keyspace/value-local.h"

#include "bulkhead/store/replicated.h"
#include "types/list/store/list.h"

/* Returns true if the database's lists may have id packs. */
static inline bool db_holds_list_ids(unsigned db)
{
	return __builtin_expect(db >= BH_DBS, 0) &&
	       db == hidden_db(visible_db(db), HIDDEN_META + TYPE_LIST);
}

struct list_node {
	struct list_node *prev, *next;
	struct pack *pack; /* never empty */
};

struct list {
	struct value_head head;
	struct list_node *first, *last;
	uint64_t count, nodes; /* elements, nodes */
	/* Where defragmentation resumes: a node of this list, or NULL. */
	struct list_node *defrag_next;
	/* How often a node was freed while its elements stayed, which voids every list_mark. */
	uint64_t moves;
};

/* What Redis' setting list-max-listpack-size says. `fill` > 0: so many elements per pack; negative:
 * 4 KiB, 8 KiB … 64 KiB. Sizes are compared as Redis counts them. */
bool list_pack_is_within(int fill, uint64_t bytes, uint64_t count, unsigned divisor);
/* May a value of `len` bytes be added to the pack? */
bool list_pack_takes(const struct shard *sh, const struct pack *pk, uint64_t len);

/* All below are for the open transaction. list->count is not looked at and not changed: that is the
 * caller's. */

/* Must follow or precede each insertion, replacement or removal that begins at `index`. */
void list_note_change(struct shard *sh, const struct list *list, uint64_t index);
/* A list of the pack's elements, whose block it takes over; NULL: of none. */
struct list *list_create(struct shard *sh, struct pack *pk);
/* A new node behind `prev`, or at the head if that is NULL. Takes over the block. */
void list_add_node(struct shard *sh, struct list *list, struct list_node *prev, struct pack *pk);
/* The same at either end, after a pack that is full. */
void list_push_pack(struct shard *sh, struct list *list, bool at_head, struct pack *pk);
void list_push(struct shard *sh, struct list *list, bool at_head, const void *bytes, uint64_t len);
/* Inserts before `at` in the node, or at its end if that is NULL. */
void list_insert(struct shard *sh, struct list *list, struct list_node *node, const uint8_t *at,
		 const void *bytes, uint64_t len);
void list_replace(struct shard *sh, struct list *list, struct list_node *node, const uint8_t *at,
		  const void *bytes, uint64_t len);
/* Removes n elements, not all, of the `count` that there are. */
void list_cut(struct shard *sh, struct list *list, uint64_t count, uint64_t from, uint64_t n);
/* The same in one pack of either kind. */
void list_pack_cut(struct shard *sh, struct pack **pk, uint64_t offset, uint64_t n);
/* Takes the node out and frees it with its pack. */
void list_drop(struct shard *sh, struct list *list, struct list_node *node);
void list_count_move(struct shard *sh, struct list *list);
/* The pack moved. */
void list_node_set_pack(struct shard *sh, struct list_node *node, struct pack *pk);

/* ---- methods for value_list.c ---- */

bool list_direct_count(const struct read_entry *e, uint64_t *ret);
bool list_direct_range(const struct read_entry *e, const struct read_range *r,
		       struct read_element *ret);

#endif
