/* The documents in which an index differs from its state at the place of a search (ADR 141). The
 * coordinator records those that the transaction writes, and a snapshot has those that others have
 * changed since. The search process lays both over the index.
 *
 *   head      the transaction's time | first_stamp | stamps | the schema's stored form, if any
 *   record    key | overlay_kind u8 | packed: its document | overlay_value u8 | packed: that
 *   needs     a hash of the schema's stored form | selection | keys
 *
 * Earlier records were taken at places, so a key's last one counts. Later records were taken before
 * writes, so the first one counts. The snapshot counts for a key that has neither.
 *
 * A value may be far larger than what a write changes and a search reads. So earlier records have
 * only small values, and a search whose hits lack theirs states its needs. Later records serve
 * searches that cannot be repeated, so they have whole values unless the needs of all are known.
 *
 * A log grows only as far as the worker can reserve node-memory for all copies of it.
 */
#ifndef BULKHEAD_SEARCH_CHANGES_OVERLAY_H
#define BULKHEAD_SEARCH_CHANGES_OVERLAY_H

#include "bulkhead/search/changes/packed.h"
#include "bulkhead/search/changes/projection.h"
#include "bulkhead/store/catalog.h"

enum overlay_kind {
	OVERLAY_ABSENT,
	OVERLAY_PRESENT,
	OVERLAY_SPARED, /* the write leaves the document as it is, and changes only other content */
};

enum overlay_value { OVERLAY_NO_VALUE, OVERLAY_WHOLE_VALUE, OVERLAY_SELECTED };

/* ---- worker ---- */

/* The node-memory for the copies of some logs. It starts zeroed, except for `sh`. */
struct overlay_room {
	struct shard *sh;
	uint64_t used_bytes, reserved_bytes;
	struct buf plain; /* a document or value before it is packed */
};

/* It starts zeroed, except for `room`, `expansion`, `is_sparing` and its credit. */
struct overlay_log {
	struct buf records;
	struct hash_map chunks;
	struct overlay_room *room;
	/* If its searches follow the commit: the memory to index one byte of its documents. */
	uint32_t expansion;
	struct hash_map document_lens; /* for that: the longest of each key */
	uint64_t digest;               /* a sum over the records, without deadlines */
	enum overlay_quality { OVERLAY_EXACT, OVERLAY_LACKS_VALUES, OVERLAY_LACKS_KEYS } quality;
	bool is_sparing;      /* its values take only a constant for each record, on average */
	int64_t credit_bytes; /* for that */
	/* What overlay_want() has collected. */
	enum { OVERLAY_WANTS_UNKNOWN, OVERLAY_WANTS_SELECTION, OVERLAY_WANTS_ALL } wants;
	struct document_selection selection;
	struct projection *projection; /* of that; NULL: not made yet */
};

struct overlay_index {
	struct catalog_entry definition;
	struct projection *projection; /* of its schema's selection */
	uint64_t now_ms;
};

/* A key of database 0, or NULL. */
typedef const struct entry *(*overlay_find_fn)(const void *arg, struct arg key);

/* Reserves the room again, since writes may have taken it. Returns false if they have. */
bool overlay_renew_room(struct overlay_room *room);
/* Appends the head. Returns false if it has found no room. */
bool overlay_write_head(struct buf *out, const struct overlay_index *index,
			struct overlay_room *room);
/* Returns true if any write leaves a key in the index, or out of it, as long as it exists. */
bool overlay_ignores_stamps(const struct overlay_index *index);
/* Returns true if a command of the index's type cannot change the document of `e`, which may be
 * NULL. `words` are the arguments after the key. */
bool overlay_is_spared(const struct overlay_index *index, const struct entry *e,
		       const struct arg *words, uint32_t count);
/* Appends the state of a key with one of the index's prefixes. `e` may be NULL. */
void overlay_add(struct overlay_log *log, const struct overlay_index *index, struct arg key,
		 const struct entry *e, bool is_spared);
