/* The dict's buckets: finding, adding and removing items, growing and shrinking. Worker only.
 *
 * Linear hashing (Litwin 1980): buckets 0 … 2^level + split. Growing splits bucket `split` into
 * itself and bucket split + 2^level by one more bit of the hash, then moves `split` on; shrinking
 * is the reverse. A table is never more than one bucket away from the size that its load asks for.
 *
 *   up to 64 buckets   table ─→ buckets
 *   more               table ─→ directory ─→ segments of 64   (the directory doubles by copying)
 *
 * The last segment, which may be the only one, is re-allocated every few buckets: there are a lot
 * of small tables (a partition of a shard has two per database), and room for growth would be most
 * of what they take.
 *
 * Buckets beyond the last one are dead memory, and so is a free slot. Either may have been alive
 * when the transaction began, so storing into one takes a touch all the same.
 *
 * A split has to hash its items again and so to look at each of them. They are prefetched together:
 * one wait for memory per split, not one per item.
 *
 * A copy of an item needs no hash. The original's tag and bucket number have all the bits of it
 * that a table with no more buckets uses.
 *
 * Panics: removing or replacing an item that is not there; an item outside the arena. */
#include "container/dict-local.h"

#include <string.h>
#include <sys/param.h>

#include "bulkhead/base/panic.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/tx.h"

/* Items per bucket, on average, over which the table grows and under which it shrinks. Splitting
 * later would save little, as chains take what buckets do not, and make lookups longer. */
enum { GROW_ITEMS = 9, SHRINK_ITEMS = 6 };
enum { DIRECTORY_CAP_MIN = 4 };
enum { BUCKET_SEARCH_BYTES = 128 }; /* hashing so many takes longer than searching a bucket */

/* --- chains --------------------------------------------------------------------------------- */

/* Made in the open transaction, so all its blocks are too: nothing in them needs a touch. */
static inline bool is_new(const struct shard *sh, const struct dict *d)
{
	return sh->new_dict.dict == d && sh->new_dict.tx == sh->tx.id;
}

static inline void touch_word(struct shard *sh, const struct dict *d, const uint64_t *word)
{
	if (!is_new(sh, d))
		tx_touch(sh, word, sizeof(*word));
}

static void touch_bucket(struct shard *sh, const struct dict *d, const struct dict_bucket *b)
{
	if (!is_new(sh, d))
		tx_touch(sh, b, sizeof(*b));
}

static void count_chained(struct shard *sh, struct dict *d, int by)
{
	touch_word(sh, d, &d->chained);
	d->chained += (uint64_t)by;
}

static bool fits_slot(const struct shard *sh, const void *item)
{
	uintptr_t offset = (uintptr_t)item - (uintptr_t)sh->arena;
	return offset < BH_ARENA_STRIDE && offset % (1 << DICT_ALIGN_SHIFT) == 0;
}

static void clear_tags(struct dict_bucket *b)
{
	memset(b, 0, offsetof(struct dict_bucket, low));
}

static void copy_slot(struct dict_bucket *to, unsigned to_slot, const struct dict_bucket *from,
		      unsigned from_slot)
{
	to->tag[to_slot] = from->tag[from_slot];
	dict_set_item(to, to_slot, dict_item(from, from_slot));
}

/* The full bucket `b` gets a successor, which takes the item out of the slot that names it. */
static struct dict_bucket *chain_extend(struct shard *sh, struct dict *d, struct dict_bucket *b)
{
	struct dict_bucket *next = arena_alloc(sh, sizeof(*next));
	clear_tags(next);
	copy_slot(next, 0, b, DICT_CHAIN_SLOT);
	b->tag[DICT_CHAIN_SLOT] = 0;
	b->is_chained = 1;
	dict_set_item(b, DICT_CHAIN_SLOT, next);
	count_chained(sh, d, 1);
	return next;
}

/* Returns the last bucket of a chain, touched. */
static struct dict_bucket *chain_open(struct shard *sh, struct dict *d, struct dict_bucket *b)
{
	while (b->is_chained)
		b = dict_next(b);
	touch_bucket(sh, d, b);
	return b;
}

/* Adds an item to `last`, the touched end of a chain, and returns the new end. */
static struct dict_bucket *chain_append(struct shard *sh, struct dict *d, struct dict_bucket *last,
					uint64_t tag, const void *item)
{
	uint64_t free = dict_match(last, 0);
	if (free == 0) {
		last = chain_extend(sh, d, last);
		free = dict_match(last, 0);
	}
	last->tag[dict_slot(free)] = (uint8_t)tag;
	dict_set_item(last, dict_slot(free), item);
	return last;
}

