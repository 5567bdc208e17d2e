/* Values in the encoding of Redis' RDB files, as in the payloads of DUMP and RESTORE: a byte for
 * the kind, then the value. What Redis 7.0 writes is written; what Redis up to 8.10 and Valkey up
 * to 9.2 write is read (ADR 46).
 *
 * Worker only. Reading judges everything: payloads come from clients, and a checksum proves nothing
 * about intentions.
 */
#ifndef BULKHEAD_RDB_RDB_H
#define BULKHEAD_RDB_RDB_H

#include <stdbool.h>
#include <stdint.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/store/mutate.h"

enum {
	RDB_VERSION_WRITTEN = 10,   /* Redis 7.0 */
	RDB_VERSION_FIELD_TTL = 12, /* Redis 7.4 */
	RDB_VERSION_IDMP = 13,      /* Redis 8.6 */
	RDB_VERSION_ARRAY = 14,     /* Redis 8.8 */
	RDB_VERSION_TEMPLATES = 15, /* Redis 8.10 */
	RDB_VERSION_REDIS_MAX = RDB_VERSION_TEMPLATES,
	RDB_VERSION_VALKEY = 80,     /* Valkey 9; it shares the versions up to 11 with Redis */
	RDB_VERSION_VALKEY_MAX = 81, /* Valkey 9.2 */
};

static inline bool rdb_version_is_of_valkey(uint64_t version)
{
	return version >= RDB_VERSION_VALKEY && version <= RDB_VERSION_VALKEY_MAX;
}

static inline bool rdb_version_is_known(uint64_t version)
{
	return version <= RDB_VERSION_REDIS_MAX || rdb_version_is_of_valkey(version);
}

/* Returns the name of the type that this kind is in that version if it does not exist here, else
 * NULL. */
const char *rdb_unsupported_type(uint8_t kind, uint64_t version);

/* Appends the value of the key. */
void rdb_value_write(struct buf *out, const struct entry *e);

/* The version that knows what rdb_value_write() appends: RDB_VERSION_WRITTEN, but for hashes with
 * fields that expire and streams with idempotency records, which came later. */
unsigned rdb_value_version(const struct entry *e);

/* Writes the payload of DUMP to the empty `out`: the value, that version and a checksum. */
void rdb_payload_write(struct buf *out, const struct entry *e);
/* Returns true for the payload of a list, set, sorted set, hash or stream. */
bool rdb_payload_is_collection(const uint8_t *payload, size_t len);

/* Where a value is read to. */
struct rdb_target {
	struct shard *sh;
	unsigned db;
	const struct key *key;
	struct entry *entry; /* result */
	bool lacks_memory;   /* why there is none: not because of the bytes */
};

/* Makes the key, which must be absent, hold the value in the n bytes at p, which must be all of
 * them; no expiry. False: they are no value, or an empty collection other than a stream, or there
 * is no memory for what they stand for, which may be a thousand times their size. Then a part of it
 * may have been stored: the caller rolls the transaction back. The bytes must not change
 * meanwhile. */
bool rdb_value_read(struct rdb_target *target, const uint8_t *p, uint64_t n);

/* A string in the encoding of RDB files, on its own. */
void rdb_text_write(struct buf *out, const void *bytes, uint64_t len);
/* Appends the string at *at, which is moved behind it. False: there is none, or it is longer than
 * `len_max`. */
bool rdb_text_read(const uint8_t **at, const uint8_t *end, uint64_t len_max, struct buf *out);

#endif
