/* Walks over a dict: scanning with a cursor, random picks, the structural check. All pure.
 *
 * A cursor is a position in the order of the bit-reversed hash. A bucket of depth n (it takes n
 * bits of the hash) holds exactly the hashes of one interval of that order, 2^-n of the whole; a
 * split cuts the interval into halves and a merge joins them. So at any time the buckets tile the
 * order, and whatever happens to the table between two calls, the next one goes on at the very
 * position where the last one stopped, with the bucket whose interval holds it. An item's position
 * never changes: passed once, it has been visited. After a merge the bucket may begin before the
 * cursor; its first items are then seen again, never missed. */
#include "arena/census.h"
#include "container/dict-local.h"

#include "bulkhead/base/panic.h"

#define CURSOR_END (1ull << DICT_CURSOR_BITS)

/* Places for items that dict_random() regards in a bucket with its chain, and its tries to hit a
 * used one: with one item in the table the chance to miss that often is below 1 in a million. */
enum { RANDOM_SLOTS = 24, RANDOM_TRIES = 384 };
/* Buckets that dict_sample() looks at per item asked for. */
enum { SAMPLE_BUCKETS = 8 };

/* The low DICT_CURSOR_BITS bits in reverse order. */
uint64_t dict_position(uint64_t hash)
{
	uint64_t x = __builtin_bswap64(hash);
	x = (x & 0x0f0f0f0f0f0f0f0full) << 4 | (x >> 4 & 0x0f0f0f0f0f0f0f0full);
	x = (x & 0x3333333333333333ull) << 2 | (x >> 2 & 0x3333333333333333ull);
	x = (x & 0x5555555555555555ull) << 1 | (x >> 1 & 0x5555555555555555ull);
	return x >> (64 - DICT_CURSOR_BITS);
}

uint64_t dict_scan(const struct dict *d, uint64_t cursor, void (*visit)(void *item, void *arg),
		   void *arg)
{
	if (d->count == 0)
		return 0;
	cursor &= CURSOR_END - 1;
	uint64_t index = dict_index_of(d->level, d->split, dict_position(cursor));
	bool is_split = index < d->split || index >> d->level != 0;
	uint64_t span = CURSOR_END >> (d->level + is_split);
	const struct dict_bucket *main = dict_bucket_at(d, index);
	for (const struct dict_bucket *b = main; b != NULL; b = dict_next(b))
		for (uint64_t m = dict_used(b); m != 0; m &= m - 1)
			__builtin_prefetch(dict_item(b, dict_slot(m)));
	for (const struct dict_bucket *b = main; b != NULL; b = dict_next(b))
		for (uint64_t m = dict_used(b); m != 0; m &= m - 1)
			visit(dict_item(b, dict_slot(m)), arg);
	cursor = (cursor & ~(span - 1)) + span;
	return cursor == CURSOR_END ? 0 : cursor;
}

void dict_each(const struct dict *d, void (*visit)(void *item, void *arg), void *arg)
{
	uint64_t cursor = 0;
	do
		cursor = dict_scan(d, cursor, visit, arg);
	while (cursor != 0);
}

static unsigned chain_length(const struct dict_bucket *b)
{
	unsigned n = 0;
	for (; b != NULL; b = dict_next(b))
		n += (unsigned)__builtin_popcountll(dict_used(b));
	return n;
}

/* The n-th item of a chain, which has more. */
static void *chain_item(const struct dict_bucket *b, unsigned n)
{
	for (;; b = dict_next(b)) {
		uint64_t m = dict_used(b);
		unsigned here = (unsigned)__builtin_popcountll(m);
		if (n >= here) {
			n -= here;
			continue;
		}
		while (n-- > 0)
			m &= m - 1;
		return dict_item(b, dict_slot(m));
	}
}

/* Finalizer of MurmurHash3: one random number becomes a sequence. */
static uint64_t mix(uint64_t x)
{
	x = (x ^ x >> 33) * 0xff51afd7ed558ccdull;
	x = (x ^ x >> 33) * 0xc4ceb9fe1a85ec53ull;
	return x ^ x >> 33;
}

static uint64_t below(uint64_t rnd, uint64_t n)
{
	return (uint64_t)((unsigned __int128)rnd * n >> 64);
}

