/* The interface of src/search/changes, with a section for each file. */
#ifndef BULKHEAD_SEARCH_CHANGES_CHANGES_H
#define BULKHEAD_SEARCH_CHANGES_CHANGES_H

#include <stddef.h>
#include <stdint.h>

#include "bulkhead/base/buf.h"

/* ---- snapshot_log.c ---- */

/* A shard's open snapshots (ADR 141), and the states that its keys had before they changed. The
 * worker writes the log, and the search process has a copy.
 *
 *   record   key | is_document u8; if so: type_enc u8 | stamp | deadline | image |
 *            section: for each index, a hash of its schema's stored form | section: its document
 *
 * Only a value that is too large for an image has that last part, unless that is too large too.
 *
 * A key's first record from a snapshot's position on is its state in that snapshot. A key without
 * such a record has not changed.
 */

struct open_snapshot {
	uint64_t id, position, opened_ms;
};

/* All zero is empty. */
struct snapshot_log {
	struct buf open; /* struct open_snapshot, the oldest first */
	struct buf records;
	uint64_t base; /* their position */
};

static inline uint64_t snapshot_log_end(const struct snapshot_log *log)
{
	return log->base + log->records.len;
}

static inline const char *snapshot_log_at(const struct snapshot_log *log, uint64_t position)
{
	return log->records.data + (position - log->base);
}

/* These two return NULL if there is no such snapshot. */
const struct open_snapshot *snapshot_log_oldest(const struct snapshot_log *log);
const struct open_snapshot *snapshot_log_find(const struct snapshot_log *log, uint64_t id);
/* Frees the records that no snapshot needs, once they are the greater part. */
void snapshot_log_trim(struct snapshot_log *log);
void snapshot_log_clear(struct snapshot_log *log);

/* ---- sorted.c ---- */

/* Like qsort(), for an array whose first `sorted` items are in order already. Each of the others
 * costs a binary search, and no item is moved twice. */
void sorted_extend(void *array, size_t sorted, size_t count, size_t size,
		   int (*compare)(const void *, const void *));

#endif
