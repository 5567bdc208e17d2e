/* Consistent cuts across the shards' logs (ADR 240; the model is tests/model/cut.pml).
 *
 * A write *precedes* another if it came earlier on the same connection, or was acknowledged before
 * the other one arrived. A *cut* is a position in each shard's log such that every write before it
 * has all those that precede it, and every cross-shard operation is whole.
 *
 * A log is divided into *sections* (log/section.h), and each has a *point*, a pair (key, count):
 *
 *   - A part of a cross-shard operation has (its key, 0) on all its shards. Such an operation is a
 *     transaction, or a batch in which a pipeline's writes change shard.
 *   - Other requests have the largest key that any shard had begun, and a count above those of all
 *     shards. Both are read after the requests have arrived, so the pair is a Lamport clock.
 *
 * The cut at point P takes each log up to its last section with a point <= P. The points of a log
 * are not quite sorted: a shard that lags runs an operation after requests that saw a larger key.
 * Those requests arrived before the operation was published, so they belong below it.
 *
 * That is a cut only if the logs are long enough, and a log that ends early may be idle or may have
 * lost its tail. So a section also records its *needs*: up to which position each other shard had
 * released replies. They are read after the point is published. Every write at or below the point
 * had arrived by then, so the needs cover all that was acknowledged before any of them.
 *
 * These functions read and write only memory, and never wait. Any process may call them.
 */
#ifndef BULKHEAD_LOG_CUT_H
#define BULKHEAD_LOG_CUT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "bulkhead/ipc/shardpage.h"

/* The words of a node's shards. Functions that take the own shard's words do not ask for those. */
struct wal_peers {
	unsigned own, shards;
	const struct log_words *(*of)(void *arg, unsigned shard);
	void *arg;
};

static inline bool wal_point_is_below(struct log_point a, struct log_point b)
{
	return a.key != b.key ? a.key < b.key : a.count < b.count;
}

static inline struct log_point wal_point_max(struct log_point a, struct log_point b)
{
	return wal_point_is_below(a, b) ? b : a;
}

struct wal_section {
	uint64_t begin;
	struct log_point point;
	size_t needs_end; /* the index in wal_sections.need that follows its needs */
};

/* A need names its shard in the top byte, and stays in force until another one names that shard. */
enum { WAL_NEED_SHIFT = 56 };
#define WAL_NEED_LSN_MAX ((1ull << WAL_NEED_SHIFT) - 1)

/* Consecutive sections of one log, oldest first. Zeros: none. */
struct wal_sections {
	struct wal_section *section;
	size_t count, cap;
	uint64_t *need;
	size_t need_count, need_cap;
};

/* Appends a section. `needs` has `need_count` words, and may be unaligned. */
void wal_sections_add(struct wal_sections *s, uint64_t begin, struct log_point point,
		      const void *needs, size_t need_count);
void wal_sections_fini(struct wal_sections *s);

/* Returns the position of the cut at `point` in a log that ends at `end`. Whatever lies before the
 * first section is inside every cut. */
uint64_t wal_cut_position(const struct wal_sections *s, uint64_t end, struct log_point point);

/* ---- while the node runs ---- */

struct wal_live_cut {
	struct log_point point;
	uint64_t begun_key;          /* the point's key if no shard lags */
	uint64_t end[BH_SHARDS_MAX]; /* for wal_cut_position() */
	/* Shards that have yet to log a part that another shard has logged. If there are none, the
	 * cut has every write that was acknowledged before the call. */
	uint64_t lagging;
};

/* Takes a cut from what the workers have published, without their help. While a shard lags, it may
 * be older than the previous one. The union of two cuts is a cut. peers->own has no meaning.
 * `has_key` is NULL, or tells by shard up to which key its parts count in place of the committed
 * ones; ret->end then has no meaning. */
void wal_cut_take(const struct wal_peers *peers, const uint64_t *has_key, struct wal_live_cut *ret);

/* Takes the cut that would survive the death of all processes: a part counts once the mirror or a
 * WAL file has it, or if its key is at most `escrow_key`. ret->end has no meaning. */
void wal_cut_take_kept(const struct wal_peers *peers, uint64_t escrow_key,
		       struct wal_live_cut *ret);

/* ---- from files ---- */

/* How far a log that was found in files reaches. */
struct wal_reach {
	uint64_t end;
	uint64_t whole; /* before its first operation that is incomplete (log/parts.h), or `end` */
	uint64_t cut_key; /* of that operation; UINT64_MAX: there is none */
	/* An earlier recovery has truncated it at this point, so it lacks nothing up to there. */
	struct log_point complete;
	bool is_lost; /* it is damaged, and the other logs must not be truncated for that */
};

/* Returns the largest point at which shard `own` can tell that all logs are long enough: that of
 * a section whose needs they meet. `reach` has `shards` entries. Recovery takes the largest result
 * of all shards. */
struct log_point wal_cut_find(const struct wal_sections *s, unsigned own,
			      const struct wal_reach *reach, unsigned shards);

#endif
