/* What replication needs of consumer groups, beyond struct object_type. */
#ifndef BULKHEAD_TYPES_STREAM_CRDT_STREAM_OBJECT_H
#define BULKHEAD_TYPES_STREAM_CRDT_STREAM_OBJECT_H

#include "bulkhead/crdt/history.h"
#include "object/object.h"

struct stream_group;

/* See write_recorder.was_delivered. Changes nothing. */
bool stream_object_was_delivered(struct object *o, struct slice group, struct stream_id id);
/* Returns true if `seen` covers the first entry. */
bool stream_object_has_seen_first(struct object *o, const struct vector *seen);
/* Returns true if `seen` covers an XGROUP CREATE or SETID of the group that still counts. */
bool stream_object_has_seen_group(struct object *o, const struct stream_group *g,
				  const struct vector *seen);
/* Returns the dot of the pending entry's latest delivery or claim, or 0 if it has no record. */
uint64_t stream_object_pending_dot(struct object *o, const struct stream_group *g,
				   struct stream_id id);
/* Returns true if the operation concerns a group. Progress in it counts as an addition. */
bool stream_op_group(struct wire payload, struct slice *ret_name, enum write_action *ret_action);
bool stream_op_sets_id(struct wire payload);
bool stream_op_sets_limits(struct wire payload);
/* Sends what the stream has kept on this node before version 3 of the peer protocol.
 * Takes the records from *budget; more may be left if that reaches 0. */
void stream_object_share(struct object *o, uint64_t *budget);
enum { STREAM_SHARE_MAX = 1024 }; /* a budget that fits any transaction */

#endif
