#ifndef BULKHEAD_SEARCH_CHANGES_SOURCE_SOURCE_LOCAL_H
#define BULKHEAD_SEARCH_CHANGES_SOURCE_SOURCE_LOCAL_H

#include "source/indexes.h"
#include "source/ring.h"
#include "source/snapshots.h"
#include "source/versions.h"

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