/* `last`, the end of a chain with one item left, goes; `before`, which named it, takes the item. */
static void chain_collapse(struct shard *sh, struct dict *d, struct dict_bucket *before,
			   struct dict_bucket *last)
{
	touch_bucket(sh, d, before);
	before->is_chained = 0;
	copy_slot(before, DICT_CHAIN_SLOT, last, dict_slot(dict_used(last)));
	arena_free(sh, last);
	count_chained(sh, d, -1);
}

/* Takes the item at (b, slot) out of the chain that begins at `main`; an item from the end of the
 * chain takes its place. */
static void chain_remove(struct shard *sh, struct dict *d, struct dict_bucket *main,
			 struct dict_bucket *b, unsigned slot)
{
	struct dict_bucket *last = main, *before = NULL;
	while (last->is_chained) {
		before = last;
		last = dict_next(last);
	}
	uint64_t used = dict_used(last);
	unsigned vacated = slot;
	if (b != last) {
		vacated = dict_slot(used);
		touch_bucket(sh, d, b);
		copy_slot(b, slot, last, vacated);
	}
	touch_word(sh, d, (const uint64_t *)(void *)last + vacated / sizeof(uint64_t));
	last->tag[vacated] = 0;
	used &= ~(1ull << vacated);
	if (before != NULL && (used & (used - 1)) == 0)
		chain_collapse(sh, d, before, last);
}

static bool chain_find_item(struct dict_bucket *main, uint64_t hash, const void *item,
			    struct dict_bucket **ret_bucket, unsigned *ret_slot)
{
	uint64_t tag = dict_tag(hash);
	for (struct dict_bucket *b = main; b != NULL; b = dict_next(b)) {
		for (uint64_t m = dict_match(b, tag); m != 0; m &= m - 1) {
			unsigned slot = dict_slot(m);
			if (dict_item(b, slot) == item) {
				*ret_bucket = b;
				*ret_slot = slot;
				return true;
			}
		}
	}
	return false;
}

static void chain_prefetch(const struct dict_bucket *b)
{
	for (; b != NULL; b = dict_next(b))
		for (uint64_t m = dict_used(b); m != 0; m &= m - 1)
			__builtin_prefetch(dict_item(b, dict_slot(m)));
}

/* Frees the buckets from `b` on, which are no main buckets. They stay readable until the commit. */
static void chain_free(struct shard *sh, struct dict *d, struct dict_bucket *b)
{
	for (; b != NULL; b = dict_next(b)) {
		arena_free(sh, b);
		count_chained(sh, d, -1);
	}
}

/* Moves the items of chain `from` whose hash has `bit` to the empty and touched bucket `to`. Both
 * chains are built anew, which takes one undo image instead of several per item. */
static void chain_split(struct shard *sh, struct dict *d, const struct dict_type *type,
			struct dict_bucket *from, struct dict_bucket *to, uint64_t bit)
{
	const struct dict_bucket old = *from;
	struct dict_bucket *ends[2] = { from, to }, *overflow = dict_next(from);
	chain_prefetch(from);
	chain_free(sh, d, overflow);
	touch_bucket(sh, d, from);
	clear_tags(from);
	for (const struct dict_bucket *b = &old; b != NULL;
	     b = b == &old ? overflow : dict_next(b)) {
		for (uint64_t m = dict_used(b); m != 0; m &= m - 1) {
			void *item = dict_item_near(b, dict_slot(m), from);
			struct dict_bucket **end = &ends[(type->hash(item) & bit) != 0];
			*end = chain_append(sh, d, *end, b->tag[dict_slot(m)], item);
		}
	}
}

/* Moves all items of chain `from` to chain `to` and frees the overflow buckets of `from`. */
static void chain_merge(struct shard *sh, struct dict *d, struct dict_bucket *from,
			struct dict_bucket *to)
{
	struct dict_bucket *end = chain_open(sh, d, to);
	for (struct dict_bucket *b = from; b != NULL; b = dict_next(b))
		for (uint64_t m = dict_used(b); m != 0; m &= m - 1)
			end = chain_append(sh, d, end, b->tag[dict_slot(m)],
					   dict_item(b, dict_slot(m)));
	chain_free(sh, d, dict_next(from));
}

