/* Block sizes and the fingerprint of the layout. */
#include "arena/arena-local.h"
#include "container/dict-local.h"

#include "bulkhead/store/dict.h"
#include "bulkhead/store/entry.h"
#include "bulkhead/store/keyspace.h"
#include "types/types.h"

/* Multiples of 8 up to 64, then eight sizes per doubling: from 64 on a block wastes at most
 * an eighth. Above 8 KiB, where rounding to pages would add up to half, a size is the largest that
 * fits a chunk seven or six times. */
#define BLOCKS(n) (ARENA_CHUNK_BYTES / (n))
#define WORDS(n) ((BLOCKS(n) + 63) / 64)
#define CLASS(n) \
	{ \
		.bytes = (n), .blocks = BLOCKS(n), .inverse = (uint32_t)((1ull << 32) / (n)) + 1, \
		.last_full = BLOCKS(n) % 64 ? (1ull << (BLOCKS(n) % 64)) - 1 : ~0ull, \
		.words = WORDS(n), \
	}
#define STEP(n) \
	CLASS((n)*9 / 8), CLASS((n)*10 / 8), CLASS((n)*11 / 8), CLASS((n)*12 / 8), \
		CLASS((n)*13 / 8), CLASS((n)*14 / 8), CLASS((n)*15 / 8), CLASS((n)*2)
#define PART(n) (ARENA_CHUNK_BYTES / (n) / ARENA_GRAIN * ARENA_GRAIN)
_Static_assert(PART(6) == ARENA_SMALL_MAX, "the last class");

const struct size_class arena_class[ARENA_CLASSES] = {
	CLASS(16), CLASS(24), CLASS(32), CLASS(40), CLASS(48),  CLASS(56),  CLASS(64),
	STEP(64),  STEP(128), STEP(256), STEP(512), STEP(1024), STEP(2048), STEP(4096),
	CLASS(PART(7)), CLASS(PART(6)),
};

/* The eight classes from `class` on, of which each spans `g` grains. */
#define SPAN(class, g, i) [(8 + (i)) * (g) + 1 ...(9 + (i)) * (g)] = ((class) + (i))
#define SPANS(class, g) \
	SPAN(class, g, 0), SPAN(class, g, 1), SPAN(class, g, 2), SPAN(class, g, 3), \
		SPAN(class, g, 4), SPAN(class, g, 5), SPAN(class, g, 6), SPAN(class, g, 7)
/* The class of PART(n), which follows that of PART(n + 1). */
#define PART_SPAN(class, n) [PART((n) + 1) / ARENA_GRAIN + 1 ... PART(n) / ARENA_GRAIN] = (class)

/* For every size in grains the smallest class that holds it. */
const uint8_t arena_class_of[ARENA_SMALL_MAX / ARENA_GRAIN + 1] = {
	[0 ... 2] = 0, [3] = 1,       [4] = 2,       [5] = 3,       [6] = 4,
	[7] = 5,       [8] = 6,       SPANS(7, 1),   SPANS(15, 2),  SPANS(23, 4),
	SPANS(31, 8),  SPANS(39, 16), SPANS(47, 32), SPANS(55, 64),
	PART_SPAN(63, 7), PART_SPAN(64, 6),
};

uint64_t arena_layout_hash(void)
{
	/* FNV-1a over every number that a pointer into an old arena depends on. */
	static const uint64_t facts[] = {
		BH_ABI,
		TYPE__COUNT, /* sizes the hidden databases and the conflict counters */
		ARENA_CHUNK_BYTES,
		ARENA_CLASSES,
		ARENA_BINS,
		ARENA_REDZONE,
		ARENA_CHUNK_TABLE_OFFSET,
		sizeof(struct arena),
		sizeof(struct arena_heap),
		sizeof(struct chunk),
		sizeof(struct dict),
		DICT_SLOTS,
		sizeof(struct entry),
		sizeof(struct string_block),
		sizeof(struct dictionary),
		sizeof(struct keyspace),
		sizeof(struct keyspace_root),
		sizeof(struct tracked),
		sizeof(struct tracking_table),
		sizeof(struct script_text),
		sizeof(struct library),
		sizeof(struct library_function),
		BH_DBS,
		BH_PARTITIONS,
	};
	uint64_t hash = 0xcbf29ce484222325ull;
	const uint8_t *p = (const uint8_t *)facts;
	for (size_t i = 0; i < sizeof(facts); i++)
		hash = (hash ^ p[i]) * 0x100000001b3ull;
	p = (const uint8_t *)arena_class;
	for (size_t i = 0; i < sizeof(arena_class); i++)
		hash = (hash ^ p[i]) * 0x100000001b3ull;
	return hash;
}
