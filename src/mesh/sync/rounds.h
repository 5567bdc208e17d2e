#ifndef BULKHEAD_MESH_SYNC_ROUNDS_H
#define BULKHEAD_MESH_SYNC_ROUNDS_H

#include "bulkhead/crdt/round.h"
#include "state/mesh.h"

/* `shards` has a bit for each participant: all, or one. */
void rounds_begin(struct round *r, uint64_t shards, uint64_t now_us);
/* Returns the message for a participant, to which the caller adds the items. */
struct buf *rounds_open_message(const struct round *r, struct worker_channel *channel,
				struct round_head head);
void rounds_send_message(struct worker_channel *channel);
/* Returns false for the answer to an abandoned round. The last answer makes the stage idle. */
bool rounds_note_answer(struct round *r, unsigned shard, uint64_t number);
void rounds_abandon(struct round *r, uint64_t now_us);
/* Returns true once, when the stage becomes idle after an abandoned round. */
bool rounds_settle(struct mesh *m);

#endif