/* --- room for buckets ----------------------------------------------------------------------- */

static void touch_place(struct shard *sh, struct dict *d)
{
	if (!is_new(sh, d))
		tx_touch(sh, &d->table, sizeof(d->table) + sizeof(d->directory_cap));
}

static struct dict_bucket **segment_at(struct dict *d, uint64_t segment)
{
	if (d->directory_cap == 0)
		return (struct dict_bucket **)&d->table;
	return (struct dict_bucket **)d->table + segment;
}

/* Puts a segment with room for n buckets in its place. */
static struct dict_bucket *segment_create(struct shard *sh, struct dict *d, uint64_t segment,
					  uint64_t n)
{
	struct dict_bucket **place = segment_at(d, segment);
	struct dict_bucket *buckets = arena_alloc(sh, dict_room(n) * sizeof(*buckets));
	if (!is_new(sh, d))
		tx_touch(sh, place, sizeof(*place));
	*place = buckets;
	return buckets;
}

/* The segment had `old_n` buckets and gets room for n; those that remain are copied. */
static void segment_resize(struct shard *sh, struct dict *d, uint64_t segment, uint64_t old_n,
			   uint64_t n)
{
	struct dict_bucket *old = *segment_at(d, segment);
	if (dict_room(n) == dict_room(old_n))
		return;
	struct dict_bucket *buckets = segment_create(sh, d, segment, n);
	memcpy(buckets, old, (n < old_n ? n : old_n) * sizeof(*buckets));
	arena_free(sh, old);
}

static void resize_directory(struct shard *sh, struct dict *d, uint32_t cap, uint64_t used)
{
	if (d->directory_cap != 0 && cap > d->directory_cap &&
	    arena_resize_inplace(sh, d->table, cap * sizeof(void *))) {
		touch_place(sh, d);
		d->directory_cap = cap;
		return;
	}
	void **directory = arena_alloc(sh, cap * sizeof(*directory));
	if (d->directory_cap == 0) {
		directory[0] = d->table;
	} else {
		memcpy(directory, d->table, used * sizeof(*directory));
		arena_free(sh, d->table);
	}
	touch_place(sh, d);
	d->table = directory;
	d->directory_cap = cap;
}

/* Makes bucket number `index`, the one behind the last, exist; it is empty. */
static struct dict_bucket *add_bucket(struct shard *sh, struct dict *d, uint64_t index)
{
	uint64_t segment = index >> DICT_SEGMENT_SHIFT;
	uint64_t n = index % DICT_SEGMENT_BUCKETS;
	if (n != 0) {
		segment_resize(sh, d, segment, n, n + 1);
	} else {
		if (segment == 1)
			resize_directory(sh, d, DIRECTORY_CAP_MIN, 1);
		else if (segment != 0 && segment == d->directory_cap)
			resize_directory(sh, d, d->directory_cap * 2, segment);
		(void)segment_create(sh, d, segment, 1);
	}
	struct dict_bucket *b = dict_bucket_at(d, index);
	touch_bucket(sh, d, b);
	clear_tags(b);
	return b;
}

/* Gives back what the table does not need now that `index`, which was its last bucket, is gone. */
static void trim_room(struct shard *sh, struct dict *d, uint64_t index)
{
	uint64_t segment = index >> DICT_SEGMENT_SHIFT;
	uint64_t n = index % DICT_SEGMENT_BUCKETS;
	if (n != 0) {
		segment_resize(sh, d, segment, n + 1, n);
		return;
	}
	void **directory = d->table;
	arena_free(sh, directory[segment]);
	if (segment == 1) {
		touch_place(sh, d);
		d->table = directory[0];
		d->directory_cap = 0;
		arena_free(sh, directory);
	} else if (segment * 4 <= d->directory_cap && d->directory_cap > DIRECTORY_CAP_MIN) {
		resize_directory(sh, d, d->directory_cap / 2, segment);
	}
}

static void touch_shape(struct shard *sh, struct dict *d)
{
	if (!is_new(sh, d))
		tx_touch(sh, &d->level, sizeof(d->level) + sizeof(d->split));
}

static void grow(struct shard *sh, struct dict *d, const struct dict_type *type)
{
	if (d->level == DICT_LEVEL_MAX)
		return;
	uint64_t low = d->split;
	uint64_t bit = 1ull << d->level;
	struct dict_bucket *to = add_bucket(sh, d, low + bit);
	chain_split(sh, d, type, dict_bucket_at(d, low), to, bit);
	touch_shape(sh, d);
	d->split++;
	if (d->split == bit) {
		d->level++;
		d->split = 0;
	}
}

