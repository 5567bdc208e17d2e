/* What replication needs of consumer groups, beyond struct object_type. */
#ifndef BULKHEAD_TYPES_STREAM_CRDT_STREAM_OBJECT_H
#define BULKHEAD_TYPES_STREAM_CRDT_STREAM_OBJECT_H

#include "object/object.h"

/* See write_recorder.was_delivered. Changes nothing. */
bool stream_object_was_delivered(struct object *o, struct slice group, struct stream_id id);
/* Sends what the stream has kept on this node before version 3 of the peer protocol.
 * Takes the records from *budget; more may be left if that reaches 0. */
void stream_object_share(struct object *o, uint64_t *budget);
enum { STREAM_SHARE_MAX = 1024 }; /* a budget that fits any transaction */

#endif
