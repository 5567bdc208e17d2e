/* Hash table in the arena: linear hashing over 64-byte buckets, so it grows and shrinks one bucket
 * at a time (no rehash pause, no second table), and a reader needs no help from the writer.
 *
 *   bucket = 11 tag bytes + control byte, 11 arena offsets (the last one links an overflow)
 *
 * Items are blocks of the same arena; what an item is and how its key compares is the dict_type's
 * matter. Which buckets an item can lie in is a function of its hash alone, so scan cursors survive
 * growth, shrinking and restarts: a cursor is a position in bit-reversed hash order, and
 * dict_scan() has Redis' guarantee (an item present during the whole iteration is returned at least
 * once).
 *
 * Worker only. Functions that take the shard change the table and run in the open transaction.
 */
#ifndef BULKHEAD_STORE_DICT_H
#define BULKHEAD_STORE_DICT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "bulkhead/store/shard.h"

/* Cursors are below 1 << DICT_CURSOR_BITS; the bits above are the caller's. */
enum { DICT_CURSOR_BITS = 48 };

struct dict {
	uint64_t count;
	uint32_t level; /* 2^level buckets before the current round of splits */
	uint32_t split; /* next bucket to split; 2^level + split buckets in all */
	void *table; /* the buckets; with directory_cap != 0 a directory of segments; NULL: none */
	uint32_t directory_cap; /* entries of the directory */
	uint32_t pad0;
	uint64_t chained; /* overflow buckets */
};
_Static_assert(sizeof(struct dict) == 40, "embedded in arena structures");

struct dict_type {
	uint64_t (*hash)(const void *item);
	bool (*equal)(const void *item, const void *key, size_t len);
};

void dict_init(struct dict *d); /* in fresh memory: no touch */
/* The same in a block of the open transaction, for many items: what goes into the table in this
 * transaction leaves nothing to undo, as long as it is the last one that was made so. */
void dict_init_new(struct shard *sh, struct dict *d);
/* Gives a table that dict_init_new() has just made the buckets for n items. Growing to that size
 * would hold several times as much memory until the commit. */
void dict_reserve(struct shard *sh, struct dict *d, uint64_t n);
/* Frees the buckets, not the items. Takes time in proportion to the table. */
void dict_destroy(struct shard *sh, struct dict *d);

/* Pure: changes nothing. */
void *dict_find(const struct dict *d, const struct dict_type *type, uint64_t hash, const void *key,
		size_t len);
/* Is this very pointer in the table under this hash? Does not look at the item. */
bool dict_holds(const struct dict *d, uint64_t hash, const void *item);
/* The item must not be in the table. */
void dict_insert(struct shard *sh, struct dict *d, const struct dict_type *type, uint64_t hash,
		 void *item);
/* Inserts a copy of `original`, whose key has `key_len` bytes. A long key is not hashed if `from`
 * holds the original and has at least as many buckets. `from` may be NULL or in another arena, and
 * `original` is only compared. */
void dict_insert_copy(struct shard *sh, struct dict *d, const struct dict_type *type, void *item,
		      const struct dict *from, const void *original, uint64_t key_len);
/* Fills a table that dict_init_new() has just made with a copy of each item of `from`, which may be
 * in another arena. Hashes nothing. */
void dict_copy(struct shard *sh, struct dict *d, const struct dict *from,
	       void *(*copy)(const void *item, void *arg), void *arg);
/* Replaces the pointer `old_item`, which must be there, by `new_item` (same key). */
void dict_replace(struct shard *sh, struct dict *d, uint64_t hash, const void *old_item,
		  void *new_item);
/* Removes the pointer `item`, which must be there; the item itself stays the caller's. */
void dict_remove(struct shard *sh, struct dict *d, uint64_t hash, const void *item);
/* Takes one whole bucket with its items out of the table, for emptying it in bounded steps; `visit`
 * (may be NULL) gets the items. Returns how many, and false in *ret_more when nothing is left of
 * the table. */
size_t dict_shed(struct shard *sh, struct dict *d, void (*visit)(void *item, void *arg), void *arg,
		 bool *ret_more);

/* Memory of the table itself, without the items. */
uint64_t dict_bytes(const struct dict *d);

/* Calls visit for every item of the bucket at `cursor` and returns the next cursor, 0 when done.
 * Pure. */
uint64_t dict_scan(const struct dict *d, uint64_t cursor, void (*visit)(void *item, void *arg),
		   void *arg);
/* A whole scan of a table that does not change meanwhile: visits each item once. */
void dict_each(const struct dict *d, void (*visit)(void *item, void *arg), void *arg);
/* Where in that order an item of this hash lies: a scan that has come to a cursor has visited what
 * lies before it, and nothing else but items that came to lie in a bucket with such. */
uint64_t dict_position(uint64_t hash);
/* Some item, uniformly chosen but for tables of very unusual shape, or NULL if empty. `rnd` is a
 * random number. */
void *dict_random(const struct dict *d, uint64_t rnd);
/* Up to `n` items from a random place (for eviction sampling); returns how many. */
size_t dict_sample(const struct dict *d, uint64_t rnd, void **out, size_t n);

/* What dict_verify() asks before it looks at memory that a pointer names; each may be NULL. */
struct dict_check {
	bool (*block)(const void *ptr, uint64_t bytes, void *arg); /* a block of the table itself */
	bool (*item)(void *item, void *arg);
	void *arg;
};
/* Structural check of a table that may be damaged; false with a static reason. */
bool dict_verify(const struct dict *d, const struct dict_type *type, const struct dict_check *check,
		 const char **ret_why);

#endif
