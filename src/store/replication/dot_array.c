/* Dot arrays, by frame-of-reference coding. Worker only.
 *
 * The dots of one value share their high bits, and with one writer also the node id. So an array
 * has one whole dot, the base, and for each element only the bits in which it may differ:
 *
 *   dot = base ^ record << shift      shift: 12 while all dots have the base's node, else 0
 *
 * Records have 0 to 8 bytes. One SADD needs none, writes within 8 seconds need 3, and within 6 days
 * 5. A dot that does not fit makes all records wider.
 *
 * Invariant: the base of several dots never changes and records never narrow, so an array is
 * rewritten at most nine times.
 */
#include "replication/dot_array.h"

#include "bulkhead/store/arena.h"
#include "bulkhead/store/tx.h"
#include "bulkhead/store/vector.h"

struct __attribute__((packed)) dot_array {
	uint64_t base;
	uint8_t shape; /* the bytes of a record, and a flag */
	uint8_t records[];
};

enum { SHAPE_WIDTH = 15, SHAPE_ONE_NODE = 16, NODE_BITS = 12 };
_Static_assert(NODE_ID_MAX == (1 << NODE_BITS) - 1, "the low bits of a dot");
_Static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "a record is the top of a word");

static unsigned width_of(const struct dot_array *a)
{
	return a->shape & SHAPE_WIDTH;
}

static unsigned shift_of(const struct dot_array *a)
{
	return a->shape & SHAPE_ONE_NODE ? NODE_BITS : 0;
}

/* Returns the bits in which a dot may differ from the base. */
static uint64_t free_bits(const struct dot_array *a)
{
	return width_of(a) > 0 ? UINT64_MAX >> (64 - 8 * width_of(a)) << shift_of(a) : 0;
}

/* Returns the word that ends with the record. The header keeps it inside the block. */
static uint8_t *word_of(const struct dot_array *a, uint64_t index)
{
	return (uint8_t *)a + sizeof(*a) + (index + 1) * width_of(a) - sizeof(uint64_t);
}

/* The array has records, and the dot fits. */
static void put_record(struct dot_array *a, uint64_t index, uint64_t dot)
{
	const unsigned others = 64 - 8 * width_of(a);
	uint8_t *at = word_of(a, index);
	const uint64_t word =
		(dot_load(at) & ~(UINT64_MAX << others)) | (dot ^ a->base) >> shift_of(a) << others;
	memcpy(at, &word, sizeof(word));
}

uint64_t dot_array_get(const struct dot_array *a, uint64_t index)
{
	if (width_of(a) == 0)
		return a->base;
	return a->base ^ dot_load(word_of(a, index)) >> (64 - 8 * width_of(a)) << shift_of(a);
}

bool dot_array_verify(const struct dot_array *a, uint64_t count, uint64_t usable)
{
	return width_of(a) <= DOT_BYTES && sizeof(*a) + count * width_of(a) <= usable;
}

/* Returns an array for dots that differ from the base in `bits`. Its records are undefined. */
static struct dot_array *create(struct shard *sh, uint64_t base, uint64_t bits, uint64_t count)
{
	const bool has_one_node = stamp_node(bits) == 0;
	const uint64_t record = has_one_node ? bits >> NODE_BITS : bits;
	const unsigned width = record != 0 ? 8 - (unsigned)__builtin_clzll(record) / 8 : 0;
	struct dot_array *a = arena_alloc(sh, sizeof(*a) + count * width);
	a->shape = (uint8_t)((has_one_node ? SHAPE_ONE_NODE : 0) | width);
	a->base = base;
	return a;
}

struct dot_array *dot_array_create(struct shard *sh)
{
	return create(sh, 0, 0, 0);
}

struct dot_array *dot_array_create_from(struct shard *sh, const void *dots, uint64_t count)
{
	const uint8_t *from = dots;
	const uint64_t base = dot_load(from);
	uint64_t bits = 0;
	for (uint64_t i = 1; i < count; i++)
		bits |= dot_load(from + i * DOT_BYTES) ^ base;
	struct dot_array *a = create(sh, base, bits, count);
	for (uint64_t i = 0; width_of(a) > 0 && i < count; i++)
		put_record(a, i, dot_load(from + i * DOT_BYTES));
	return a;
}

void dot_array_free(struct shard *sh, struct dot_array *a)
{
	if (a != NULL)
		arena_free(sh, a);
}

void dot_array_fill(struct shard *sh, struct dot_array *a, uint64_t dot)
{
	tx_touch(sh, a, sizeof(*a));
	a->base = dot;
}

static void replace(struct shard *sh, struct dot_array **place, struct dot_array *a)
{
	arena_free(sh, *place);
	*place = a;
}

void dot_array_set(struct shard *sh, struct dot_array **place, uint64_t count, uint64_t index,
		   uint64_t dot)
{
	struct dot_array *a = *place;
	const uint64_t bits = free_bits(a) | (dot ^ a->base);
	if (bits == 0)
		return;
	if (bits == free_bits(a)) {
		tx_touch(sh, word_of(a, index), sizeof(uint64_t));
		put_record(a, index, dot);
	} else if (count == 1 && width_of(a) == 0) {
		dot_array_fill(sh, a, dot);
	} else {
		struct dot_array *wider = create(sh, a->base, bits, count);
		for (uint64_t i = 0; width_of(wider) > 0 && i < count; i++)
			put_record(wider, i, i == index ? dot : dot_array_get(a, i));
		replace(sh, place, wider);
	}
}

/* Replaces `cut` dots at `index` with a gap of `add`. */
static void splice(struct shard *sh, struct dot_array **place, uint64_t count, uint64_t index,
		   uint64_t cut, uint64_t add)
{
	struct dot_array *old = *place;
	const uint64_t width = width_of(old), tail = (count - index - cut) * width;
	if (width == 0)
		return;
	const uint64_t bytes = sizeof(*old) + (count - cut + add) * width;
	const uint64_t usable = arena_usable(sh, old);
	const uint8_t *from = old->records + (index + cut) * width;
	if (bytes > usable || (cut > 0 && arena_rounded(bytes) * 2 < usable)) {
		struct dot_array *a = arena_alloc(sh, bytes);
		memcpy(a, old, sizeof(*old) + index * width);
		memcpy(a->records + (index + add) * width, from, tail);
		replace(sh, place, a);
	} else if (tail > 0) {
		/* Always the same range, so that a large transaction saves it only once. */
		tx_touch(sh, old, usable);
		memmove(old->records + (index + add) * width, from, tail);
	}
}

void dot_array_insert(struct shard *sh, struct dot_array **place, uint64_t count, uint64_t index)
{
	if (*place == NULL)
		*place = dot_array_create(sh);
	else
		splice(sh, place, count, index, 0, 1);
}

void dot_array_remove(struct shard *sh, struct dot_array **place, uint64_t count, uint64_t index,
		      uint64_t n)
{
	splice(sh, place, count, index, n, 0);
}
