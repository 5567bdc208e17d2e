/* The documents that a transaction names, as they are at the place of one search (ADR 141). The
 * coordinator writes them, and the search process lays them over the index during that search.
 *
 *   overlay   head, earlier records, later records; each is a section (crdt/wire.h)
 *   head      is_whole u8 | the transaction's time | the schema's stored form, if there is an index
 *   record    key | enum overlay_kind u8 | section: its document | section: the whole value
 *
 * Earlier records were taken at places, so a key's last one counts. Later records were taken before
 * writes, so the first one counts, unless the key has an earlier record.
 */
#ifndef BULKHEAD_SEARCH_CHANGES_OVERLAY_H
#define BULKHEAD_SEARCH_CHANGES_OVERLAY_H

#include "bulkhead/search/changes/projection.h"
#include "bulkhead/store/catalog.h"

struct entry;

enum { OVERLAY_LOG_BYTES_MAX = 32 << 20 }; /* of the earlier records, and of the later ones */

enum overlay_kind { OVERLAY_UNCHANGED, OVERLAY_ABSENT, OVERLAY_PRESENT };

/* ---- worker ---- */

/* What some logs may take together. Whole values get only the first half. */
struct overlay_room {
	uint64_t used_bytes, bytes_max;
};

/* It starts zeroed, except for `room`. */
struct overlay_log {
	struct buf records;
	struct overlay_room *room;
	uint64_t digest; /* a sum over the records, without deadlines */
	enum overlay_quality { OVERLAY_EXACT, OVERLAY_LACKS_VALUES, OVERLAY_LACKS_KEYS } quality;
};

struct overlay_index {
	struct catalog_entry definition;
	struct projection *projection; /* of its schema's selection */
	uint64_t now_ms;
};

void overlay_write_head(struct buf *out, const struct overlay_index *index, bool is_whole);
/* Appends the state of a key with one of the index's prefixes. `e` may be NULL. */
void overlay_add(struct overlay_log *log, const struct overlay_index *index, struct arg key,
		 const struct entry *e);
/* Appends a record without a document. */
void overlay_add_name(struct overlay_log *log, struct arg key, enum overlay_kind kind);

/* ---- search process ---- */

struct overlay_key {
	struct arg name, document;
	struct arg value; /* empty if it did not fit */
	enum overlay_kind kind;
	int32_t rank; /* the lowest of a name counts */
};

struct overlay {
	bool is_whole; /* the index has no other keys */
	uint64_t now_ms;
	struct arg definition, earlier, later;
	struct overlay_key *keys; /* sorted, and never OVERLAY_UNCHANGED; the caller frees them */
	size_t count;
};

/* Borrows the bytes. Returns false if they are malformed. */
bool overlay_open(struct overlay *o, struct arg bytes);
/* Sets the keys, unless that has been done. */
void overlay_read_keys(struct overlay *o);
/* Returns NULL if the overlay leaves that key as it is. */
const struct overlay_key *overlay_find(const struct overlay *o, struct arg name);
/* Appends the content of a hit. Returns false if its value did not fit, or the work is too much. */
bool overlay_content(const struct overlay *o, const struct overlay_key *key,
		     const struct projection *p, struct buf *out);

#endif
