/* DIR/unsent/: a former primary's transactions that were not applied (mesh/unsent.h). Only the
 * operator removes these files. */
#ifndef BULKHEAD_JOBS_CLUSTER_UNSENT_FILES_H
#define BULKHEAD_JOBS_CLUSTER_UNSENT_FILES_H

#include "supervisor.h"

#define UNSENT_DIR "unsent"

/* Counts the files. Before the event loop runs. */
void unsent_files_open(void);
/* Handles CONTROL_UNSENT. One with a total of 0 asks for the files' tags from that offset on. Some
 * follow the answer, which has the next offset, or 0 after the last. */
void unsent_files_take(struct slot *gossip, const struct control_message *msg);
/* Counts the files again now and then, while there are any. */
void unsent_files_tick(void);

unsigned unsent_files_count(void);
/* Returns the errno of an attempt to save a file that has just failed, or 0. */
int unsent_files_error(void);

#endif
