#ifndef BULKHEAD_MESH_SYNC_WHOLE_GROUP_H
#define BULKHEAD_MESH_SYNC_WHOLE_GROUP_H

#include "state/mesh.h"

/* Return true if the write or message waits for others, and false if it is to be sent now. */
bool group_defer_delta(struct mesh *m, struct peer_link *l, const struct delta *delta,
		       struct slice bytes);
bool group_defer_state(struct mesh *m, struct peer_link *l, struct slice state);
bool group_defer_message(struct mesh *m, struct slice message);
/* Returns true for a state that can wait in the group. */
bool group_can_hold(const struct mesh *m, struct slice state);
/* No round can hold a mergeable copy or a diff. Call the first when one is complete. It is to be merged once
 * the second returns true for that time. The third is for one that bypasses group_defer_state(). */
void group_expect_bypass(struct peer_link *l);
bool group_permits_bypass(struct mesh *m, const struct peer_link *l, unsigned p, uint64_t since_us);
void group_note_bypass(struct mesh *m, struct peer_link *l, unsigned p);

/* Returns true if the workers have been sent all that was fed, and have merged every round. */
bool group_is_idle(const struct mesh *m);
/* Returns true while writes from a closed link may still reach a worker, behind the next poll. */
bool group_has_leftovers(const struct mesh *m);

void group_on_shard_cut(struct mesh *m, const struct worker_channel *channel, uint64_t round);
void group_on_declined(struct mesh *m, struct wire *in);
void group_note_refusal(struct mesh *m, unsigned p);
void group_close_channel(struct mesh *m);
/* After the link's last deltas were fed. */
void group_close_link(struct mesh *m, struct peer_link *l);
/* After the input of a step, and before the election. */
void group_step(struct mesh *m);
void group_free(struct mesh *m);

#endif
