#ifndef BULKHEAD_MESH_SYNC_REPAIR_H
#define BULKHEAD_MESH_SYNC_REPAIR_H

#include "state/mesh.h"

void repair_step(struct mesh *m);
void repair_note_first_report(struct peer_link *l);
/* The worker has applied the link's target for the partition. */
void repair_note_reached(struct peer_link *l, unsigned p);
void repair_on_replay(struct mesh *m, struct peer_link *l, enum peer_type type, struct wire *in);
/* Makes room for the deltas that follow a state, of which `state_bytes` have arrived. */
void repair_hold_deltas(struct mesh *m, unsigned p, uint64_t state_bytes);
void repair_release_deltas(struct mesh *m, unsigned p);
/* Returns false if the state is malformed. May take over its memory. */
bool repair_merge_state(struct mesh *m, struct peer_link *l, struct buf *state);
/* Gives up the partition's current attempt, if any; another follows if it still lags. */
void repair_cancel(struct mesh *m, unsigned p);
/* The partition cannot apply its next delta, so it needs a state. */
void repair_skip_backlogs(struct mesh *m, unsigned p);
/* Also delays the next attempt. `refused` includes the writes that were not merged. */
void repair_pause(struct mesh *m, unsigned p, enum refusal refusal, const struct vector *refused,
		  bool is_state);
/* Returns true unless live deltas are all that is needed from the peer. */
bool repair_is_catching_up(const struct mesh *m, const struct peer_link *l);
/* Returns why writes that the peer has are not merged here. */
enum refusal repair_refusal(const struct mesh *m, const struct peer_link *l);
/* The cause of a pause may be gone. */
void repair_retry_now(struct mesh *m, unsigned p);
/* The peer's state of the partition has arrived in full. */
void repair_note_state(struct mesh *m, struct peer_link *l, unsigned p);
/* Likewise, and it is in the redo file. */
void repair_note_filed_copy(struct mesh *m, struct peer_link *l, unsigned p,
			    const struct vector *v);

#endif
