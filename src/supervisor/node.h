/* The node's life: start, banner, stop. */
#ifndef BULKHEAD_SUPERVISOR_NODE_H
#define BULKHEAD_SUPERVISOR_NODE_H

#include "supervisor.h"

/* Starts everything and runs until the node has stopped; returns the exit code of the program. */
int node_run(struct supervisor *sup);

/* Stops in order: proxies first, then workers. Idempotent. */
void node_stop(struct supervisor *sup);

/* A slot's state may have changed. */
void node_slot_changed(struct slot *slot);

/* One that snapshots_finish(), escrow_finish() or exports_finish() waits for, maybe. */
void node_helper_ended(struct supervisor *sup);

/* Completes the start after Redis files have been loaded (loader.h). */
void node_loaded(struct supervisor *sup);

/* A reshard has ended its pause, with the new shards or the old ones. */
void node_switched(struct supervisor *sup);

#endif
