/* Sets of integers: one sorted block. Worker only; changing runs in the open transaction.
 *
 * A change in the middle moves everything behind it, and that is saved first: of the first change
 * in a transaction just what it overwrites, at the second one the whole block, once. */
#include "types/set/store/set-local.h"

#include "bulkhead/base/panic.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/tx.h"

enum {
	WIDTH_MIN = 2,
	SHRINK_MIN = 64,   /* smallest block worth shrinking */
	GROW_FRACTION = 4, /* part of its size by which a block grows */
};

static int64_t load(const uint8_t *p, uint32_t width)
{
	int16_t v16;
	int32_t v32;
	int64_t v64;
	switch (width) {
	case sizeof(v16):
		memcpy(&v16, p, sizeof(v16));
		return v16;
	case sizeof(v32):
		memcpy(&v32, p, sizeof(v32));
		return v32;
	default:
		memcpy(&v64, p, sizeof(v64));
		return v64;
	}
}

static void store(uint8_t *p, uint32_t width, int64_t number)
{
	_Static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "the low bytes come first");
	memcpy(p, &number, width);
}

static uint32_t width_for(int64_t number)
{
	if (number >= INT16_MIN && number <= INT16_MAX)
		return sizeof(int16_t);
	return number >= INT32_MIN && number <= INT32_MAX ? sizeof(int32_t) : sizeof(int64_t);
}

static uint64_t bytes_for(uint64_t count, uint32_t width)
{
	return sizeof(struct intset) + count * width;
}

int64_t intset_at(const struct intset *set, uint32_t index)
{
	return load(set->data + (size_t)index * set->width, set->width);
}

bool intset_find(const struct intset *set, int64_t number, uint32_t *ret_index)
{
	uint32_t low = 0, high = set->count;
	while (low < high) {
		uint32_t middle = low + (high - low) / 2;
		int64_t v = intset_at(set, middle);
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
	if (usable < sizeof(*set) ||
	    (set->width != sizeof(int16_t) && set->width != sizeof(int32_t) &&
	     set->width != sizeof(int64_t)) ||
	    set->count == 0 || set->count > INTSET_COUNT_MAX ||
	    bytes_for(set->count, set->width) > usable)
		return false;
	for (uint32_t i = 1; i < set->count; i++)
		if (intset_at(set, i - 1) >= intset_at(set, i))
			return false;
	return true;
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
	uint8_t *begin = set->data + (size_t)from * set->width;
	uint8_t *end = set->data + (size_t)set->count * set->width;
	if (is_second && s->is_whole)
		return;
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

static struct intset *create(struct shard *sh, uint64_t bytes, uint32_t width)
{
	struct intset *set = arena_alloc(sh, bytes);
	set->count = 0;
	set->width = width;
	set_saved(sh, set, true);
	return set;
}

struct intset *intset_create(struct shard *sh)
{
	return create(sh, bytes_for(1, WIDTH_MIN), WIDTH_MIN);
}

struct intset *intset_create_for(struct shard *sh, uint64_t count, int64_t number)
{
	return create(sh, bytes_for(count, width_for(number)), width_for(number));
}

/* Moves to a new block: the elements before `index`, a gap or not, the others without `skip`. */
static void move(struct shard *sh, struct intset **set, uint64_t bytes, uint32_t width,
		 uint32_t index, uint32_t gap, uint32_t skip)
{
	struct intset *old = *set, *to = create(sh, bytes, width);
	to->count = old->count + gap - skip;
	if (width == old->width) {
		uint32_t rest = old->count - index - skip;
		memcpy(to->data, old->data, (size_t)index * width);
		memcpy(to->data + (size_t)(index + gap) * width,
		       old->data + (size_t)(index + skip) * width, (size_t)rest * width);
	} else {
		for (uint32_t i = 0; i < index; i++)
			store(to->data + (size_t)i * width, width, intset_at(old, i));
		for (uint32_t i = index + skip; i < old->count; i++)
			store(to->data + (size_t)(i + gap - skip) * width, width,
			      intset_at(old, i));
	}
	arena_free(sh, old);
	*set = to;
}

void intset_insert(struct shard *sh, struct intset **set, uint32_t index, int64_t number)
{
	struct intset *s = *set;
	uint32_t wanted = width_for(number), width = wanted > s->width ? wanted : s->width;
	uint64_t bytes = bytes_for(s->count + 1ull, width);
	if (width != s->width || bytes > arena_usable(sh, s)) {
		move(sh, set, s->count > 1 ? bytes + bytes / GROW_FRACTION : bytes, width, index, 1,
		     0);
		s = *set;
	} else {
		uint8_t *at = s->data + (size_t)index * width;
		save(sh, s, index, true);
		memmove(at + width, at, (size_t)(s->count - index) * width);
		s->count++;
	}
	store(s->data + (size_t)index * width, width, number);
}

void intset_remove(struct shard *sh, struct intset **set, uint32_t index)
{
	struct intset *s = *set;
	uint64_t bytes = bytes_for(s->count - 1ull, s->width), usable = arena_usable(sh, s);
	if (usable > SHRINK_MIN && arena_rounded(bytes) * 2 <= usable) {
		move(sh, set, bytes, s->width, index, 0, 1);
		return;
	}
	uint8_t *at = s->data + (size_t)index * s->width;
	save(sh, s, index, false);
	memmove(at, at + s->width, (size_t)(s->count - index - 1) * s->width);
	s->count--;
}
