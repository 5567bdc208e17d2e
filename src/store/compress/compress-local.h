/* What the store's own files need of compression. */
#ifndef BULKHEAD_STORE_COMPRESS_COMPRESS_LOCAL_H
#define BULKHEAD_STORE_COMPRESS_COMPRESS_LOCAL_H

#include "bulkhead/store/compress.h"
#include "bulkhead/store/keyspace.h"
#include "bulkhead/store/replicated.h"

/* A value as it is stored, or is to be stored. */
struct stored_value {
	const uint8_t *bytes;
	uint64_t len;
	bool is_compressed;
};

static inline struct compressed stored_as_compressed(struct stored_value v)
{
	return (struct compressed){ v.bytes, (uint32_t)v.len };
}

/* Metadata is read in place, so it stays plain. */
static inline bool compress_covers_db(unsigned db)
{
	return db % STAGED_DB < BH_DBS;
}

/* ---- codec.c ---- */

bool codec_accepts(struct codec_dictionary d);
/* Compresses 1 to COMPRESS_BYTES_MAX bytes. The result is valid until the next call. */
struct compressed codec_compress(struct codec_dictionary d, unsigned slot, const void *plain,
				 uint64_t len);
bool codec_is_intact(uint64_t dictionary_id, struct compressed c);

/* ---- dictionaries.c ---- */

/* A value that uses a dictionary has come (1) or gone (-1). In the open transaction. */
void dictionaries_count(struct shard *sh, struct compressed c, int by);

/* ---- policy.c ---- */

struct stored_value compress_written(struct shard *sh, struct stored_value plain);

/* Returns the form in which a write stores a value. */
static inline struct stored_value compress_for_write(struct shard *sh, const void *bytes,
						     uint64_t len)
{
	const struct stored_value plain = { bytes, len, false };
	if (len < sh->compression.min_bytes && sh->compression.given.bytes == NULL)
		return plain;
	return compress_written(sh, plain);
}

/* A value of `len` bytes has gained `gained` plain ones, which the next pass should look at. */
static inline void compress_note_plain(struct shard *sh, uint64_t len, uint64_t gained)
{
	if (len >= sh->compression.min_bytes && len <= COMPRESS_BYTES_MAX)
		sh->page->stats.compress_pending_bytes += gained;
}

/* The key has been read, and has a compressed value or field. */
void compress_note_read(struct shard *sh, unsigned db, const struct key *k);

/* A visit to the values of one key. */
struct revision {
	struct shard *sh;
	struct compress_pass *pass; /* NULL: the key is read often, so its values become plain */
	unsigned db;
	struct key key;
	bool is_hot, is_of_fields;
};

bool compress_is_hot(const struct compress_pass *p, const struct entry *e);
/* Returns false if a pass has nothing to do for the value. */
bool compress_considers(struct revision *r, struct stored_value v);
/* Returns true, and the new form in *v, if a value that is considered should be stored anew. */
bool compress_revise(struct revision *r, struct stored_value *v);

/* ---- sample.c ---- */

/* Counts a value. Returns true if it is one of those to take. */
bool sample_is_due(struct compress_sample *s);
void sample_add(const struct revision *r, const uint8_t *plain, uint64_t len);

/* ---- types/string/store/compress_string.c ---- */

/* Stores the string anew if compress_revise() says so. In the open transaction. */
void string_revise(struct revision *r, struct entry *e);

#endif
