#ifndef BULKHEAD_CRDT_MERGE_ACCESSES_H
#define BULKHEAD_CRDT_MERGE_ACCESSES_H

#include "replica-local.h"

/* A client's read has changed the key's access word. */
void accesses_note(struct replica *r, unsigned db, const struct key *k, const struct entry *e);
/* Appends the noted accesses: all of them at a poll, and else only a full message. */
void accesses_report(struct replica *r, bool is_poll, struct buf *out);
/* Stops noting them until the next poll. Frees all memory. */
void accesses_reset(struct replica *r);
/* Handle WORKER_ACCESSES and WORKER_ACCESSES_GET. */
void accesses_merge(struct replica *r, struct wire *in);
void accesses_copy(struct replica *r, struct wire *in, struct buf *out);

#endif
