#ifndef BULKHEAD_MESH_SYNC_LATE_FETCH_H
#define BULKHEAD_MESH_SYNC_LATE_FETCH_H

#include "state/mesh.h"

/* Returns true if the partition waits for the survey of the others. */
bool late_is_surveyed(const struct late *c, unsigned p);
/* Returns true if repair is to fetch the peer's state, although it is late. */
bool late_awaits_state(const struct mesh *m, const struct peer_link *l, unsigned p);
/* Returns true if that state cannot be merged in place (crdt/history/ruling.c). */
bool late_needs_one_transaction(const struct mesh *m, const struct peer_link *l, unsigned p);
/* For each state that is about to be fed. Returns true if it has kept or dropped it instead. May
 * take over the memory of `state`. */
bool late_takes_state(struct mesh *m, struct peer_link *l, const struct vector *v,
		      struct buf *state);
void late_drop_state(struct late *c, unsigned p);

/* For the code that runs rounds. If the first returns true, the next round is a joint one, and the
 * second moves a shard's items to `out`. The third follows its end or abandonment. */
bool late_begin_round(struct mesh *m);
void late_take_items(struct mesh *m, unsigned shard, struct buf *out);
void late_end_round(struct mesh *m, bool is_merged);

/* Has the driver save these commands, of the partition's keys in doubt. */
void late_save_doubts(struct mesh *m, unsigned p, struct slice text);
/* Returns true until they are durable. */
bool late_is_saving(const struct mesh *m);

#endif