/* The last bucket, which is not bucket 0, leaves the table. */
static void drop_last(struct shard *sh, struct dict *d)
{
	touch_shape(sh, d);
	if (d->split == 0) {
		d->level--;
		d->split = 1u << d->level;
	}
	d->split--;
	trim_room(sh, d, (1ull << d->level) + d->split);
}

static void shrink(struct shard *sh, struct dict *d)
{
	uint64_t last = dict_buckets(d) - 1;
	uint64_t bit = 1ull << (d->split != 0 ? d->level : d->level - 1);
	chain_merge(sh, d, dict_bucket_at(d, last), dict_bucket_at(d, last - bit));
	drop_last(sh, d);
}

/* --- the table ------------------------------------------------------------------------------ */

void dict_init(struct dict *d)
{
	*d = (struct dict){ 0 };
}

void dict_init_new(struct shard *sh, struct dict *d)
{
	dict_init(d);
	sh->new_dict.dict = d;
	sh->new_dict.tx = sh->tx.id;
}

static uint64_t buckets_for(uint64_t n)
{
	return n > 0 ? howmany(n, GROW_ITEMS) : 1;
}

void dict_reserve(struct shard *sh, struct dict *d, uint64_t n)
{
	const uint64_t buckets = buckets_for(n);
	const uint64_t segments = (buckets + DICT_SEGMENT_BUCKETS - 1) >> DICT_SEGMENT_SHIFT;
	BH_ASSERT(is_new(sh, d) && d->table == NULL && buckets <= 1ull << DICT_LEVEL_MAX);
	if (segments > 1) {
		for (d->directory_cap = DIRECTORY_CAP_MIN; d->directory_cap < segments;)
			d->directory_cap *= 2;
		d->table = arena_alloc(sh, d->directory_cap * sizeof(void *));
	}
	for (uint64_t at = 0; at < buckets; at += DICT_SEGMENT_BUCKETS) {
		const uint64_t count = MIN(buckets - at, (uint64_t)DICT_SEGMENT_BUCKETS);
		struct dict_bucket *b = segment_create(sh, d, at >> DICT_SEGMENT_SHIFT, count);
		for (uint64_t i = 0; i < count; i++)
			clear_tags(b + i);
	}
	d->level = 63 - (uint32_t)__builtin_clzll(buckets);
	d->split = (uint32_t)(buckets - (1ull << d->level));
}

void dict_destroy(struct shard *sh, struct dict *d)
{
	const uint64_t buckets = dict_buckets(d);
	if (buckets == 0)
		return;
	for (uint64_t i = 0; i < buckets; i++) {
		struct dict_bucket *main = dict_bucket_at(d, i);
		for (struct dict_bucket *b = dict_next(main); b != NULL; b = dict_next(b))
			arena_free(sh, b);
		if (i % DICT_SEGMENT_BUCKETS == 0)
			arena_free(sh, main);
	}
	if (d->directory_cap != 0)
		arena_free(sh, d->table);
	tx_touch(sh, d, sizeof(*d));
	dict_init(d);
}

uint64_t dict_bytes(const struct dict *d)
{
	uint64_t buckets = dict_buckets(d), full = buckets / DICT_SEGMENT_BUCKETS;
	uint64_t room = full * DICT_SEGMENT_BUCKETS + dict_room(buckets % DICT_SEGMENT_BUCKETS);
	return (room + d->chained) * sizeof(struct dict_bucket) + d->directory_cap * sizeof(void *);
}

void *dict_find(const struct dict *d, const struct dict_type *type, uint64_t hash, const void *key,
		size_t len)
{
	return dict_find_inline(d, type, hash, key, len);
}

bool dict_holds(const struct dict *d, uint64_t hash, const void *item)
{
	struct dict_bucket *b;
	unsigned slot;
	return d->count != 0 && chain_find_item(dict_bucket_of(d, hash), hash, item, &b, &slot);
}

void dict_insert(struct shard *sh, struct dict *d, const struct dict_type *type, uint64_t hash,
		 void *item)
{
	BH_ASSERT(fits_slot(sh, item));
	if (d->table == NULL)
		(void)add_bucket(sh, d, 0);
	(void)chain_append(sh, d, chain_open(sh, d, dict_bucket_of(d, hash)), dict_tag(hash), item);
	touch_word(sh, d, &d->count);
	d->count++;
	if (d->count > dict_buckets(d) * GROW_ITEMS)
		grow(sh, d, type);
}

