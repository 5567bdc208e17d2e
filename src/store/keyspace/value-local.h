/* What the store has to know of each kind of value, whatever its type: one row of functions per
 * type and encoding. Each type defines its rows and its FOLDER_value in src/types/FOLDER/store.
 */
#ifndef BULKHEAD_STORE_KEYSPACE_VALUE_LOCAL_H
#define BULKHEAD_STORE_KEYSPACE_VALUE_LOCAL_H

#include "bulkhead/store/arena.h"
#include "bulkhead/store/effect.h"
#include "bulkhead/store/keyspace.h"
#include "bulkhead/store/value.h"

struct defrag;
struct element_ops;
struct fold_ops;
struct image;
struct read_element;
struct read_entry;
struct read_range;
struct revision;

/* First words of every value that has more than one block. */
struct value_head {
	struct value_head *next; /* in the graveyard */
	uint8_t type_enc;        /* as in the entry */
	uint8_t has_dots;        /* of a hash, set or sorted set; dots-local.h */
	uint8_t pad[6];
};

/* What a check of a value may ask. Nothing in the value is to be trusted, so a pointer is claimed
 * before it is followed. */
struct value_check {
	const struct shard *sh;
	void *audit;
	/* Is this the start of a live block of at least so many bytes that nobody has claimed
	 * before? arena_usable() may be asked about it then. If not, the check has failed. */
	bool (*claim)(struct value_check *c, const void *ptr, uint64_t bytes);
	/* The same for a use of a dictionary. NULL if the caller does not check those. */
	bool (*claim_compressed)(struct value_check *c, struct compressed value);
	uint64_t copy_bytes; /* without `sh`: the size of the one private block that is checked */
};

/* Returns the size of a claimed block. */
static inline uint64_t value_check_usable(const struct value_check *c, const void *block)
{
	return c->sh != NULL ? arena_usable(c->sh, block) : c->copy_bytes;
}

enum { VALUE_DIGEST_BYTES = KEYSPACE_DIGEST_BYTES };

/* Of a table whose elements may be compressed (compress/compress-local.h). */
struct compress_ops {
	/* Stores the bucket at `cursor` anew as compress_revise() says, in the open transaction.
	 * Returns the next cursor. */
	uint64_t (*revise)(struct revision *r, void *value, uint64_t cursor);
	bool (*has_compressed)(const void *value);
	/* Estimates what compression saves, from the elements that value_ops.bytes() looks at. */
	uint64_t (*saved_bytes)(const void *value, uint64_t samples);
};

struct value_ops {
	/* Number of blocks besides the root: what freeing costs. NULL: the value is one block
	 * without a value_head, and the next function is NULL too. */
	uint64_t (*blocks)(const void *value);
	/* Frees about so many of its blocks, at least one, in the open transaction. True if only
	 * the root is left. The value was given up: nobody looks at it any more, except this
	 * transaction at what it has found there before. */
	bool (*shed)(struct shard *sh, void *value, unsigned blocks);
	/* See value_bytes(). NULL: the one block. */
	uint64_t (*bytes)(const struct shard *sh, const void *value, uint64_t samples);
	/* A copy in new blocks, in the open transaction. Dots are not copied. */
	void *(*copy)(struct shard *sh, const void *value);
	/* Adds what the value means, not how it is stored, to `sum`, which was all zeros. */
	void (*digest)(const void *value, uint8_t sum[VALUE_DIGEST_BYTES]);
	/* Claims every block, the root first, and checks all that is in them. False with a static
	 * reason. */
	bool (*check)(struct value_check *c, const void *value, const char **ret_why);
	/* Emits the effects that make an absent key hold this value. `base` has everything but the
	 * kind, the scope and the fields of the kind. */
	void (*emit)(struct shard *sh, const struct effect *base, const void *value);
	/* Of a value with several blocks: moves some of those below the root (defrag-local.h) and
	 * advances d->value. Returns true at the end. The value may change between two calls. */
	bool (*defrag)(struct defrag *d, void *value);
	/* Of a value that is one block: returns the bytes of its image (store/image.h). */
	const uint8_t *(*to_image)(const void *value, uint64_t *ret_len);
	/* Makes the block from untrusted bytes, or returns NULL. check() follows. */
	void *(*from_image)(struct shard *sh, const struct image *image);
	/* Optional, for a block that may be smaller than its image. The first appends the image and
	 * returns true if it is. The second returns the block to keep for a checked one. */
	bool (*decode)(const void *value, struct buf *out);
	void *(*encode)(struct shard *sh, unsigned db, void *value);
	/* Optional: returns true if such a block needs ENTRY_FIELD_TTL. */
	bool (*has_field_ttl)(void *value);
	const struct compress_ops *compress; /* optional */
	/* Optional: the offset in the root of a dict whose lookups are worth prefetching. */
	size_t prefetched_dict;
	/* Optional, for a value of one block that proxies may copy: its size, read by the rules of
	 * reader.c. check() must then use value_check_usable(). */
	uint64_t (*read_bytes)(const struct read_entry *e);
};

