/* A worker's side of log/cut.h: it divides its log into sections, and tracks their needs.
 *
 * A section begins with the first frame after new requests have arrived, with each part of a
 * cross-shard operation, and with the frame that follows such a part. Its first frame carries the
 * point, and the needs that have changed (log/frame.h).
 *
 * A batch's part is several transactions: an empty frame that begins the section, those of its
 * requests, and an empty frame that ends it like the part of a transaction.
 *
 * A section is final once the other shards' logs have what it needs, with all operations whole.
 * Recovery then keeps it, whatever else is lost. A reply under appendfsync always is released only
 * when it is final, so there no need is ever waited for.
 *
 * For the worker's main thread. Nothing here does I/O, or needs to survive the process.
 */
#ifndef BULKHEAD_LOG_SECTION_H
#define BULKHEAD_LOG_SECTION_H

#include "bulkhead/log/cut.h"

struct shard;

enum { WAL_WAITS_MAX = 16 };

/* What the log needs from `begin` on, beyond what earlier waits say. */
struct wal_wait {
	uint64_t begin;
	struct wal_awaited {
		uint64_t lsn;
		uint64_t key; /* no operation before `lsn` has a larger one */
	} of[BH_SHARDS_MAX];
};

/* Zeros at first. */
struct wal_sectioner {
	const struct wal_peers *peers; /* NULL: no frame begins a section */
	bool is_current;               /* no request has arrived since the section began */
	bool is_forced;                /* the next commit logs a frame, even an empty one */
	bool begins_batch;             /* that frame does, of journal.key and journal.shards */
	uint64_t inside; /* just after the position of the section's first frame; 0: none */
	uint64_t logged[BH_SHARDS_MAX]; /* the needs in force */
	/* Needs that are not known to be met, by number % WAL_WAITS_MAX. Those of new sections go
	 * into the last one until it is sealed. */
	struct wal_wait wait[WAL_WAITS_MAX];
	uint64_t wait_head, wait_tail;
	bool is_sealed;
};

/* Call after reading a ring's tail, and before running the requests that it shows. */
static inline void wal_note_arrival(struct wal_sectioner *s)
{
	s->is_current = false;
}

/* Makes the open transaction begin a section, even if it changes nothing. */
static inline void wal_force_section(struct wal_sectioner *s)
{
	s->is_current = false;
	s->is_forced = true;
}

static inline bool wal_is_in_batch(const struct log_words *log)
{
	return log->part_key > log->last_key;
}

/* A recovery that starts to read in the middle of a section has to find its beginning. */
enum { WAL_SECTION_BYTES = 1 << 20 };

/* Returns true if the frame at `lsn`, which is no part, continues the section. It does not if the
 * section's first frame was rolled back. */
static inline bool wal_section_goes_on(const struct wal_sectioner *s, uint64_t lsn)
{
	return s->peers == NULL || (s->is_current && lsn - s->inside < WAL_SECTION_BYTES);
}

/* Begins a section with the open transaction's frame, which will lie at `lsn`, if it has to.
 * Returns WAL_FRAME_HAS_POINT if the frame has got the section's record, and else 0. */
uint32_t wal_section_begin(struct wal_sectioner *s, struct shard *sh, uint64_t lsn);

/* Starts with a log that may have needs of a predecessor beyond log->stable. */
void wal_sectioner_init(struct wal_sectioner *s, const struct log_words *log,
			const struct wal_peers *peers);

/* Returns the position up to which the other shards have met all needs, or UINT64_MAX. Operations
 * up to `escrow_key` count as whole. */
uint64_t wal_needs_met(struct wal_sectioner *s, uint64_t escrow_key);

/* Lets the sections so far become final without those that follow. Call several times per sync. */
static inline void wal_seal_needs(struct wal_sectioner *s)
{
	s->is_sealed = true;
}

/* Publishes that replies may show the committed frames before `lsn`. Call before they do. */
static inline void wal_release(struct log_words *log, uint64_t lsn)
{
	const uint64_t committed = atomic_load_explicit(&log->committed, memory_order_relaxed);
	const uint64_t end = lsn < committed ? lsn : committed;
	if (end <= atomic_load_explicit(&log->released, memory_order_relaxed))
		return;
	atomic_store_explicit(&log->released_key, log->part_key, memory_order_release);
	atomic_store_explicit(&log->released, end, memory_order_release);
}

#endif
