/* Turns a shard's effects into commands for Redis replicas (ADR 123). Worker only.
 *
 * The feed never delays a write, and refuses only a large one for whose copy there is no memory. If
 * it cannot express or hold another change, it ends, and its replicas need a full sync.
 */
#ifndef BULKHEAD_FEED_WRITER_H
#define BULKHEAD_FEED_WRITER_H

#include "bulkhead/feed/reader.h"
#include "bulkhead/ipc/clockpage.h"
#include "bulkhead/store/compact.h"
#include "bulkhead/store/effect.h"
#include "bulkhead/store/shard.h"

/* The caller sets the fields from `sh` to `master`, and clears the rest. All lasting state is in
 * the shardpage. */
struct feed {
	struct effect_tap tap;
	struct shard *sh;
	struct feed_node node;
	const struct node_follower *master; /* this node's link, if it is a replica itself */
	bool is_attached;
	uint64_t touched_tx; /* the tx.id that has saved the tail */
	uint64_t begun_tx, begun_end;
	uint64_t unchecked_bytes; /* appended since the limits were checked */
	struct feed_test tested;  /* by an earlier batch, which all present replicas get */
	uint64_t tested_cuts;     /* tail.cuts when that was last updated */
	struct tx_log log;
	struct buf spans, names; /* of the open transaction; spans.c */
	uint64_t span_tx;        /* the tx.id that began the last span */
	struct feed_variadic {   /* the last command that takes more elements; command.c */
		uint64_t tx, head, body, key, end; /* its tx.id, and positions in the ring */
		uint64_t argc, key_len;
		enum feed_optional_command name;
	} variadic;
};

/* Continues a predecessor's feed if `is_warm`, and ends it otherwise. Call it before the first
 * change to the data. */
void feed_resume(struct feed *f, bool is_warm);
/* Replaces the feed with an empty one, unless it has this id. A rollback does not undo that. It
 * begins at the offset `next` - 1, or for 0 above all earlier offsets. */
void feed_start(struct feed *f, uint64_t id, uint64_t next);
/* Sets feed_words.follower, which any change that is not that client's clears. It needs no feed. */
void feed_watch_writers(struct feed *f, uint64_t follower);
/* Closes the open segment, if there is a feed. It needs a transaction of its own, at the same point
 * of the cross-shard order on all shards. */
void feed_cut(struct feed *f);
/* The same for the cut of an RDB file. The search indexes follow it, since Redis skips them
 * there. */
void feed_cut_for_export(struct feed *f);
/* Frees what no replica needs, and ends a feed without replicas. Between transactions. */
void feed_tick(struct feed *f);

#endif