/* Any item, in the first used bucket from a random one on. */
static void *first_from(const struct dict *d, uint64_t index)
{
	uint64_t buckets = dict_buckets(d);
	for (uint64_t i = 0; i < buckets; i++) {
		const struct dict_bucket *b = dict_bucket_at(d, (index + i) % buckets);
		if (dict_used(b) != 0)
			return chain_item(b, 0);
	}
	BH_NEVER("a table with items has none");
}

void *dict_random(const struct dict *d, uint64_t rnd)
{
	if (d->count == 0)
		return NULL;
	/* A random place in a random bucket, again until one is used: no item is more likely than
	 * another, except that those of the few chains longer than RANDOM_SLOTS share its
	 * chances. */
	uint64_t buckets = dict_buckets(d);
	for (unsigned i = 0; i < RANDOM_TRIES; i++) {
		rnd = mix(rnd + 0x9e3779b97f4a7c15ull);
		const struct dict_bucket *b = dict_bucket_at(d, below(rnd, buckets));
		unsigned len = chain_length(b);
		unsigned n = (unsigned)(rnd % (len > RANDOM_SLOTS ? len : RANDOM_SLOTS));
		if (n < len)
			return chain_item(b, n);
	}
	return first_from(d, below(rnd, buckets));
}

size_t dict_sample(const struct dict *d, uint64_t rnd, void **out, size_t n)
{
	size_t found = 0;
	if (d->count == 0)
		return 0;
	uint64_t buckets = dict_buckets(d);
	uint64_t looks = buckets < n * SAMPLE_BUCKETS ? buckets : n * SAMPLE_BUCKETS;
	uint64_t index = below(mix(rnd), buckets);
	for (uint64_t i = 0; i < looks && found < n; i++) {
		const struct dict_bucket *b = dict_bucket_at(d, index);
		for (; b != NULL && found < n; b = dict_next(b))
			for (uint64_t m = dict_used(b); m != 0 && found < n; m &= m - 1)
				out[found++] = dict_item(b, dict_slot(m));
		index = index + 1 == buckets ? 0 : index + 1;
	}
	if (found == 0 && n > 0)
		out[found++] = first_from(d, index);
	return found;
}

/* --- the check ------------------------------------------------------------------------------ */

struct verify {
	const struct census *census; /* may be NULL */
	const struct dict_bucket *ahead;
	uint64_t ahead_slots; /* of that bucket, still to be prefetched */
	const struct dict *d;
	const struct dict_type *type;
	const struct dict_check *check;
	uint64_t items, chained;
	const char *why;
};

static bool fail(struct verify *v, const char *why)
{
	v->why = why;
	return false;
}

static bool check_block(struct verify *v, const void *ptr, uint64_t bytes)
{
	if (ptr == NULL)
		return fail(v, "dict: a block of the table is missing");
	if (v->check->block != NULL && !v->check->block(ptr, bytes, v->check->arg))
		return fail(v, "dict: a block of the table is no block of its own");
	return true;
}

static bool check_shape(struct verify *v)
{
	const struct dict *d = v->d;
	if (d->table == NULL) {
		bool is_empty = d->count == 0 && d->level == 0 && d->split == 0 &&
				d->chained == 0 && d->directory_cap == 0;
		return is_empty ? true : fail(v, "dict: items but no table");
	}
	if (d->level > DICT_LEVEL_MAX || d->split >> d->level != 0)
		return fail(v, "dict: impossible level");
	uint64_t buckets = dict_buckets(d);
	uint64_t segments = (buckets + DICT_SEGMENT_BUCKETS - 1) >> DICT_SEGMENT_SHIFT;
	if (segments == 1 ? d->directory_cap != 0 : segments > d->directory_cap)
		return fail(v, "dict: impossible size of the directory");
	if (segments > 1 && !check_block(v, d->table, d->directory_cap * sizeof(void *)))
		return false;
	for (uint64_t i = 0; i < segments; i++) {
		uint64_t n = buckets - i * DICT_SEGMENT_BUCKETS;
		n = n < DICT_SEGMENT_BUCKETS ? n : DICT_SEGMENT_BUCKETS;
		if (!check_block(v, dict_bucket_at(d, i * DICT_SEGMENT_BUCKETS),
				 dict_room(n) * sizeof(struct dict_bucket)))
			return false;
	}
	return true;
}

