/* Functions named causal_* may be called in either mode, and do nothing in eventual mode. */
#ifndef BULKHEAD_MESH_SYNC_CAUSAL_GATE_H
#define BULKHEAD_MESH_SYNC_CAUSAL_GATE_H

#include "state/causal.h"

void causal_describe(const struct mesh *m, struct mesh_status *status);
/* Between rounds. */
void gate_step(struct mesh *m);
/* Returns true if the next round must close the gate or keep it closed. */
bool gate_closes(const struct mesh *m);
bool gate_wants_round(const struct mesh *m);
/* Returns true if a shard may lack a dependency. */
bool gate_is_inconsistent(const struct mesh *m);
void gate_note_round(struct mesh *m);

#endif
