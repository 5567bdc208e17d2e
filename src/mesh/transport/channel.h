#ifndef BULKHEAD_MESH_TRANSPORT_CHANNEL_H
#define BULKHEAD_MESH_TRANSPORT_CHANNEL_H

#include "state/mesh.h"

void channel_put_delta(struct worker_channel *channel, struct slice delta);
void channel_put(struct worker_channel *channel, enum worker_message type, struct slice fields);
/* Completes the message that channel_put_delta() has begun, if any. */
void channel_end_batch(struct worker_channel *channel);
/* Returns true for a state that only names a copy or a diff in the worker. */
bool state_is_reference(struct slice state);
/* May take over the memory of `state`. The caller frees what is left. */
void channel_put_state(struct worker_channel *channel, struct buf *state);
/* Returns the LSN before which the WAL is durable. */
uint64_t channel_durable_lsn(const struct worker_channel *channel);
/* Returns true if what the worker has published so far may leave only once it is durable. */
bool channel_sends_only_durable(const struct mesh *m, const struct worker_channel *channel);
bool channels_have_reported(const struct mesh *m);
/* Returns true once each worker has answered a poll from that time on, and else asks for one. */
bool channels_have_answered(struct mesh *m, uint64_t since_us);
/* Returns true while the worker's disk is too far behind for more pieces of a state sync. */
bool channel_waits_for_disk(const struct mesh *m, struct worker_channel *channel);
/* Returns true if the backlog has only merged deltas between that position and `committed`. Only a
 * replay needs those, so a replica does not read its backlog. */
bool channel_has_only_merged(const struct worker_channel *channel, uint64_t position);
/* Reads a backlog record, and some later ones for backlog_next(), into the channel's `chunk`. Of
 * a delta above `whole_bytes_max` it reads only the head. Returns false if there is no record. */
bool channel_read_backlog(struct worker_channel *channel, uint64_t position,
			  uint64_t whole_bytes_max, struct backlog_record *ret,
			  struct wire *ret_rest);

#endif