/* Makes the log's further values serve a search with these needs too, which it borrows. Needs that
 * are malformed, or of another definition, ask for whole values. */
void overlay_want(struct overlay_log *log, const struct overlay_index *index, struct arg needs);
void overlay_forget_wants(struct overlay_log *log);
void overlay_log_fini(struct overlay_log *log);
/* Appends a record with the selected content of each key in the needs. */
void overlay_add_needed(struct overlay_log *log, const struct overlay_index *index,
			struct arg needs, overlay_find_fn find, const void *arg);

/* ---- search process ---- */

struct overlay_record {
	bool exists;
	bool is_kept;   /* by the snapshot */
	bool is_needed; /* it answers the search's needs */
	enum overlay_value has;
	struct packed document, value;
	/* The record that has the document: this one, unless it is spared. NULL: none of the
	 * transaction's. */
	const struct overlay_record *source;
	struct overlay_record *next; /* the key's next later record */
};

struct overlay_key {
	struct arg name;
	struct overlay_record *own, *last; /* the transaction's: at the place, and of all */
	struct overlay_record *sourceless; /* the first of the later ones that are so */
	struct overlay_record *kept;       /* the snapshot's */
	struct overlay_record needed;
	const uint8_t *needed_at; /* the content that has supplied that */
	struct overlay_key *next, *next_in_bucket, *next_changed;
	bool is_changed; /* its document */
	struct buf undo; /* the caller's */
};

/* It moves forward through the places of one index, and borrows the head and the records. */
struct overlay {
	const uint8_t *bytes; /* where all logs begin */
	uint64_t now_ms;
	struct catalog_entry definition; /* only its stamps and text */
	struct schema *schema;           /* NULL: there is no index at those places */
	const uint8_t *at;               /* the place among the records; NULL before the first */
	struct arg content;              /* of that place */
	struct overlay_key *keys, *changed, **buckets;
	size_t count, bucket_count;
	struct buf blocks;
};

/* Returns false if the head is malformed. */
bool overlay_open(struct overlay *o, const uint8_t *bytes, struct arg head);
void overlay_close(struct overlay *o);
/* Each moves to the place that has these records, and marks the keys that change. */
void overlay_pass_earlier(struct overlay *o, struct arg records);
void overlay_pass_later(struct overlay *o, struct arg records);
/* After that: takes what overlay_add_needed() has written for the place. */
void overlay_take_content(struct overlay *o, struct arg records);
/* Adds and frees what changes_snapshot_read() has appended. Returns false if a document of the
 * index was too large to be kept. */
bool overlay_take_kept(struct overlay *o, struct buf *records);
void overlay_mark_changed(struct overlay *o, struct overlay_key *k);
/* Returns a marked key and removes its mark, or returns NULL. */
struct overlay_key *overlay_take_changed(struct overlay *o);

/* These two return NULL if the overlay leaves the document, or the content, as it is. */
static inline const struct overlay_record *overlay_document(const struct overlay_key *k)
{
	return k->own != NULL && k->own->source != NULL ? k->own->source : k->kept;
}
const struct overlay_record *overlay_find(const struct overlay *o, struct arg name);
/* Appends the content of a hit. Returns false if it has no value, or the work is too much. */
bool overlay_content(const struct overlay *o, const struct overlay_record *record,
		     const struct projection *p, struct buf *out);

/* Returns true if needs that name its key may get the content that the record lacks. */
static inline bool overlay_may_need(const struct overlay_record *r)
{
	return r != NULL && r->has == OVERLAY_NO_VALUE && !r->is_kept && !r->is_needed;
}
/* Begins needs, with the keys that the place has needed before. NULL selects nothing. */
void overlay_write_needs(const struct overlay *o, const struct document_selection *selection,
			 struct buf *out);
void overlay_write_needed_key(struct arg key, struct buf *out);

#endif
