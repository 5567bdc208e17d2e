/* Replies that are too large for a ring. */
#ifndef BULKHEAD_WORKER_REQUEST_BLOB_H
#define BULKHEAD_WORKER_REQUEST_BLOB_H

#include "worker.h"

/* A reply in the arena, or a message that waits there for room in a ring (messages.c). */
struct blob {
	struct blob *next;
	union {
		uint64_t ring_end; /* reply-ring position behind the record that names this blob */
		uint64_t stamp;    /* of a message that waits */
	};
	uint64_t len;
	char bytes[];
};

/* In a transaction: stores the reply in the arena and fills the record's payload. `ring_end` is set
 * once the record is written. */
struct blob *blob_put(struct worker *w, struct link_position *pos, const struct buf *reply,
		      struct reply_blob *out);
/* Frees blobs that the proxy is done with, or all. Own transactions. */
void blob_collect(struct worker *w, struct link *l, bool all);
/* Bytes of blobs that the proxy has not seen yet, and of loans beyond what it may have. */
uint64_t blob_unread_bytes(const struct link *l, const struct link_position *pos);
/* Visits all blobs in an arena that may be corrupt, and NULL for each list of them that is. */
void blob_visit_all(const struct shard *sh, void (*visit)(const void *block, void *arg), void *arg);
/* Sets shard.reply_bytes; after a start. */
void blob_count(struct worker *w);
/* Tells the supervisor that `bytes` of the arena hold no data for a moment: blobs, or blocks that
 * a rollback may free. */
void blob_note_recent(struct worker *w, uint64_t bytes);

#endif
