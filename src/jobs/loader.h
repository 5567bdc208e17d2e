/* Loads the files that Redis left in the server's directory, when the server starts without data of
 * its own (ADR 30). sup->loader is set from loader_find() until the load has succeeded. */
#ifndef BULKHEAD_JOBS_LOADER_H
#define BULKHEAD_JOBS_LOADER_H

#include "supervisor.h"

struct helper;

/* Discards an interrupted load and decides whether there is something to load. Called before the
 * WAL is opened, unless the previous instance's memory is taken over. Errors are fatal. */
void loader_find(struct supervisor *sup);

/* Locks clients out and marks the WAL. Called before any child process starts. Errors are fatal. */
void loader_open(struct supervisor *sup);

/* Starts the load unless it has been started. All child processes must be up. Ends with
 * node_loaded(), or stops the node with an exit code. */
void loader_start(struct supervisor *sup);

/* Discards an incomplete load after the node has stopped. */
void loader_close(struct supervisor *sup);

/* child_start() with a connection to proxy 0, which has all permissions, as standard input. */
int loader_spawn_client(struct supervisor *sup, struct child *child, struct helper *helper);

#endif
