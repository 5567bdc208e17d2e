/* Keeps the states of keys for the open snapshots. They end with the worker. */
#ifndef BULKHEAD_SEARCH_CHANGES_SOURCE_SNAPSHOTS_H
#define BULKHEAD_SEARCH_CHANGES_SOURCE_SNAPSHOTS_H

#include "bulkhead/search/changes/hash_map.h"
#include "snapshot_log.h"
#include "source/indexes.h"

/* All zero is empty. */
struct snapshots {
	struct snapshot_log log;
	uint64_t sent;    /* a position */
	bool keeps_large; /* values; otherwise only their indexed fields */
	bool has_news;    /* for the search process */
	/* The keys that have a record since the last opening: its position + 1. */
	struct hash_map keys;
};

static inline bool snapshots_are_open(const struct snapshots *s)
{
	return s->log.open.len > 0;
}

void snapshots_open(struct snapshots *s, uint64_t id, bool keeps_large);
/* The snapshot need not be open. */
void snapshots_close(struct snapshots *s, uint64_t id);
void snapshots_close_all(struct snapshots *s);
/* Closes those that are so old that their proxy must have lost them. */
void snapshots_expire(struct snapshots *s);
/* Call it before the key changes. Closes the snapshots that then need more than `bytes_max`.
 * `indexes` is from indexes_covering(), or NULL if they are unknown. */
void snapshots_keep(struct snapshots *s, const struct key *k, const struct entry *e,
		    struct definition *const *indexes, uint64_t bytes_max);
/* Appends a SNAPSHOTS message, if anything has changed since the last one. */
void snapshots_write(struct snapshots *s, struct buf *out);
/* Makes the next one include all records. */
void snapshots_forget_sent(struct snapshots *s);

#endif
