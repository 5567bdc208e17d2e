/* How sets are stored. For the set's own files; src/rdb reads intsets by the functions here. */
#ifndef BULKHEAD_TYPES_SET_STORE_SET_LOCAL_H
#define BULKHEAD_TYPES_SET_STORE_SET_LOCAL_H

#include "bulkhead/store/dict.h"
#include "bulkhead/store/pack.h"
#include "keyspace/value-local.h"
#include "replication/dots-local.h"
#include "types/set/store/set.h"

/* ---- intset.c ---- */

/* Integers in ascending order, each as its signed distance from a base (ADR 208). Without a base
 * and with a width of 2, 4 or 8 it is plain, which is the form of images. */
struct intset {
	uint32_t count;
	uint8_t width;      /* of a distance: 1 to 8 */
	uint8_t base_bytes; /* 8, or 0 if the base is 0 */
	uint16_t zero;
	uint8_t data[]; /* the base, then the distances */
};
_Static_assert(sizeof(struct intset) == 8, "header");

/* However many the setting allows: adding one costs time, and undo, in proportion to their
 * number. */
enum { INTSET_COUNT_MAX = 1 << 15 };

struct intset *intset_create(struct shard *sh);
/* With room for so many numbers near that one. */
struct intset *intset_create_for(struct shard *sh, uint64_t count, int64_t number);
/* Returns the bytes that are in use. */
uint64_t intset_bytes(const struct intset *set);
int64_t intset_at(const struct intset *set, uint32_t index);
/* Where the number is, or (false) would be. */
bool intset_find(const struct intset *set, int64_t number, uint32_t *ret_index);
/* At the place that intset_find() told. The block may move, and then gets room for `expected`
 * numbers, or for a few more than there are. */
void intset_insert(struct shard *sh, struct intset **set, uint32_t index, int64_t number,
		   uint64_t expected);
void intset_remove(struct shard *sh, struct intset **set, uint32_t index);
bool intset_is_plain(const struct intset *set);
/* These two need a set that is not empty. The second may replace its block. */
void intset_append_plain(const struct intset *set, struct buf *out);
struct intset *intset_shorten(struct shard *sh, struct intset *set);
/* Is what lies in a block of `usable` bytes an intset? Trusts nothing. */
bool intset_verify(const struct intset *set, uint64_t usable);

/* ---- set_table.c ---- */

struct set_table {
	struct value_head head;
	struct dict dict; /* of struct set_item */
};

/* One member: its length in a byte, or 0xff and four bytes, its text, and its dot if the table
 * has dots. */
struct set_item {
	uint8_t len;
	uint8_t rest[];
};
enum { SET_ITEM_LEN_LONG = 0xff };

extern const struct dict_type set_dict_type;

struct set_table *set_table_create(struct shard *sh, bool has_dots);
/* The dots of the copy are 0. */
void *set_table_copy(struct shard *sh, const void *table, bool has_dots);
void *set_item_slot(const struct set_item *item);
struct set_member set_item_member(const struct set_item *item);
/* Is what lies in a block of `usable` bytes an item? Trusts nothing. */
bool set_item_verify(const struct set_item *item, uint64_t usable);
struct set_item *set_table_find(const struct set_table *t, struct set_member *m);
/* Must not be in it yet. A table without dots ignores `dot`. */
void set_table_insert(struct shard *sh, struct set_table *t, struct set_member *m, uint64_t dot);
/* Takes an item out and frees it; it stays readable until the end of the transaction. */
void set_table_remove(struct shard *sh, struct set_table *t, uint64_t hash, struct set_item *item);
/* Shows the members of the draw to `visit`. Returns false as soon as that does. */
bool set_table_each_drawn(const struct set_table *t, struct set_draw draw, set_visit_fn visit,
			  void *arg);
/* Leaves only those members in the table, and returns a new one with the others. No member is
 * copied, and none needs undo. */
struct set_table *set_table_split(struct shard *sh, struct set_table *t, struct set_draw draw);

/* ---- set.c: values that are not, or not yet, in an entry ---- */

/* True if the text is an integer, which `number` then is. */
bool set_member_number(struct set_member *m);
uint64_t set_member_hash(struct set_member *m);
uint64_t set_value_count(enum value_encoding encoding, const void *value);
bool set_value_each(enum value_encoding encoding, const void *value, set_visit_fn visit, void *arg);
/* Where a member is: one of the three. */
struct set_place {
	uint32_t index;
	const uint8_t *at;
	struct set_item *item;
};
bool set_value_find(enum value_encoding encoding, const void *value, struct set_member *m,
		    struct set_place *ret);
struct set_place set_value_random(struct shard *sh, enum value_encoding encoding,
				  const void *value);
struct set_member set_place_member(enum value_encoding encoding, const void *value,
				   const struct set_place *place, char digits[NUM_I64_MAX]);
/* The element of the pack, or NULL. */
const uint8_t *set_pack_find(const struct pack *pk, const struct set_member *m);

/* ---- methods for value_set.c ---- */

uint64_t intset_direct_bytes(const struct read_entry *e);
bool set_direct_count(const struct read_entry *e, uint64_t *ret);

#endif
