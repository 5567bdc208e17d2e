/* A worker's compiled copy of the definitions. It changes only when it is sent to the search
 * process, which scans a new index afterwards. */
#ifndef BULKHEAD_SEARCH_CHANGES_SOURCE_INDEXES_H
#define BULKHEAD_SEARCH_CHANGES_SOURCE_INDEXES_H

#include "bulkhead/search/changes/source.h"
#include "projection-local.h"

struct definition {
	uint64_t id; /* a hash of the library */
	struct arg library_name, code;
	struct catalog_entry entry;
	struct schema *schema; /* NULL for an alias, and if this program cannot read it */
	struct projection *projection;
	bool was_sent, is_scanned, is_stored;
	uint64_t lookup; /* the last one that has found it */
	uint8_t bytes[];
};

/* All zero is empty. */
struct indexes {
	struct definition **by_id, **found;
	size_t count;
	struct prefix *prefixes; /* sorted */
	size_t prefix_count;
	bool has_parents; /* the prefixes get them at the first lookup after a change */
	uint64_t lookups;
	/* Of the last refresh. */
	uint64_t library_changes;
	struct buf added; /* pointers to definitions */
	bool has_only_grown;
};

/* Reads the definitions from the arena. Returns true if an index is gone. */
bool indexes_refresh(struct indexes *t, const struct shard *sh);
void indexes_clear(struct indexes *t);
struct definition *indexes_find(const struct indexes *t, uint64_t id);
/* Returns the indexes with a prefix of the key, followed by NULL. Valid until the next call. */
struct definition *const *indexes_covering(struct indexes *t, struct arg key);
/* Appends a CATALOG record. */
void indexes_write(const struct indexes *t, struct buf *out);
/* Appends a record for the last refresh, if the state before it has been written. */
void indexes_write_change(const struct indexes *t, struct buf *out);
/* Makes the next one include all bodies. */
void indexes_forget_sent(struct indexes *t);

#endif
