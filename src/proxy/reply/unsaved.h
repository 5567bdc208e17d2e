/* With `appendfsync always` and a failing disk, MISCONF replaces each reply that could show a write
 * which is not on the disk (log/unsynced.h). */
#ifndef BULKHEAD_PROXY_REPLY_UNSAVED_H
#define BULKHEAD_PROXY_REPLY_UNSAVED_H

#include "bulkhead/command/table.h"
#include "bulkhead/ipc/link_layout.h"

struct pending;

/* Returns the error that replaces a record with REPLY_IS_UNSAVED, or NULL if the record stands. */
const char *unsaved_reply_error(const struct command *cmd, const struct reply_head *head,
				const uint8_t *payload);
/* For a request on several shards, the error depends on whether any of them has changed data. Call
 * the first function with each shard's reply, and the second before they are merged. */
void unsaved_note_part(struct pending *p, const struct reply_head *head);
void unsaved_join_parts(struct pending *p);
/* Returns the error for a read of all shards that does not pass through their workers, or NULL. */
const char *unsaved_read_error(void);

#endif
