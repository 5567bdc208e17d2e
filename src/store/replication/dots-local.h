/* Where dots (store/dots.h) are stored.
 *
 *   pack, intset   in a dot array: a separate block, in element order, that the entry points to
 *   table, tree    in the 8 bytes after each element, unaligned, if value_head.has_dots is set
 *
 * So code that only reads elements is the same with and without dots. A slot is the address of one
 * dot; it is valid until the value changes. Functions that take a shard run in its transaction.
 */
#ifndef BULKHEAD_STORE_REPLICATION_DOTS_LOCAL_H
#define BULKHEAD_STORE_REPLICATION_DOTS_LOCAL_H

#include "bulkhead/store/replicated.h"
#include "bulkhead/store/tx.h"
#include "keyspace/entry-local.h"
#include "keyspace/keyspace-local.h"
#include "keyspace/value-local.h"

enum { DOT_BYTES = sizeof(uint64_t) };

/* Returns true if elements written to this database get dots. */
static inline bool dots_are_on(const struct shard *sh, unsigned db)
{
	return __builtin_expect(keyspace_root_of(sh)->member.membership != 0, 0) &&
	       db_holds_data(db);
}

/* Returns the bytes that follow each element of a table or tree. */
static inline uint64_t dot_bytes(const struct value_head *head)
{
	return head->has_dots ? DOT_BYTES : 0;
}

static inline uint64_t dot_load(const void *slot)
{
	uint64_t dot;
	memcpy(&dot, slot, sizeof(dot));
	return dot;
}

/* Writes a slot that needs no undo record. */
static inline void dot_init(void *slot, uint64_t dot)
{
	memcpy(slot, &dot, DOT_BYTES);
}

static inline void dot_store(struct shard *sh, void *slot, uint64_t dot)
{
	tx_touch(sh, slot, DOT_BYTES);
	dot_init(slot, dot);
}

/* ---- types whose elements carry dots ---- */

struct element;
struct element_walk;

struct element_ops {
	/* Returns the number of elements of a value that is one block. */
	uint64_t (*count)(enum value_encoding encoding, const void *block);
	/* Returns the element's slot in a value that has dots, or NULL if it is absent. */
	const void *(*find_slot)(const struct entry *e, const void *member, uint64_t len);
	/* Both call dots_visit(): for every element, and for one bucket of a table. */
	void (*each)(const struct entry *e, struct element_walk *w);
	uint64_t (*scan)(const struct entry *e, uint64_t cursor, struct element_walk *w);
	/* Copies a table with or without slots, which are 0. */
	void *(*copy_table)(struct shard *sh, const void *table, bool has_dots);
};

#define ELEMENT_METHODS(count_, find_slot_, each_, scan_, copy_table_) \
	.count = &(count_), .find_slot = &(find_slot_), .each = &(each_), .scan = &(scan_), \
	.copy_table = &(copy_table_)

/* Fills in the element's dot and passes it to the walk's visitor. */
void dots_visit(struct element_walk *w, struct element *el);
/* find_slot() for a pack with `width` entries per element. */
const void *dots_find_in_pack(const struct entry *e, unsigned width, const void *member,
			      uint64_t len);

/* ---- dot_array.c: `count` is the length before the change, and the array may move ---- */

/* Opens a gap and returns its slot, for dot_store(). *dots may be NULL if count is 0. */
uint64_t *dot_array_insert(struct shard *sh, uint64_t **dots, uint64_t count, uint64_t index);
void dot_array_remove(struct shard *sh, uint64_t **dots, uint64_t count, uint64_t index,
		      uint64_t n);
/* `dots` may be NULL. */
void dot_array_free(struct shard *sh, uint64_t *dots);

/* ---- dots.c: values of any type ---- */

/* Returns the length that the value's dot array has or would have; 0 if it cannot have one. */
uint64_t dots_array_length(const struct entry_plan *plan);
/* Adds slots, all 0, to the plan's value or removes them, as `db` requires, and frees what that
 * replaces. Returns true if it changed the plan. */
bool dots_adapt(struct shard *sh, unsigned db, struct entry_plan *plan);
/* The same for a stored value. Returns the entry, which may have moved. */
struct entry *dots_adapt_entry(struct shard *sh, unsigned db, const struct key *k, struct entry *e);
/* Like mut_place(), for a value that is written whole: every element gets the entry's new stamp as
 * its dot. `is_new` says that the caller has just allocated the value, so it needs no undo. */
struct entry *dots_place_whole(struct shard *sh, unsigned db, const struct key *k,
			       struct entry *old, struct entry_plan *plan, bool is_new);

#endif
