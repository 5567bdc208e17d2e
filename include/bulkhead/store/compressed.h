/* Compressed strings and hash fields, and the dictionaries that they need (ADR 262).
 *
 *   0  slot      1   of its dictionary, in the table of the same arena
 *   1  checksum  4   CRC-32C of the rest, which starts from the dictionary's id
 *   5  length    2   of the plain value, less one
 *   7  the blocks of a zstd frame, without the frame's header
 *
 * A dictionary never changes, and its id is the hash of its bytes. So a process that checks both
 * sums cannot get wrong bytes, even from an arena that is damaged or being changed.
 */
#ifndef BULKHEAD_STORE_COMPRESSED_H
#define BULKHEAD_STORE_COMPRESSED_H

#include <stdbool.h>
#include <stdint.h>

struct shard;

enum {
	/* Longer values stay plain, because a read of one byte would expand all of them. */
	COMPRESS_BYTES_MAX = 64 << 10,
	COMPRESSED_HEAD_BYTES = 7,
	COMPRESSED_BYTES_MAX = COMPRESS_BYTES_MAX + 512,
	DICTIONARY_SLOTS = 256,
};

/* `bytes` is NULL for a value that is not compressed. */
struct compressed {
	const uint8_t *bytes;
	uint32_t len;
};

struct expansion {
	uint8_t bytes[COMPRESS_BYTES_MAX];
};

static inline uint32_t compressed_length(struct compressed c)
{
	return (uint32_t)(c.bytes[5] | c.bytes[6] << 8) + 1;
}

/* Returns the plain bytes of a value that lies in an arena. They are in `room`; with NULL, in a
 * buffer that the next such call overwrites. Panics if the value or its dictionary is damaged. */
const uint8_t *compressed_expand(struct compressed c, struct expansion *room);

/* What this process has spent on zstd. */
struct codec_stats {
	uint64_t compress_ns, expand_ns, expansions;
};
extern struct codec_stats codec_stats;

/* Frees this process's copies of the dictionaries that it has not used for a few seconds. */
void codec_tick(uint64_t mono_ms);

/* ---- dictionaries ---- */

struct dictionary_use {
	uint64_t values, plain_bytes, stored_bytes;
};

/* Part of checkpoints. */
struct dictionary_origin {
	uint64_t trained_ms; /* wall clock */
	uint64_t audience;   /* clockpage.dictionary_audience at that time */
};

struct dictionary {
	struct dictionary_use use;
	struct dictionary_origin origin;
	uint8_t unused[40]; /* direct readers load the rest from another cache line */
	uint64_t id;
	uint64_t len; /* may be 0 */
	uint8_t bytes[];
};

/* Part of the keyspace's root. */
struct dictionaries {
	struct dictionary *current; /* that values are compressed with; may be NULL */
	uint32_t current_slot, count;
	uint64_t retirements;
	struct dictionary *slot[DICTIONARY_SLOTS];
};

/* The bytes of a dictionary, which may be in an arena that changes. */
struct codec_dictionary {
	uint64_t id;
	const uint8_t *bytes;
	uint64_t len;
};

static inline struct codec_dictionary codec_dictionary_of(const struct dictionary *d)
{
	return (struct codec_dictionary){ d->id, d->bytes, d->len };
}

/* Checks and expands a value. Returns its length, or 0 if it or the dictionary is damaged. Any
 * process. */
uint32_t codec_expand(struct codec_dictionary d, struct compressed c, struct expansion *room);

const struct dictionaries *dictionaries_of(const struct shard *sh);
/* Returns the dictionary of a value that lies in an arena, or NULL if the value is damaged. */
const struct dictionary *dictionary_of(struct compressed c);
bool compressed_is_intact(struct compressed c);
/* Returns the slot of the dictionary with this id, or -1. */
int dictionaries_find(const struct shard *sh, uint64_t id);
struct dictionary_use dictionaries_sum(const struct shard *sh);

/* The rest runs in the open transaction. */

/* Stores a dictionary, unless the shard has the same one. Returns its slot, or -1 if all are taken
 * or zstd rejects the bytes. */
int dictionaries_add(struct shard *sh, const void *bytes, uint64_t len,
		     struct dictionary_origin origin);
void dictionaries_make_current(struct shard *sh, unsigned slot);
/* The same two for the empty dictionary, which reveals no data and needs no training. */
void dictionaries_use_empty(struct shard *sh);
/* No further value is compressed with the current dictionary. */
void dictionaries_retire(struct shard *sh);
void dictionaries_free_unused(struct shard *sh, bool keeps_current);

#endif
