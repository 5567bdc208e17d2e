/* A segment of the redo file is a sequence of items, each a type u8 and a byte string. The items
 * are cut into records (sync/records.h) at any place, but a segment begins with a new record.
 *
 *   those of struct held   as there
 *   WORKER_LOAD_PIECE      a piece of a copy (crdt/copy.h)
 *   SEGMENT_GOAL           partition u8 | copy id u64 | goal | the vector that it replaces
 *   SEGMENT_END            the segment's offset u64 | cut | libraries
 */
#ifndef BULKHEAD_MESH_SYNC_PREFIX_SEGMENT_H
#define BULKHEAD_MESH_SYNC_PREFIX_SEGMENT_H

#include "state/prefix.h"

enum { SEGMENT_GOAL = 254, SEGMENT_END };

void segment_put_item(struct buf *out, unsigned type, struct slice item);
/* Returns the length of the first item, or 0 if it is incomplete. */
size_t segment_peek_item(struct slice bytes, unsigned *ret_type, struct slice *ret);
/* Appends the goals and the end. */
void segment_put_end(const struct segment *s, struct buf *out);
/* Return false if the item is malformed. */
bool segment_read_goal(struct segment *s, struct slice item);
bool segment_read_end(struct segment *s, struct slice item);
/* Frees `to`, and leaves `from` empty. */
void segment_move(struct segment *to, struct segment *from);
void segment_free(struct segment *s);

#endif
