/* Writing to reply rings. */
#ifndef BULKHEAD_WORKER_REQUEST_REPLY_H
#define BULKHEAD_WORKER_REQUEST_REPLY_H

#include "worker.h"

/* In the open transaction, whose link `l` is: appends a record (head->kind, flags, token and usec
 * are given; a long payload makes it a blob) to its reply ring. */
void reply_write(struct worker *w, struct link *l, struct reply_head *head,
		 const struct buf *payload);
/* The same for a note that precedes the reply. Returns false if the ring has no room for it. */
bool reply_note(struct worker *w, struct link *l, struct reply_head *head,
		const struct buf *payload);
/* The same for what the link's proxy does not expect now: a message, or the reply to a request that
 * was consumed long ago. It must leave room for the replies of the requests that the ring holds:
 * false if it cannot be written, and nothing has happened. True also if nobody is there any more.
 * The end of the turn publishes it. */
bool reply_tell(struct worker *w, struct link *l, struct reply_head *head,
		const struct buf *payload);

/* Could reply_tell() write a payload of `len` bytes into the ring itself now? */
bool reply_has_room(struct worker *w, const struct link *l, uint64_t len);
/* The same if the ring ended at `tail`. */
bool reply_has_room_at(struct worker *w, const struct link *l, uint64_t tail, uint64_t len);

#endif
