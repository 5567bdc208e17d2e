/* The checkpoint of a shard: all its data as bytes, without fork, made in short steps between
 * requests. Nothing here does I/O: the caller writes the bytes to a file, and reads them again.
 *
 * The rule. A cursor goes once over all keys, and writes each as it is at that moment. What has
 * been written follows what happens to it from then on: the effects of committed transactions on
 * such keys are appended as they come; effects on keys that are still to be written are left out,
 * as these will be written with them. So at any moment the bytes stand for exactly what the shard
 * holds behind the cursor, and after the last step for all of it: THE WHOLE SHARD AT ONE POSITION
 * OF ITS LOG, the cut. Recovery loads the checkpoint and applies every frame of the log beyond the
 * cut, of whatever partition. A transaction is in there wholly or not at all. The file may take the
 * place of older ones when the log is final up to the cut (log/parts.h): before, recovery might
 * have to do without an operation that is in it.
 *
 * The same holds inside a value of many blocks: its elements are written in steps, and those that
 * have been written follow. Nothing is copied, kept back or held still for the writer (ADR 19).
 *
 * What is part of it: keys of all databases with expiry, stamp and encoding, libraries of
 * functions, the clock of stamps. What is not: texts of scripts, subscriptions, unread replies,
 * positions of links.
 *
 * What is shared and what is private. struct checkpoint and the bytes are private memory of the
 * worker; of shared memory there is one word, shardpage.followed, which takes back what an undone
 * transaction had told. Nothing is written to the arena. A worker that dies takes its checkpoint
 * along: the successor finds a file without an end, removes it and begins a new checkpoint.
 *
 *   file:   block | block | … | last block
 *   block:  length u32 | CRC-32C u32 | records      all numbers little endian
 *
 * A CRC goes over the one before it, the length and the records, so no block can be missing, be
 * from another file, or follow the wrong one. The first record of a file says what it is, the last
 * one that it is complete. A block has about CHECKPOINT_BLOCK_BYTES, or one record that is longer.
 *
 * Worker only.
 */
#ifndef BULKHEAD_LOG_CHECKPOINT_H
#define BULKHEAD_LOG_CHECKPOINT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct buf;
struct shard;
struct checkpoint;

enum { CHECKPOINT_BLOCK_BYTES = 64 << 10 };
/* What has changed waits in memory for the next steps. From FOLLOW_BYTES on it wants one soon; with
 * more than FOLLOWED_MAX the checkpoint is lost: who changes data faster than it can be written
 * down must not fill the memory. */
#ifdef BH_TINY_SLABS
#define CHECKPOINT_FOLLOW_BYTES 512ull
#define CHECKPOINT_FOLLOWED_MAX (1ull << 20)
#else
#define CHECKPOINT_FOLLOW_BYTES (64ull << 10)
#define CHECKPOINT_FOLLOWED_MAX (1ull << 30)
#endif

/* ---- writing ---- */

enum checkpoint_state {
	CHECKPOINT_GOES_ON,
	CHECKPOINT_DONE,     /* complete, once the bytes are on the disk */
	CHECKPOINT_LOST,     /* too much has changed since the last step: abandon it, begin again */
	CHECKPOINT_TOO_LONG, /* something stored is longer than an effect can be: abandon it */
	CHECKPOINT_NO_SPACE, /* neither disk nor memory has room for a large element: abandon it */
};

/* Between transactions. From here on every transaction is followed. One at a time. `shards`: how
 * many the node has. */
struct checkpoint *checkpoint_begin(struct shard *sh, unsigned shards);
/* The same for an online reshard. It runs beside the other one, and its end is deferred. */
struct checkpoint *checkpoint_begin_stream(struct shard *sh, unsigned shards);
/* The same for the partitions of `shard`, where `sh` may hold others too and does not change. */
struct checkpoint *checkpoint_begin_share(struct shard *sh, unsigned shard, unsigned shards);
/* The same for a copy of one partition that goes to a peer: blocks with effects only, without the
 * vector and without an end. They stand for the partition whenever checkpoint_is_copied() holds and
 * the backlog is empty. An empty STRING_PATCH of local scope announces the length that the string
 * will reach. Copies that run at once need different slots, below PARTITION_COPIES_MAX. */
struct checkpoint *checkpoint_begin_partition(struct shard *sh, unsigned partition, unsigned slot,
					      uint64_t followed_max, bool omits_metadata);
/* Between transactions: appends the next bytes to `out`, which belong into the file in this order:
 * about `followed` bytes of what has changed; and if that was all, of what comes next about
 * `bytes` (0: nothing). It takes some 8 µs per KiB; longer only for one element of many megabytes,
 * or many consumers of one group. If more changes between two steps than `followed`, it never
 * ends. `position` is the log's position behind the last committed
 * transaction; that of the last step is the cut. */
