/* Sets of integers: one sorted block. Changing runs in the worker's open transaction.
 *
 * The coding is chosen whenever the set moves to another block. It has a base if that is shorter:
 * 50 times within one day take 4 bytes each as milliseconds, not 8. A new base lies in the middle,
 * with an eighth of the range to spare on both sides, so a sliding window is seldom recoded.
 *
 * A change in the middle moves everything behind it, and that is saved first: of the first change
 * in a transaction just what it overwrites, at the second one the whole block, once. */
#include "types/set/store/set-local.h"

#include <sys/param.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/tx.h"

enum {
	WORD = sizeof(uint64_t),
	SHRINK_MIN = 64,    /* smallest block worth shrinking */
	GROW_FRACTION = 16, /* part of its size by which a block grows */
};
_Static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "the low bytes come first");

/* --- codings ---------------------------------------------------------------------------------- */

struct coding {
	uint64_t base;
	unsigned base_bytes, width;
};

static inline struct coding coding_of(const struct intset *set)
{
	struct coding c = { 0, set->base_bytes, set->width };
	if (c.base_bytes > 0)
		memcpy(&c.base, set->data, WORD);
	return c;
}

/* Returns the offset of a number in the block, or the bytes of a set of `index` numbers. */
static inline uint64_t offset_of(struct coding c, uint64_t index)
{
	return sizeof(struct intset) + c.base_bytes + index * c.width;
}

/* Reads the word that ends with the number. The header keeps it inside the block. */
static inline int64_t load(const void *set, struct coding c, uint64_t index)
{
	int64_t word;
	memcpy(&word, (const uint8_t *)set + offset_of(c, index + 1) - WORD, WORD);
	return (int64_t)(c.base + (uint64_t)(word >> (64 - 8 * c.width)));
}

static inline unsigned width_for(int64_t distance)
{
	return WORD - (unsigned)__builtin_clrsbll(distance) / 8;
}

static inline bool fits(struct coding c, int64_t number)
{
	return width_for((int64_t)((uint64_t)number - c.base)) <= c.width;
}

/* Returns the shortest coding for `count` numbers from `low` to `high`. */
static struct coding coding_for(int64_t low, int64_t high, uint64_t count)
{
	const struct coding bare = { .width = MAX(width_for(low), width_for(high)) };
	const uint64_t half = ((uint64_t)high - (uint64_t)low) / 2;
	if (half > INT64_MAX / 2)
		return bare;
	const struct coding based = { (uint64_t)low + half, WORD,
				      width_for((int64_t)(half + half / 4 + 1)) };
	return offset_of(based, count) < offset_of(bare, count) ? based : bare;
}

/* Writes numbers of `from` to a new block, the last one first: each store is a whole word, which
 * overwrites what lies before the number. */
static void recode(void *to, struct coding c, uint64_t at, const struct intset *from,
		   uint64_t first, uint64_t n)
{
	const struct coding old = coding_of(from);
	if (c.width == old.width && c.base == old.base) {
		memcpy((uint8_t *)to + offset_of(c, at),
		       (const uint8_t *)from + offset_of(old, first), n * c.width);
		return;
	}
	while (n-- > 0) {
		uint64_t word = ((uint64_t)load(from, old, first + n) - c.base)
				<< (64 - 8 * c.width);
		memcpy((uint8_t *)to + offset_of(c, at + n + 1) - WORD, &word, WORD);
	}
}

/* Comes after recode(). `to` need not be aligned. */
static void put_head(void *to, struct coding c, uint32_t count)
{
	const struct intset head = { count, (uint8_t)c.width, (uint8_t)c.base_bytes, 0 };
	memcpy(to, &head, sizeof(head));
	if (c.base_bytes > 0)
		memcpy((uint8_t *)to + sizeof(head), &c.base, WORD);
}

/* --- reading ---------------------------------------------------------------------------------- */

uint64_t intset_bytes(const struct intset *set)
{
	return sizeof(*set) + set->base_bytes + (uint64_t)set->count * set->width;
}

int64_t intset_at(const struct intset *set, uint32_t index)
{
	return load(set, coding_of(set), index);
}

bool intset_find(const struct intset *set, int64_t number, uint32_t *ret_index)
{
	const struct coding c = coding_of(set);
	uint32_t low = 0, high = set->count;
	while (low < high) {
		uint32_t middle = low + (high - low) / 2;
		int64_t v = load(set, c, middle);
		if (v == number) {
			*ret_index = middle;
			return true;
		}
		if (v < number)
			low = middle + 1;
		else
			high = middle;
	}
	*ret_index = low;
	return false;
}

bool intset_verify(const struct intset *set, uint64_t usable)
{
	if (usable < sizeof(*set) || set->width < 1 || set->width > WORD || set->zero != 0 ||
	    (set->base_bytes != 0 && set->base_bytes != WORD) || set->count == 0 ||
	    set->count > INTSET_COUNT_MAX || intset_bytes(set) > usable)
		return false;
	const struct coding c = coding_of(set);
	for (uint32_t i = 1; i < set->count; i++)
		if (load(set, c, i - 1) >= load(set, c, i))
			return false;
	return true;
}

bool intset_is_plain(const struct intset *set)
{
	return set->base_bytes == 0 && (set->width == 2 || set->width == 4 || set->width == 8);
}