/* The check is bound by cache and TLB misses. A burst of prefetches would stall, so there is one
 * for each item that is checked. A prefetch of any address is harmless. */
static void prefetch_one(struct verify *v)
{
	enum { HEAD_BYTES = 40 }; /* of an item: its header and a short key */
	const uint8_t *item = dict_item(v->ahead, dict_slot(v->ahead_slots));
	v->ahead_slots &= v->ahead_slots - 1;
	__builtin_prefetch(item);
	__builtin_prefetch(item + HEAD_BYTES - 1);
	if (v->census != NULL)
		census_prefetch(v->census, item);
}

static bool check_items(struct verify *v, const struct dict_bucket *b, uint64_t index)
{
	const struct dict *d = v->d;
	for (uint64_t m = dict_used(b); m != 0; m &= m - 1, v->items++) {
		unsigned slot = dict_slot(m);
		void *item = dict_item(b, slot);
		if (v->ahead_slots != 0)
			prefetch_one(v);
		if (v->check->item != NULL && !v->check->item(item, v->check->arg))
			return fail(v, "dict: an item is damaged");
		if (v->type == NULL) /* the caller looks each item up */
			continue;
		uint64_t hash = v->type->hash(item);
		if (dict_index_of(d->level, d->split, hash) != index)
			return fail(v, "dict: an item is in the wrong bucket");
		if (dict_tag(hash) != b->tag[slot])
			return fail(v, "dict: a tag does not fit its item");
	}
	return true;
}

static bool check_chain(struct verify *v, uint64_t index)
{
	const struct dict_bucket *main = dict_bucket_at(v->d, index);
	for (const struct dict_bucket *b = main;;) {
		unsigned used = (unsigned)__builtin_popcountll(dict_used(b));
		if (b->is_chained > 1)
			return fail(v, "dict: unknown bits in a bucket");
		if (!check_items(v, b, index))
			return false;
		if (!b->is_chained) {
			bool is_dense = b == main || used >= 2;
			return is_dense ? true : fail(v, "dict: a needless overflow bucket");
		}
		if (used != DICT_CHAIN_SLOT || b->tag[DICT_CHAIN_SLOT] != 0)
			return fail(v, "dict: a chain with a gap");
		if (++v->chained > v->d->chained)
			return fail(v, "dict: more overflow buckets than counted");
		b = dict_next(b);
		if (!check_block(v, b, sizeof(*b)))
			return false;
	}
}

static void look_ahead(struct verify *v, uint64_t index)
{
	enum { ITEMS_AHEAD = 2, BUCKETS_AHEAD = 6 };
	while (v->ahead_slots != 0)
		prefetch_one(v);
	if (index + BUCKETS_AHEAD < dict_buckets(v->d))
		__builtin_prefetch(dict_bucket_at(v->d, index + BUCKETS_AHEAD));
	if (index + ITEMS_AHEAD >= dict_buckets(v->d))
		return;
	v->ahead = dict_bucket_at(v->d, index + ITEMS_AHEAD);
	v->ahead_slots = v->ahead->is_chained ? DICT_ALL_SLOTS : dict_used(v->ahead);
}

bool dict_verify(const struct dict *d, const struct dict_type *type, const struct dict_check *check,
		 const char **ret_why)
{
	return dict_verify_for_census(d, type, check, NULL, ret_why);
}

bool dict_verify_for_census(const struct dict *d, const struct dict_type *type,
			    const struct dict_check *check, const struct census *census,
			    const char **ret_why)
{
	static const struct dict_check nothing;
	struct verify v = {
		.d = d, .type = type, .check = check != NULL ? check : &nothing, .census = census
	};
	bool is_good = check_shape(&v);
	for (uint64_t i = 0; is_good && i < dict_buckets(d); i++) {
		if (type != NULL)
			look_ahead(&v, i);
		is_good = check_chain(&v, i);
	}
	if (is_good && v.items != d->count)
		is_good = fail(&v, "dict: count differs from the items");
	if (is_good && v.chained != d->chained)
		is_good = fail(&v, "dict: fewer overflow buckets than counted");
	if (!is_good)
		*ret_why = v.why;
	return is_good;
}
