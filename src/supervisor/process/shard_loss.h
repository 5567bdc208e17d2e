/* A shard without a WAL cannot be reloaded after its worker's crash. Serving it empty would turn
 * saved keys into missing ones, and the next save or full sync would erase their last copy. So the
 * node ends, as a crashed Redis does, and starts again from its RDB file or is replaced by a
 * replica. Only a node without any such copy goes on (ADR 230). */
#ifndef BULKHEAD_SUPERVISOR_PROCESS_SHARD_LOSS_H
#define BULKHEAD_SUPERVISOR_PROCESS_SHARD_LOSS_H

#include "supervisor.h"

/* Returns true if the data has a copy that an emptied shard would hide or replace. */
bool shard_loss_stops_node(const struct supervisor *sup);

/* Logs why the node ends, sets its exit status, and keeps the next supervisor from taking over the
 * memory. The caller then stops all processes without a save. */
void shard_loss_prepare_exit(const struct slot *worker);

#endif
