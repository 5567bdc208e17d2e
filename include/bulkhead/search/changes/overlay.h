/* The documents in which an index differs from its state at the place of a search (ADR 141). The
 * coordinator records those that the transaction writes, and a snapshot has those that others have
 * changed since. The search process lays both over the index.
 *
 *   head      the transaction's time | first_stamp | stamps | the schema's stored form, if any
 *   record    key | exists u8 | section: its document | section: the whole value
 *
 * Earlier records were taken at places, so a key's last one counts. Later records were taken before
 * writes, so the first one counts. The snapshot counts for a key that has neither.
 */
#ifndef BULKHEAD_SEARCH_CHANGES_OVERLAY_H
#define BULKHEAD_SEARCH_CHANGES_OVERLAY_H

#include "bulkhead/search/changes/projection.h"
#include "bulkhead/store/catalog.h"

struct entry;

enum { OVERLAY_LOG_BYTES_MAX = 32 << 20 }; /* of the earlier records, and of the later ones */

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

void overlay_write_head(struct buf *out, const struct overlay_index *index);
/* Appends the state of a key with one of the index's prefixes. `e` may be NULL. */
void overlay_add(struct overlay_log *log, const struct overlay_index *index, struct arg key,
		 const struct entry *e);

/* ---- search process ---- */

struct overlay_record {
	bool exists;
	bool is_kept; /* by the snapshot */
	struct arg document;
	struct arg value;            /* empty if it did not fit */
	struct overlay_record *next; /* the key's next later record */
};

struct overlay_key {
	struct arg name;
	struct overlay_record *own, *last; /* the transaction's: at the place, and of all */
	struct overlay_record *kept;       /* the snapshot's */
	struct overlay_key *next, *next_in_bucket, *next_changed;
	bool is_changed;
	struct buf undo; /* the caller's */
};

/* It moves forward through the places of one index, and borrows the head and the records. */
struct overlay {
	uint64_t now_ms;
	struct catalog_entry definition; /* only its stamps and text */
	struct schema *schema;           /* NULL: there is no index at those places */
	const uint8_t *at;               /* the place among the records; NULL before the first */
	struct overlay_key *keys, *changed, **buckets;
	size_t count, bucket_count;
	struct buf blocks;
};

/* Returns false if the head is malformed. */
bool overlay_open(struct overlay *o, struct arg head);
void overlay_close(struct overlay *o);
/* Each moves to the place that has these records, and marks the keys that change. */
void overlay_pass_earlier(struct overlay *o, struct arg records);
void overlay_pass_later(struct overlay *o, struct arg records);
/* Adds and frees what changes_snapshot_read() has appended. Returns false if a document of the
 * index was too large to be kept. */
bool overlay_take_kept(struct overlay *o, struct buf *records);
void overlay_mark_changed(struct overlay *o, struct overlay_key *k);
/* Returns a marked key and removes its mark, or returns NULL. */
struct overlay_key *overlay_take_changed(struct overlay *o);

/* These two return NULL if the overlay leaves the key as it is. */
static inline const struct overlay_record *overlay_state(const struct overlay_key *k)
{
	return k->own != NULL ? k->own : k->kept;
}
const struct overlay_record *overlay_find(const struct overlay *o, struct arg name);
/* Appends the content of a hit. Returns false if its value did not fit, or the work is too much. */
bool overlay_content(const struct overlay *o, const struct overlay_record *record,
		     const struct projection *p, struct buf *out);

#endif
