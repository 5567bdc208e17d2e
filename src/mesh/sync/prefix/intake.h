#ifndef BULKHEAD_MESH_SYNC_PREFIX_INTAKE_H
#define BULKHEAD_MESH_SYNC_PREFIX_INTAKE_H

#include "state/mesh.h"

/* After the member table is open. */
void intake_open(struct mesh *m);

/* While prefix_holds(). `type` is that of an item of struct held. */
void intake_hold(struct mesh *m, unsigned type, struct slice item);
/* Likewise. Returns false for the stub of a delta whose pieces are not all there. */
bool intake_hold_delta(struct mesh *m, const struct delta *delta, struct slice bytes);
/* Returns false if the message can go to the worker at once. */
bool intake_hold_message(struct mesh *m, struct slice message);
/* Call before a copy is fetched while prefix_holds(). Returns false if that has to wait. */
bool intake_prepare_copy(struct mesh *m);

/* Returns true if all writes that were fed have reached the workers. */
bool intake_is_idle(const struct mesh *m);
/* Returns true if some of those partitions have writes that are on their way to a worker. */
bool intake_has_any(const struct mesh *m, const struct partset *partitions);
/* Returns true while the peers have to wait, though nothing is stuck. */
bool intake_is_busy(const struct mesh *m);

void intake_on_answer(struct mesh *m, unsigned shard, uint64_t round);
/* A worker has declined the round, or has lost its socket. */
void intake_abandon_round(struct mesh *m);
/* The partition's shard was reloaded, and lacks writes that it had. */
void intake_note_loss(struct mesh *m, unsigned p);
void intake_note_refusal(struct mesh *m, unsigned p);
void intake_close_link(struct mesh *m, struct peer_link *l);
void intake_step(struct mesh *m, bool is_tick);

#endif
