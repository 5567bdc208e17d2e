/* The node's life: start, banner, stop. */
#ifndef BULKHEAD_SUPERVISOR_LIFECYCLE_H
#define BULKHEAD_SUPERVISOR_LIFECYCLE_H

#include "supervisor.h"

/* Starts everything and runs until the node has stopped; returns the exit code of the program. */
int node_run(struct supervisor *sup);

/* Stops in order: proxies first, then workers. Idempotent. */
void node_stop(struct supervisor *sup);

/* A slot's state may have changed. */
void node_slot_changed(struct slot *slot);

/* Continues a stop that waits for other nodes, and keeps systemd informed. */
void node_tick(const struct node *node);

/* See struct node_hooks. */
void node_helper_ended(const struct node *node);
void node_loaded(const struct node *node);
void node_switched(const struct node *node);

#endif
