/* The log buffer: frames of committed transactions on their way to the files.
 *
 *   mutators → sink → sh->journal.frame → (tx_prepare) → log buffer → writer.h → files
 *
 * It lies in the shardpage, so it outlives the worker: a successor writes what its predecessor had
 * not. A frame is copied behind `end`, where nobody looks, and then `end`, a [tx] word, is moved:
 * so the commit makes the frame permanent together with what it tells of, and a rollback, by
 * whomever, takes it back.
 *
 * A large effect is encoded straight into its place behind `end`, which saves a copy. The frame up
 * to there is then staged: sh->journal.frame keeps room for it, but has only its header.
 *
 * A long frame that was built in the spill file (base/spill.h) stays there until it is written, and
 * the buffer has only its offset.
 *
 * The worker's main thread calls wal_attach() and appends; wal_piece() is for the thread that
 * writes, and looks only at what was committed.
 */
#ifndef BULKHEAD_LOG_BUFFER_H
#define BULKHEAD_LOG_BUFFER_H

#include "bulkhead/log/parts.h"
#include "bulkhead/log/section.h"
#include "bulkhead/store/compact.h"
#include "bulkhead/store/effect.h"
#include "bulkhead/store/shard.h"

/* A longer frame, or a spilled one, waits until the ring is empty and then lies beside it. */
#define WAL_RING_FRAME_MAX (SHARDPAGE_LOG_BYTES / 4)

struct wal {
	struct effect_sink sink;
	struct tx_log log;
	struct shard *sh;
	/* The buffer has no room: returns when there may be some. May leave by tx_out_of_room(). In
	 * the open transaction. */
	void (*wait)(struct wal *wal);
	uint64_t unwritten_max; /* with more bytes in the buffer, the next frame waits */
	bool notes_keys;        /* in the table of log/unsynced.h */
	const uint8_t *spill;   /* the mapping of the spill file, if a successor can open that */
	struct wal_sectioner sectioner;
};

/* From now on each transaction of the shard that changes something leaves a frame. The shard has no
 * other sink yet. */
void wal_attach(struct wal *wal, struct shard *sh, void (*wait)(struct wal *wal));

/* Prepares for a frame of about `bytes` in the next transaction. Returns how much memory it will
 * take, which is little if the spill file has room for it. */
uint64_t wal_expect_frame(struct wal *wal, uint64_t bytes);

struct wal_spilled {
	uint64_t offset, bytes;
};

/* Returns the place of the unwritten frame in the spill file; `bytes` is 0 if there is none. */
struct wal_spilled wal_find_spilled(const struct shardpage *page);
/* Returns true if the last long frame, whether written or not, was one in the spill file. */
bool wal_is_long_frame_spilled(const struct shardpage *page);

/* What lies before `end` is committed, and `key` is the last operation in it. Who loads the key
 * first finds it in what it loads then. */
static inline void wal_hand_over(struct log_words *log, uint64_t end, uint64_t key)
{
	wal_announce_part(log, key);
	atomic_store_explicit(&log->committed, end, memory_order_release);
	atomic_store_explicit(&log->committed_key, key, memory_order_release);
}

/* Is there room for a frame of so many bytes? */
bool wal_has_room(const struct log_words *log, uint64_t bytes);

/* The bytes of the log from `from` on, as many of them up to `to` as lie in one piece. Returns 0 if
 * they are in the spill file, and its mapping `spill` is NULL. */
uint64_t wal_piece(const struct shardpage *page, const uint8_t *spill, uint64_t from, uint64_t to,
		   const void **ret);

#endif
