/* One key with its value.
 *
 *   0   stamp      8   LWW time and replication dot (HLC)
 *   8   lru        3   LRU clock in seconds, or LFU: minutes(16) | counter(8)
 *   11  type_enc   1   type(4) | encoding(4)
 *   12  key_len    2   bytes of key; 0xffff with ENTRY_BIG_KEY: a uint32_t length precedes the key
 *   14  value_len  1   bytes of an embedded value
 *   15  flags      1
 *   16  [expire    8   ms since the epoch, if ENTRY_TTL]
 *       [value     8   pointer to the value's own block, if ENTRY_POINTER]
 *       [dots      8   pointer to the dot array of a pack or intset, if ENTRY_DOTS]
 *       key bytes
 *       [embedded value bytes]
 *       [metadata of the key, if ENTRY_FOLDED]
 *
 * A 16-byte key with a 16-byte value takes 48 bytes plus its share of the table.
 */
#ifndef BULKHEAD_STORE_ENTRY_H
#define BULKHEAD_STORE_ENTRY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include "bulkhead/store/compressed.h"
#include "types/types.h"

const char *value_type_name(enum value_type type); /* as TYPE answers */

enum value_encoding {
	ENCODING_INT,    /* 8-byte integer, embedded */
	ENCODING_EMBSTR, /* as Redis names a string stored whole, ≤ 44 bytes */
	ENCODING_RAW,
	ENCODING_LISTPACK,    /* one pack (pack.h); the root is the pack */
	ENCODING_LISTPACK_EX, /* a hash in one pack whose fields may expire */
	ENCODING_QUICKLIST,
	ENCODING_INTSET,
	ENCODING_HASHTABLE,
	ENCODING_SKIPLIST, /* Redis' name; an ordered tree here */
	ENCODING_STREAM,
	/* The rest are private: each type may give them its own meaning. They are named "raw", like
	 * the values of Redis' modules. */
	ENCODING_PRIVATE,
	ENCODING_COMPRESSED = ENCODING_PRIVATE, /* of a string; store/compressed.h */
	ENCODING__COUNT = 16
};
const char *value_encoding_name(enum value_encoding enc); /* as OBJECT ENCODING answers */

enum entry_flag {
	ENTRY_TTL = 1,
	ENTRY_POINTER = 2,
	ENTRY_BIG_KEY = 4,
	ENTRY_FIELD_TTL = 8, /* a hash with fields that expire */
	ENTRY_DOTS = 16,     /* only with ENTRY_POINTER; store/dots.h */
	ENTRY_FOLDED = 32,   /* store/fold.h */
};

enum { ENTRY_EMBED_MAX = 192 }; /* longer values get their own block */

struct entry {
	uint64_t stamp;
	uint8_t lru[3];
	uint8_t type_enc;
	uint16_t key_len;
	uint8_t value_len;
	uint8_t flags;
	uint8_t rest[];
};

/* Of the clock in `lru`, seconds, when the policy is not one of LFU: wraps after 194 days. */
enum { ENTRY_LRU_MASK = 0xffffff };

static inline uint32_t entry_idle_seconds(const struct entry *e, uint64_t now_ms)
{
	uint32_t last = (uint32_t)(e->lru[0] | e->lru[1] << 8 | e->lru[2] << 16);
	return ((uint32_t)(now_ms / 1000) - last) & ENTRY_LRU_MASK;
}
_Static_assert(sizeof(struct entry) == 16, "header");

/* A string value with a block of its own. */
struct string_block {
	uint32_t len, cap;
	uint8_t bytes[];
};

static inline enum value_type entry_type(const struct entry *e)
{
	return e->type_enc >> 4;
}
static inline enum value_encoding entry_encoding(const struct entry *e)
{
	return e->type_enc & 15;
}
static inline uint64_t entry_expire(const struct entry *e) /* 0: never */
{
	uint64_t at = 0;
	if (e->flags & ENTRY_TTL)
		memcpy(&at, e->rest, sizeof(at));
	return at;
}
static inline bool entry_is_expired(const struct entry *e, uint64_t now_ms)
{
	return (e->flags & ENTRY_TTL) && entry_expire(e) <= now_ms;
}
const uint8_t *entry_key(const struct entry *e, uint32_t *ret_len);

/* The value's own block: a string_block, the pack or the root struct of a collection; NULL if the
 * value is embedded. */
static inline void *entry_value(const struct entry *e)
{
	void *value = NULL;
	if (e->flags & ENTRY_POINTER)
		memcpy(&value, e->rest + (e->flags & ENTRY_TTL ? sizeof(uint64_t) : 0),
		       sizeof(value));
	return value;
}

static inline bool entry_is_compressed(const struct entry *e)
{
	return __builtin_expect(e->type_enc == (TYPE_STRING << 4 | ENCODING_COMPRESSED), 0);
}

/* A string's bytes. For ENCODING_INT the digits are written to `digits` (24 bytes) and that is
 * returned. A compressed string is expanded into a buffer that lasts until three others have been
 * expanded; a caller that needs it for longer copies it. */
const uint8_t *entry_string(const struct entry *e, char digits[24], uint64_t *ret_len);
uint64_t entry_string_length(const struct entry *e);
/* Returns the stored bytes if the entry is a compressed string. */
struct compressed entry_compressed(const struct entry *e);
bool entry_int(const struct entry *e, int64_t *ret_value); /* true for ENCODING_INT */

#endif
