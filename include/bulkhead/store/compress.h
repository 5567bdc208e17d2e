/* Which values are compressed, and when (ADR 262). Worker only.
 *
 * A write stores a plain value, unless memory is short. A *pass* over the keyspace compresses the
 * values that have become idle, and reads make a value plain again. Neither of these two emits an
 * effect, or changes a stamp, an access time or the order of iteration. Both run between
 * transactions, and invalidate every pointer to keys and values.
 */
#ifndef BULKHEAD_STORE_COMPRESS_H
#define BULKHEAD_STORE_COMPRESS_H

#include "bulkhead/store/shard.h"

/* These return true if less than half of maxmemory or node-memory is left, or only a little. */
bool compress_is_filling(const struct shard *sh);
bool compress_is_short(const struct shard *sh);
/* Returns true if a value may be made plain, as far as memory is concerned. */
bool compress_has_room_to_expand(const struct shard *sh);
/* Returns the bytes of plain values that a full shard keeps because they are read often. */
uint64_t compress_hot_allowance(const struct shard *sh);

/* An even sample of values, as the records of ipc/trainer.h. */
struct compress_sample {
	struct buf records;
	uint64_t bytes_max; /* 0: no sample is taken */
	uint64_t seen;
	unsigned halvings; /* one value in 2^halvings is taken */
};

/* It is private memory: a new worker starts over. Data that moves during a pass may be missed. */
struct compress_pass {
	struct shard *sh;
	struct compress_sample sample;
	/* Of the plain values that it has met: those in use, and the others that may compress. */
	uint64_t hot_bytes, idle_bytes;
	unsigned partition, db;
	uint64_t cursor;
	struct buf waiting;    /* the hashes of keys in the last bucket that need more work */
	uint64_t value_cursor; /* in the last of them */
	bool is_at_table_end;
	bool is_urgent; /* memory has been short during the pass */
	/* Values of other dictionaries move to the current one, which can make them larger. Without
	 * room to expand, they may grow only by `credit_bytes` in all, and the others are kept. */
	bool moves_values, has_kept_values;
	uint64_t credit_bytes;
};

void compress_pass_init(struct compress_pass *p, struct shard *sh, uint64_t sample_bytes);
void compress_pass_fini(struct compress_pass *p);
/* Looks at one bucket of keys or fields, or compresses one string. Returns false at the end. With
 * compression off, a pass makes values plain as long as there is room. */
bool compress_pass_step(struct compress_pass *p);

/* Makes the values plain that reads have nominated since the last call. */
void compress_expand_hot(struct shard *sh);

#endif
