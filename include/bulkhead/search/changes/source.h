/* A shard's side of search (ADR 130): notes which indexed keys change, and sends their documents
 * when the search process asks. It never fails or delays a write, and does no I/O.
 *
 * Worker only, once per process. Unless stated otherwise, call these between transactions.
 * Messages for the search process are appended to `out`.
 */
#ifndef BULKHEAD_SEARCH_CHANGES_SOURCE_H
#define BULKHEAD_SEARCH_CHANGES_SOURCE_H

#include "bulkhead/search/schema/definition.h"
#include "bulkhead/store/catalog.h"

/* Continues a predecessor's session, if the shardpage has one. */
void changes_source_start(struct shard *sh, unsigned shards);
/* The search process is gone. The session goes on, so that its successor can resume it. */
void changes_source_disconnect(void);
/* Serves the first request in `in`. Returns its length, 0 if it is incomplete, or -1 if it is
 * malformed. */
int64_t changes_source_serve(const struct buf *in, struct buf *out);
/* Makes a cut. Its transaction changes nothing, and has the same place in the order on all
 * shards. */
void changes_source_cut(uint64_t cut, unsigned keep, struct buf *out);
/* Opens a snapshot (ADR 141) of the state that the open transaction leaves, whether it commits or
 * is undone. That transaction has the same place in the order on all shards, and writes no more.
 * Without `keeps_large`, it may have only the indexed fields of a large value. */
void changes_source_snapshot(uint64_t id, bool keeps_large);
/* Announces changes: many at once, and any if `is_tick`. */
void changes_source_turn(bool is_tick, struct buf *out);

/* Finds the keys of an index without the search process. */
struct changes_census {
	struct catalog_entry definition;
	struct schema *schema;
	uint64_t now_ms;
	uint64_t cursor; /* of keyspace_scan() */
	int64_t work;    /* what is left, roughly in bytes */
	/* The name points into an arena. */
	void (*on_key)(struct arg name, uint64_t stamp, void *arg);
	void *arg;
};

/* Continues until the work or the cursor's shard ends. That is `sh`, and may be a paused
 * participant of the open transaction. */
void changes_census_step(struct changes_census *c, const struct shard *sh, unsigned shards);

#endif
