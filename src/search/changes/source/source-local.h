/* What the files of src/search/changes/source share. */
#ifndef BULKHEAD_SEARCH_CHANGES_SOURCE_SOURCE_LOCAL_H
#define BULKHEAD_SEARCH_CHANGES_SOURCE_SOURCE_LOCAL_H

#include "bulkhead/search/changes/hash_map.h"
#include "bulkhead/search/changes/source.h"
#include "changes.h"
#include "projection-local.h"
#include "protocol.h"

/* ---- indexes.c ---- */

/* A worker's compiled copy of the definitions. It changes only when it is sent to the search
 * process, which scans a new index afterwards. */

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

/* ---- ring.c ---- */

/* The names of changed keys, and the numbers of replaced partitions, in the shardpage:
 *
 *   head … sent, but not acknowledged … sent … waiting … tail
 *
 * One store publishes each change, so a successor finds the ring intact. */

struct name_ring {
	struct shardpage *page;
	uint64_t sent;
	uint64_t queued[CHANGES_VERSIONS]; /* by hash: position + 1 of the latest such name */
};

/* Adds the name, unless it is waiting already. Returns false if the ring would exceed the limit. */
bool name_ring_push(struct name_ring *r, const struct key *k, bool is_deadline_only,
		    uint64_t bytes_max);
/* Adds a partition in place of the names of its keys. Returns the same. */
bool name_ring_push_partition(struct name_ring *r, uint8_t partition, uint64_t bytes_max);
/* Returns true if the ring has used half of the limit. */
bool name_ring_is_half_full(const struct name_ring *r, uint64_t bytes_max);
/* Returns true if the name at `position` is the one byte of a partition. */
bool name_ring_is_partition(const struct name_ring *r, uint64_t position);
bool name_ring_is_deadline_only(const struct name_ring *r, uint64_t position);
/* Returns the name at *position, which is before the tail, and advances. */
struct arg name_ring_next(const struct name_ring *r, uint64_t *position);
/* Frees the names that end at or before the position. */
void name_ring_acknowledge(struct name_ring *r, uint64_t position);
/* Makes the names that were not acknowledged wait again. */
void name_ring_rewind(struct name_ring *r);
void name_ring_clear(struct name_ring *r);

/* ---- snapshots.c ---- */

/* Keeps the states of keys for the open snapshots. They end with the worker. */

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

/* ---- versions.c ---- */

/* Old versions of keys, for searches that match at a pinned cut. They are private memory: if they
 * are lost, those searches start again.
 *
 * Invariant: the first change to an indexed key after a pinned cut adds a version. So the value at
 * that cut is the oldest version from the cut on, or else the present value. */

/* All zero is empty. */
struct versions {
	uint64_t newest_cut; /* 0: no cut is pinned */
	uint64_t released;   /* the cuts before this one */
	struct buf cuts;     /* the pinned ones */
	bool keeps_large;
	struct version **buckets, *oldest, *newest;
	uint64_t count, bucket_count, bytes;
};

void versions_pin(struct versions *v, uint64_t cut, enum changes_keep keep);
void versions_release(struct versions *v, uint64_t oldest_cut);
void versions_clear(struct versions *v);
/* Adds a version for the newest pinned cut, unless it exists. With NULL, it records that the old
 * value is unknown. Beyond `bytes_max` in all, every pin is lost. */
void versions_keep(struct versions *v, const struct key *k, const struct entry *e,
		   uint64_t bytes_max);
/* Replaces the present `value` with that at the cut. Returns false if that is unknown. */
bool versions_find(const struct versions *v, const struct key *k, uint64_t cut,
		   const struct projection *p, struct projected_value *value);

/* ---- shared by all files ---- */

struct source {
	struct effect_tap tap;
	struct shard *sh;
	struct changes_words *words;
	unsigned shards;
	bool is_attached;
	/* The tx.begun_id of the last transaction that has changed a hash or JSON value, and of the
	 * last one in which a write to any field may have created a key or moved its deadline. */
	uint64_t document_tx, whole_key_tx;
	/* Likewise, of the last one that has changed a key which an index may have expired. */
	uint64_t expiring_tx;

	uint64_t session; /* of the last FETCH on this connection, even if it has ended; or 0 */
	bool has_new_catalog, has_sent_catalog, has_sent_news;
	uint64_t seen_tail;                        /* at the last batch */
	uint64_t allowed_tail, lease_ms, batch_ms; /* for throttling */
	uint64_t recent_bytes, halved_ms; /* of names that were fetched; halved every second */
	unsigned failed_cuts;
	uint64_t short_since_ms, short_ms; /* the first and last refusal of memory in a row */
	uint64_t failed_ms;                /* of the last failed cut */

	struct indexes indexes;
	struct versions versions;
	struct snapshots snapshots;
	struct name_ring ring;
};

/* ---- tap.c ---- */

extern struct source changes_source;

/* Attaches the tap while a session or a snapshot needs it, and detaches it otherwise. */
void source_update_tap(struct source *s);
void source_begin_session(struct source *s, uint64_t session);
/* Ends the session, if there is one, and frees its memory. */
void source_end_session(struct source *s);
void source_queue(struct source *s, const struct key *k, bool is_deadline_only);
/* Counts every key as changed, for the content of hits. */
void source_forget_versions(struct source *s);
/* Returns the limit for each of the ring, a batch and the old versions. */
uint64_t source_bytes_max(const struct source *s);

/* ---- batch.c ---- */

enum document_result { DOCUMENT_WRITTEN, DOCUMENT_TOO_LARGE, DOCUMENT_NO_MEMORY };

/* Returns the limit for the indexed fields of a key, in all its indexes together. */
uint64_t source_document_bytes_max(const struct source *s);
/* Appends the document as a section, or nothing. */
enum document_result source_write_document(const struct source *s, const struct projection *p,
					   const struct projected_value *value, uint64_t bytes_max,
					   struct buf *out);
void source_extend_lease(struct source *s);
void source_fetch(struct source *s, struct wire *request, struct buf *out);
/* Reads what put_selection() has written. The result points into `names`, which points into the
 * input. Returns false if there are too many. */
bool source_read_selection(struct wire *in, struct buf *names, struct document_selection *ret);

#endif
