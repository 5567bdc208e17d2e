/* Writing an RDB file, item after item, into a buffer that the caller writes
 * somewhere and then empties.
 *
 *	rdb_save_begin → rdb_save_aux … → rdb_save_library … → rdb_save_key … → rdb_save_end
 *
 * Worker, or who has a copy of its data.
 */
#ifndef BULKHEAD_RDB_SAVE_H
#define BULKHEAD_RDB_SAVE_H

#include <stdbool.h>
#include <stdint.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/store/effect.h"

struct entry;
struct shard;

struct rdb_save {
	struct buf out;
	uint64_t crc; /* of what was in it before */
	int64_t db;   /* of the keys that come now; -1: none was chosen */
	unsigned version;
	bool has_field_ttls; /* a hash with field TTLs was written */
	bool has_idmp;       /* a stream had idempotency records */
};

/* The head of the file. `s` is the caller's memory; buf_free(&s->out) releases what it takes.
 * `version` is RDB_VERSION_WRITTEN, which cannot hold field TTLs, RDB_VERSION_FIELD_TTL,
 * RDB_VERSION_VALKEY or RDB_VERSION_IDMP. All but the last leave out idempotency records. */
void rdb_save_begin(struct rdb_save *s, unsigned version);
/* A fact about the file: texts. */
void rdb_save_aux(struct rdb_save *s, const char *name, const char *value);
void rdb_save_aux_bytes(struct rdb_save *s, const char *name, const void *value, uint64_t len);
void rdb_save_library(struct rdb_save *s, const void *code, uint64_t len);
/* The key with its value and expiry, and, under an LRU or LFU policy of the shard, when or how
 * often it was used. */
void rdb_save_key(struct rdb_save *s, const struct shard *sh, unsigned db, const struct entry *e);
void rdb_save_end(struct rdb_save *s);

/* A hash, set or sorted set whose elements are divided among several entries. */
struct rdb_sliced {
	uint64_t elements;
	uint64_t expire_ms;       /* of the key; 0: none */
	uint64_t field_expire_ms; /* the earliest of any element; 0: none */
};

/* Returns the effect that removes one element of a type that can be sliced, and EFFECT__NONE for
 * any other type or -1. */
enum effect_kind rdb_slice_removal(int type);
/* Writes such a key up to its elements. `e` is any of its slices. */
void rdb_save_sliced_key(struct rdb_save *s, const struct shard *sh, unsigned db,
			 const struct entry *e, const struct rdb_sliced *whole);
/* Writes the elements of one slice. All slices must follow their key directly, in any order. */
void rdb_save_slice(struct rdb_save *s, const struct entry *e, const struct rdb_sliced *whole);

/* `out` has been written: empties it. */
void rdb_save_clear(struct rdb_save *s);

#endif
