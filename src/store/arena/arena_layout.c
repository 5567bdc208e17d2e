/* Block sizes and the fingerprint of the layout. */
#include "arena/arena-local.h"

#include "bulkhead/store/dict.h"
#include "bulkhead/store/entry.h"
#include "bulkhead/store/keyspace.h"

/* Multiples of 16 up to 256, then eight sizes per doubling: from 128 on a block wastes at most
 * an eighth. */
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

const struct size_class arena_class[ARENA_CLASSES] = {
	CLASS(16),  CLASS(32),  CLASS(48),  CLASS(64),  CLASS(80),  CLASS(96),  CLASS(112),
	CLASS(128), CLASS(144), CLASS(160), CLASS(176), CLASS(192), CLASS(208), CLASS(224),
	CLASS(240), CLASS(256), STEP(256),  STEP(512),  STEP(1024), STEP(2048), STEP(4096),
};

/* For every size in grains of 16 bytes the smallest class that holds it. */
const uint8_t arena_class_of[ARENA_SMALL_MAX / ARENA_GRAIN + 1] = {
	[0 ... 1] = 0,
	[2] = 1,
	[3] = 2,
	[4] = 3,
	[5] = 4,
	[6] = 5,
	[7] = 6,
	[8] = 7,
	[9] = 8,
	[10] = 9,
	[11] = 10,
	[12] = 11,
	[13] = 12,
	[14] = 13,
	[15] = 14,
	[16] = 15,
	[17 ... 18] = 16,
	[19 ... 20] = 17,
	[21 ... 22] = 18,
	[23 ... 24] = 19,
	[25 ... 26] = 20,
	[27 ... 28] = 21,
	[29 ... 30] = 22,
	[31 ... 32] = 23,
	[33 ... 36] = 24,
	[37 ... 40] = 25,
	[41 ... 44] = 26,
	[45 ... 48] = 27,
	[49 ... 52] = 28,
	[53 ... 56] = 29,
	[57 ... 60] = 30,
	[61 ... 64] = 31,
	[65 ... 72] = 32,
	[73 ... 80] = 33,
	[81 ... 88] = 34,
	[89 ... 96] = 35,
	[97 ... 104] = 36,
	[105 ... 112] = 37,
	[113 ... 120] = 38,
	[121 ... 128] = 39,
	[129 ... 144] = 40,
	[145 ... 160] = 41,
	[161 ... 176] = 42,
	[177 ... 192] = 43,
	[193 ... 208] = 44,
	[209 ... 224] = 45,
	[225 ... 240] = 46,
	[241 ... 256] = 47,
	[257 ... 288] = 48,
	[289 ... 320] = 49,
	[321 ... 352] = 50,
	[353 ... 384] = 51,
	[385 ... 416] = 52,
	[417 ... 448] = 53,
	[449 ... 480] = 54,
	[481 ... 512] = 55,
};

uint64_t arena_layout_hash(void)
{
	/* FNV-1a over every number that a pointer into an old arena depends on. */
	static const uint64_t facts[] = {
		BH_ABI,
		ARENA_CHUNK_BYTES,
		ARENA_SMALL_MAX,
		ARENA_CLASSES,
		ARENA_BINS,
		ARENA_REDZONE,
		ARENA_CHUNK_TABLE_OFFSET,
		sizeof(struct arena),
		sizeof(struct arena_heap),
		sizeof(struct chunk),
		sizeof(struct dict),
		sizeof(struct entry),
		sizeof(struct string_block),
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
