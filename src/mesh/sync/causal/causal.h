/* Functions named causal_* may be called in either mode, and do nothing in eventual mode. */
#ifndef BULKHEAD_MESH_SYNC_CAUSAL_CAUSAL_H
#define BULKHEAD_MESH_SYNC_CAUSAL_CAUSAL_H

#include "state/causal.h"

void causal_create(struct mesh *m, const struct mesh_config *config);
void causal_step(struct mesh *m);
void causal_on_shard_cut(struct mesh *m, struct worker_channel *channel, uint64_t number,
			 uint64_t position);
void causal_abandon_round(struct mesh *m);
void causal_note_refusal(struct mesh *m);
void causal_note_vector(struct mesh *m, unsigned p);
/* Returns true while writes from a closed link may still reach a worker, behind the next poll. */
bool causal_has_leftovers(const struct mesh *m);
/* Strong mode: returns true if the next write would start a round at once. */
bool causal_awaits_writes(struct mesh *m);
bool causal_is_stalled(const struct mesh *m);
/* Causal mode: sends the last writes of a node whose crashed shard prevents any round.
 * No shard may write any more, and the backlogs must have been scanned. Returns false if there is
 * no consistent cut. Otherwise the links must end before the next round. */
bool causal_send_final_cut(struct mesh *m);

#endif