void intset_append_plain(const struct intset *set, struct buf *out)
{
	const int64_t low = intset_at(set, 0), high = intset_at(set, set->count - 1);
	struct coding c = { .width = 2 };
	while (!fits(c, low) || !fits(c, high))
		c.width *= 2;
	buf_reserve(out, offset_of(c, set->count));
	recode(out->data + out->len, c, 0, set, 0, set->count);
	put_head(out->data + out->len, c, set->count);
	out->len += offset_of(c, set->count);
}

/* --- undo ------------------------------------------------------------------------------------- */

static void set_saved(struct shard *sh, const struct intset *set, bool is_whole)
{
	sh->intset_saved = (struct intset_saved){ sh->tx.id, set, is_whole };
}

/* Before the header and everything from element `from` on are written; with `adds` one more
 * element than there are. */
static void save(struct shard *sh, struct intset *set, uint32_t from, bool adds)
{
	struct intset_saved *s = &sh->intset_saved;
	bool is_second = s->tx == sh->tx.id && s->set == set;
	if (is_second && s->is_whole)
		return;
	uint8_t *begin = (uint8_t *)set + offset_of(coding_of(set), from);
	uint8_t *end = (uint8_t *)set + intset_bytes(set);
	if (is_second) {
		tx_touch(sh, set, arena_usable(sh, set));
		s->is_whole = true;
		return;
	}
	tx_touch(sh, set, sizeof(*set));
	if (begin < end)
		tx_touch(sh, begin, (size_t)(end - begin));
	if (adds)
		tx_fresh(sh, end, set->width);
	set_saved(sh, set, false);
}

/* --- changes ---------------------------------------------------------------------------------- */

static struct intset *create(struct shard *sh, struct coding c, uint64_t room)
{
	struct intset *set = arena_alloc(sh, offset_of(c, room));
	set_saved(sh, set, true);
	return set;
}

struct intset *intset_create_for(struct shard *sh, uint64_t count, int64_t number)
{
	const struct coding c = coding_for(number, number, count);
	struct intset *set = create(sh, c, count);
	put_head(set, c, 0);
	return set;
}

struct intset *intset_create(struct shard *sh)
{
	return intset_create_for(sh, 1, 0);
}

/* Returns the coding for `room` numbers, among them the set's and one more. It is the present one
 * unless another is shorter. */
static struct coding next_coding(const struct intset *set, int64_t number, uint64_t room)
{
	const struct coding old = coding_of(set);
	const int64_t low = set->count > 0 ? MIN(load(set, old, 0), number) : number;
	const int64_t high = set->count > 0 ? MAX(load(set, old, set->count - 1), number) : number;
	const struct coding c = coding_for(low, high, room);
	return fits(old, number) && offset_of(old, room) <= offset_of(c, room) ? old : c;
}

/* Moves to a new block: the elements before `index`, a gap or not, the others without `skip`. */
static struct intset *move(struct shard *sh, struct intset *old, struct coding c, uint64_t room,
			   uint32_t index, uint32_t gap, uint32_t skip)
{
	struct intset *set = create(sh, c, room);
	recode(set, c, index + gap, old, index + skip, old->count - index - skip);
	recode(set, c, 0, old, 0, index);
	put_head(set, c, old->count + gap - skip);
	arena_free(sh, old);
	return set;
}

struct intset *intset_shorten(struct shard *sh, struct intset *set)
{
	const struct coding c = next_coding(set, intset_at(set, 0), set->count);
	if (arena_rounded(offset_of(c, set->count)) >= arena_usable(sh, set))
		return set;
	return move(sh, set, c, set->count, 0, 0, 0);
}

void intset_insert(struct shard *sh, struct intset **set, uint32_t index, int64_t number,
		   uint64_t expected)
{
	struct intset *s = *set;
	struct coding c = coding_of(s);
	const uint64_t count = s->count + 1ull, bytes = offset_of(c, count);
	if (!fits(c, number) || bytes > arena_usable(sh, s)) {
		const uint64_t room = count <= expected ? expected : count + count / GROW_FRACTION;
		c = next_coding(s, number, room);
		s = *set = move(sh, s, c, room, index, 1, 0);
	} else {
		uint8_t *at = (uint8_t *)s + offset_of(c, index);
		save(sh, s, index, true);
		memmove(at + c.width, at, (size_t)(s->count - index) * c.width);
		s->count++;
	}
	const uint64_t distance = (uint64_t)number - c.base;
	memcpy((uint8_t *)s + offset_of(c, index), &distance, c.width);
}

void intset_remove(struct shard *sh, struct intset **set, uint32_t index)
{
	struct intset *s = *set;
	const struct coding c = coding_of(s);
	const uint64_t count = s->count - 1ull, usable = arena_usable(sh, s);
	if (usable > SHRINK_MIN && arena_rounded(offset_of(c, count)) * 2 <= usable) {
		*set = move(sh, s, next_coding(s, load(s, c, index), count), count, index, 0, 1);
		return;
	}
	uint8_t *at = (uint8_t *)s + offset_of(c, index);
	save(sh, s, index, false);
	memmove(at, at + c.width, (size_t)(count - index) * c.width);
	s->count--;
}
