/* Where the parts of an entry lie, and building entries. For the store's own files. */
#ifndef BULKHEAD_STORE_KEYSPACE_ENTRY_LOCAL_H
#define BULKHEAD_STORE_KEYSPACE_ENTRY_LOCAL_H

#include "bulkhead/store/entry.h"
#include "bulkhead/store/shard.h"
#include "compress/compress-local.h"

enum {
	ENTRY_KEY_LEN_BIG = 0xffff, /* in key_len: the length precedes the key */
	ENTRY_FLAGS = ENTRY_TTL | ENTRY_POINTER | ENTRY_BIG_KEY | ENTRY_FIELD_TTL | ENTRY_DOTS |
		      ENTRY_FOLDED,
	ENTRY_INT_BYTES = sizeof(int64_t),
	ENTRY_EMBSTR_MAX = 44, /* Redis' limit of the encoding's name */
};

/* Offset in `rest` of the value's pointer; of the key or, if big, of its length. */
static inline uint32_t entry_pointer_offset(uint8_t flags)
{
	return flags & ENTRY_TTL ? 8 : 0;
}

static inline uint32_t entry_key_offset(uint8_t flags)
{
	return entry_pointer_offset(flags) + (flags & ENTRY_POINTER ? 8 : 0) +
	       (flags & ENTRY_DOTS ? 8 : 0);
}

static inline uint32_t entry_dots_offset(uint8_t flags)
{
	return entry_pointer_offset(flags) + 8;
}

/* Returns the value's dot array (dots-local.h), or NULL. */
static inline struct dot_array *entry_dots(const struct entry *e)
{
	struct dot_array *dots = NULL;
	if (e->flags & ENTRY_DOTS)
		memcpy(&dots, e->rest + entry_dots_offset(e->flags), sizeof(dots));
	return dots;
}

/* Bytes that an entry needs. */
static inline uint64_t entry_bytes_for(uint8_t flags, uint32_t key_len, uint32_t value_len)
{
	return sizeof(struct entry) + entry_key_offset(flags) +
	       (flags & ENTRY_BIG_KEY ? sizeof(uint32_t) : 0) + (uint64_t)key_len + value_len;
}

/* An embedded value. */
static inline uint8_t *entry_embedded(const struct entry *e)
{
	uint32_t key_len;
	const uint8_t *key = entry_key(e, &key_len);
	return (uint8_t *)key + key_len;
}

/* Returns the bytes of a string that is no integer, as they are stored. */
static inline struct stored_value entry_stored_string(const struct entry *e)
{
	const struct string_block *block = entry_value(e);
	if (block != NULL)
		return (struct stored_value){ block->bytes, block->len, entry_is_compressed(e) };
	return (struct stored_value){ entry_embedded(e), e->value_len, entry_is_compressed(e) };
}

/* Returns true for a string whose encoding follows from its length, so that it may be compressed.
 */
static inline bool entry_is_long_string(const struct entry *e)
{
	return entry_type(e) == TYPE_STRING && (entry_is_compressed(e) || entry_value(e) != NULL ||
						e->value_len > ENTRY_EMBSTR_MAX);
}

/* The entry has come to be (1), or is about to be changed or freed (-1). */
static inline void entry_count_compressed(struct shard *sh, const struct entry *e, int by)
{
	if (entry_is_compressed(e))
		dictionaries_count(sh, entry_compressed(e), by);
}

/* What an entry shall be, besides its key, stamp and access word. */
struct entry_plan {
	enum value_type type;
	enum value_encoding encoding;
	uint64_t expire_ms; /* 0: never */
	const void *bytes;  /* embedded value of `len` bytes, when block is NULL; it may be the */
	uint32_t len;       /* entry's present one, where it is */
	void *block;        /* value with a block of its own, as entry_value() */
	struct dot_array *dots; /* the block's dot array, owned and freed with it; or NULL */
	bool has_field_ttl;     /* a hash with fields that expire */
	/* The old value's block was freed, or belongs to something else now. */
	bool has_moved_old;
};

/* The plan that describes the entry as it is. */
struct entry_plan entry_plan_of(const struct entry *e);
/* Makes an entry of its own block; stamp and access word are the caller's to fill in. */
struct entry *entry_create(struct shard *sh, const void *key, uint32_t key_len,
			   const struct entry_plan *plan);
/* The same in memory that is large enough. */
void entry_init(struct entry *e, const void *key, uint32_t key_len, const struct entry_plan *plan);
/* Changes the entry where it is, touching what it overwrites, if its block is neither too small nor
 * far too big for the plan; false: nothing was changed. A value's block that the plan no longer
 * names stays the caller's. Of the header only stamp and access word are left as they were; they
 * are touched too. */
bool entry_rewrite(struct shard *sh, struct entry *e, const struct entry_plan *plan);

uint32_t string_block_capacity(const struct shard *sh, const struct string_block *block);
/* A block for a string of at least `cap` bytes; len is 0. */
struct string_block *string_block_create(struct shard *sh, uint64_t cap);

/* Returns the form in which a write stores a string. */
static inline struct stored_value string_for_write(struct shard *sh, unsigned db, const void *bytes,
						   uint64_t len)
{
	if (len <= ENTRY_EMBSTR_MAX || !compress_covers_db(db))
		return (struct stored_value){ bytes, len, false };
	return compress_for_write(sh, bytes, len);
}

/* Puts a string into the plan, in a new block if it is long. */
static inline void string_plan(struct shard *sh, struct stored_value v, struct entry_plan *plan)
{
	if (v.is_compressed)
		plan->encoding = ENCODING_COMPRESSED;
	if (v.len <= ENTRY_EMBED_MAX) {
		plan->bytes = v.bytes;
		plan->len = (uint32_t)v.len;
		return;
	}
	struct string_block *block = string_block_create(sh, v.len);
	block->len = (uint32_t)v.len;
	memcpy(block->bytes, v.bytes, v.len);
	plan->block = block;
}

#endif
