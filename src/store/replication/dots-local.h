/* Where dots (store/dots.h) are stored.
 *
 *   pack, intset   in a dot array (dot_array.h), which the entry points to
 *   table, tree    in the 8 bytes after each element, unaligned, if value_head.has_dots is set
 *
 * So code that only reads elements is the same with and without dots. A slot is the place of one
 * dot; it is valid until the value changes. Functions that take a shard run in its transaction.
 */
#ifndef BULKHEAD_STORE_REPLICATION_DOTS_LOCAL_H
#define BULKHEAD_STORE_REPLICATION_DOTS_LOCAL_H

#include "bulkhead/store/replicated.h"
#include "bulkhead/store/tx.h"
#include "keyspace/entry-local.h"
#include "keyspace/keyspace-local.h"
#include "keyspace/value-local.h"
#include "replication/dot_array.h"

struct dot_slot {
	void *at;       /* in a table or tree; NULL in a dot array */
	uint32_t index; /* there, among `count` */
	uint32_t count;
};

static inline struct dot_slot dot_slot_at(void *at)
{
	return (struct dot_slot){ .at = at };
}

static inline struct dot_slot dot_slot_in_array(uint32_t index, uint32_t count)
{
	return (struct dot_slot){ .index = index, .count = count };
}

/* Returns true if elements written to this database get dots. */
static inline bool dots_are_on(const struct shard *sh, unsigned db)
{
	const unsigned membership = keyspace_root_of(sh)->member.membership;
	return __builtin_expect(membership != 0, 0) && !(membership & MEMBERSHIP_PLAIN) &&
	       db_holds_data(db);
}

/* Returns the bytes that follow each element of a table or tree. */
static inline uint64_t dot_bytes(const struct value_head *head)
{
	return head->has_dots ? DOT_BYTES : 0;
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
	/* Returns the element's dot in a value that has dots, or 0 if it is absent. */
	uint64_t (*find_dot)(const struct entry *e, const void *member, uint64_t len);
	/* Both call dots_visit(): for every element, and for one bucket of a table. */
	void (*each)(const struct entry *e, struct element_walk *w);
	uint64_t (*scan)(const struct entry *e, uint64_t cursor, struct element_walk *w);
	/* Copies a table with or without slots, which are 0. */
	void *(*copy_table)(struct shard *sh, const void *table, bool has_dots);
};

#define ELEMENT_METHODS(count_, find_dot_, each_, scan_, copy_table_) \
	.count = &(count_), .find_dot = &(find_dot_), .each = &(each_), .scan = &(scan_), \
	.copy_table = &(copy_table_)

/* Fills in the element's dot and passes it to the walk's visitor. */
void dots_visit(struct element_walk *w, struct element *el);
/* find_dot() for a pack with `width` entries per element. */
uint64_t dots_find_in_pack(const struct entry *e, unsigned width, const void *member, uint64_t len);

/* ---- dots.c: values of any type ---- */

/* Gives an element the entry's stamp as its dot. The entry stays where it is. */
void dots_stamp(struct shard *sh, struct entry *e, struct dot_slot slot);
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