/* A row starts with one of these, so that a missing or NULL method does not compile. */
#define ONE_BLOCK_METHODS(copy_, digest_, check_, emit_, to_image_, from_image_) \
	.copy = &(copy_), .digest = &(digest_), .check = &(check_), .emit = &(emit_), \
	.to_image = &(to_image_), .from_image = &(from_image_)
#define MANY_BLOCKS_METHODS(copy_, digest_, check_, emit_, blocks_, shed_, bytes_, defrag_) \
	.copy = &(copy_), .digest = &(digest_), .check = &(check_), .emit = &(emit_), \
	.blocks = &(blocks_), .shed = &(shed_), .bytes = &(bytes_), .defrag = &(defrag_)

/* The read_bytes and image methods of a value that is one pack. */
uint64_t reader_pack_bytes(const struct read_entry *e);
const uint8_t *image_of_pack(const void *value, uint64_t *ret_len);
void *image_to_pack(struct shard *sh, const struct image *image);

struct type_ops {
	const struct value_ops *encodings[ENCODING__COUNT];
	/* The rest is optional. */
	const struct element_ops *elements; /* if they carry dots; dots-local.h */
	const struct fold_ops *fold;        /* of its metadata; fold-local.h */
	/* See value_supply(). */
	uint64_t (*supply)(const struct entry *e);
	/* See arena_read_count() and arena_read_range(). They run in proxies. */
	bool (*read_count)(const struct read_entry *e, uint64_t *ret);
	bool (*read_range)(const struct read_entry *e, const struct read_range *range,
			   struct read_element *ret);
};

#define TYPE(number, id, folder, ...) extern const struct type_ops folder##_value;
#include "types/types.def"
#undef TYPE
extern const struct type_ops *const value_types[TYPE__COUNT];

/* Row for entry.type_enc, or NULL: no value of its own block is stored like that. */
const struct value_ops *value_ops_of(uint8_t type_enc);

/* Returns NULL if the entry's value has no elements that may be compressed. */
static inline const struct compress_ops *value_compress_ops(const struct entry *e)
{
	return entry_encoding(e) == ENCODING_HASHTABLE ? value_ops_of(e->type_enc)->compress : NULL;
}

static inline bool value_has_compressed(const struct entry *e)
{
	const struct compress_ops *ops = value_compress_ops(e);
	return ops != NULL ? ops->has_compressed(entry_value(e)) : entry_is_compressed(e);
}

/* Gives up a value's own block (may be NULL): frees it at once if that is little work, else in
 * steps later. In the open transaction. */
void value_release(struct shard *sh, uint8_t type_enc, void *value);
/* For lazyfree: one bounded step for a value in the graveyard; true if only its root is left. */
bool value_shed(struct shard *sh, struct value_head *value, unsigned blocks);
void *value_copy(struct shard *sh, uint8_t type_enc, const void *value);
/* The effects that make the key hold the entry's value, which is no string. */
void value_emit(struct shard *sh, unsigned db, const struct key *k, const struct entry *e);

/* For digests: adds an element, given in one or two parts, so that the order of elements does not
 * show (sets), or does (lists). */
void value_digest_member(uint8_t sum[VALUE_DIGEST_BYTES], const void *a, uint64_t a_len,
			 const void *b, uint64_t b_len);
void value_digest_next(uint8_t sum[VALUE_DIGEST_BYTES], const void *a, uint64_t a_len,
		       const void *b, uint64_t b_len);

#endif