enum checkpoint_state checkpoint_step(struct checkpoint *c, uint64_t position, uint64_t followed,
				      uint64_t bytes, struct buf *out);
/* While `is_deferred`, steps follow changes but do not end the checkpoint. */
void checkpoint_defer_end(struct checkpoint *c, bool is_deferred);
/* Has the cursor passed all data? A later RENAME or adoption can make that false again. */
bool checkpoint_is_copied(const struct checkpoint *c);
/* Bytes of what has changed that wait. From CHECKPOINT_FOLLOW_BYTES on it wants a step, however
 * slowly the rest is written. */
uint64_t checkpoint_backlog(const struct checkpoint *c);
/* How much has been written, in thousandths, for INFO. */
unsigned checkpoint_progress(const struct checkpoint *c);
/* Ends it, done or not, and frees it. Between transactions. NULL is allowed. */
void checkpoint_end(struct checkpoint *c);

/* ---- reading ---- */

/* Known after CHECKPOINT_COMPLETE; the first three from the first block on. */
struct checkpoint_facts {
	unsigned shard, shards; /* that it was made of, of how many */
	uint64_t begun_ms;      /* wall clock */
	uint64_t cut;           /* apply the frames beyond this position */
	uint64_t operation;     /* key of the last one over several shards before the cut */
	uint64_t keys;
};

/* An effect as a file has it. The pointers are valid during the call only. */
struct stored_effect {
	const struct effect *effect;
	const uint8_t *bytes; /* its encoding */
	size_t len;
	unsigned first, last; /* the partitions to which EFFECT_ALL_PARTITIONS is limited */
};

struct checkpoint_reader {
	struct shard *sh;
	/* Partitions to take: the others' keys are passed over. For another number of shards than
	 * there was, a shard reads the files of several. */
	unsigned first, last;
	/* Gets the effects of all partitions; may be NULL. */
	void (*observe)(void *arg, const struct stored_effect *stored);
	void *arg;
	struct checkpoint_facts facts;
	uint64_t needs;  /* after CHECKPOINT_SHORT: bytes from the begin of the block */
	const char *why; /* after CHECKPOINT_DAMAGED: static text */
	/* private */
	uint32_t crc;
	bool has_begun, is_complete;
};

enum checkpoint_read {
	CHECKPOINT_READ,     /* one block: go on behind it */
	CHECKPOINT_SHORT,    /* the bytes end inside of the block */
	CHECKPOINT_COMPLETE, /* that was the last one */
	CHECKPOINT_DAMAGED,  /* these are not the bytes that were written */
	CHECKPOINT_NO_ROOM,  /* the arena is too small for the data */
};

/* The reader takes all partitions of the file. The shard is a fresh one, or has other partitions
 * only. */
void checkpoint_reader_init(struct checkpoint_reader *r, struct shard *sh);
/* Stores what the first block in the n bytes at p says, in a transaction of its own, and tells in
 * *ret_used how long it was. Trusts nothing in the bytes. Nothing expires by it, nothing is
 * evicted. After DAMAGED and NO_ROOM the shard holds a part of the data: discard it. */
enum checkpoint_read checkpoint_read(struct checkpoint_reader *r, const void *p, size_t n,
				     size_t *ret_used);

struct checkpoint_block {
	const uint8_t *records;
	uint64_t bytes; /* of those */
	uint64_t used;  /* with the head; also after CHECKPOINT_SHORT */
	uint32_t crc;
	const char *why; /* after CHECKPOINT_DAMAGED: static text */
};

/* Checks the first block in the n bytes at p, which follows one with that CRC (0: none). Returns
 * CHECKPOINT_READ, CHECKPOINT_SHORT or CHECKPOINT_DAMAGED. */
enum checkpoint_read checkpoint_find_block(const void *p, size_t n, uint32_t crc,
					   struct checkpoint_block *ret);

/* ---- checking, without storing anything ---- */

/* Are the bytes of a file, which come piece by piece, those that were written? */
struct checkpoint_sum {
	uint8_t head[8]; /* of the block that has begun */
	uint32_t have;   /* bytes of that */
	uint32_t left;   /* of its records */
	uint32_t crc;
};

/* False: they are not; then that is so for the whole file. */
bool checkpoint_sum_add(struct checkpoint_sum *s, const void *p, size_t n);
/* Do the bytes so far end with a block? */
bool checkpoint_sum_is_whole(const struct checkpoint_sum *s);

#endif
