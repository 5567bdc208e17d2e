/* DIR/bulkhead.rollback, DIR/bulkhead.undo (mesh/file.h) and a spill file, opened for gossip. */
#ifndef BULKHEAD_JOBS_CLUSTER_ROLLBACK_FILE_H
#define BULKHEAD_JOBS_CLUSTER_ROLLBACK_FILE_H

#include "supervisor.h"

#define ROLLBACK_FILE_NAME "bulkhead.rollback"
#define UNDO_FILE_NAME "bulkhead.undo"

/* At the start, before the event loop. Fatal if the file cannot be created. */
void rollback_file_open(const struct supervisor *sup);
/* Hands the files, in the order of enum mesh_file, to a new gossip process. */
void rollback_file_greet(struct slot *gossip);
/* Returns true if the file holds a cut: the node has stopped in the middle of a state sync. */
bool rollback_file_is_in_use(void);

#endif