/* Finds the item by its address, and returns the bits of its hash that its place shows. */
static bool find_place(const struct dict *d, const void *item, uint64_t *ret_hash)
{
	for (uint64_t i = 0; i < dict_buckets(d); i++) {
		for (struct dict_bucket *b = dict_bucket_at(d, i); b != NULL; b = dict_next(b)) {
			for (uint64_t m = dict_used(b); m != 0; m &= m - 1) {
				if (dict_item(b, dict_slot(m)) != item)
					continue;
				*ret_hash = (uint64_t)b->tag[dict_slot(m)] << DICT_TAG_SHIFT | i;
				return true;
			}
		}
	}
	return false;
}

void dict_insert_copy(struct shard *sh, struct dict *d, const struct dict_type *type, void *item,
		      const struct dict *from, const void *original, uint64_t key_len)
{
	uint64_t hash;
	if (from == NULL || key_len / BUCKET_SEARCH_BYTES < dict_buckets(from) ||
	    dict_buckets(d) > dict_buckets(from) || !find_place(from, original, &hash))
		hash = type->hash(item);
	dict_insert(sh, d, type, hash, item);
}

void dict_copy(struct shard *sh, struct dict *d, const struct dict *from,
	       void *(*copy)(const void *item, void *arg), void *arg)
{
	if (from->count == 0)
		return;
	dict_reserve(sh, d, MIN(from->count, dict_buckets(from) * GROW_ITEMS));
	for (uint64_t i = 0; i < dict_buckets(from); i++) {
		const struct dict_bucket *b = dict_bucket_at(from, i);
		struct dict_bucket *end = chain_open(sh, d, dict_bucket_of(d, i));
		for (chain_prefetch(b); b != NULL; b = dict_next(b)) {
			for (uint64_t m = dict_used(b); m != 0; m &= m - 1) {
				void *item = copy(dict_item(b, dict_slot(m)), arg);
				BH_ASSERT(fits_slot(sh, item));
				end = chain_append(sh, d, end, b->tag[dict_slot(m)], item);
			}
		}
	}
	d->count = from->count;
}

void dict_replace(struct shard *sh, struct dict *d, uint64_t hash, const void *old_item,
		  void *new_item)
{
	struct dict_bucket *b;
	unsigned slot;
	if (d->count == 0 || !chain_find_item(dict_bucket_of(d, hash), hash, old_item, &b, &slot))
		panic("dict: replacing %p, which is not in the table", old_item);
	BH_ASSERT(fits_slot(sh, new_item));
	touch_bucket(sh, d, b);
	dict_set_item(b, slot, new_item);
}

void dict_remove(struct shard *sh, struct dict *d, uint64_t hash, const void *item)
{
	struct dict_bucket *main = d->count != 0 ? dict_bucket_of(d, hash) : NULL;
	struct dict_bucket *b;
	unsigned slot;
	if (!chain_find_item(main, hash, item, &b, &slot))
		panic("dict: removing %p, which is not in the table", item);
	chain_remove(sh, d, main, b, slot);
	touch_word(sh, d, &d->count);
	d->count--;
	/* By the load afterwards, or a small table would grow again with its next item. */
	if (d->count < (dict_buckets(d) - 1) * SHRINK_ITEMS)
		shrink(sh, d);
}

size_t dict_shed(struct shard *sh, struct dict *d, void (*visit)(void *item, void *arg), void *arg,
		 bool *ret_more)
{
	uint64_t buckets = dict_buckets(d);
	size_t n = 0;
	*ret_more = buckets > 1;
	if (buckets == 0)
		return 0;
	struct dict_bucket *main = dict_bucket_at(d, buckets - 1);
	for (struct dict_bucket *b = main; b != NULL; b = dict_next(b))
		for (uint64_t m = dict_used(b); m != 0; m &= m - 1, n++)
			if (visit != NULL)
				visit(dict_item(b, dict_slot(m)), arg);
	chain_free(sh, d, dict_next(main));
	touch_word(sh, d, &d->count);
	d->count -= n;
	if (buckets > 1) {
		drop_last(sh, d);
	} else {
		arena_free(sh, d->table);
		touch_place(sh, d);
		d->table = NULL;
	}
	return n;
}
