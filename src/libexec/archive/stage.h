/* The archiver's part of `bulkheadctl cluster restore` (ipc/staged_restore.h). A server may be
 * running in the data directory. The functions end the process on failure. */
#ifndef BULKHEAD_LIBEXEC_ARCHIVE_STAGE_H
#define BULKHEAD_LIBEXEC_ARCHIVE_STAGE_H

#include "archive-local.h"

/* Returns the id of the member whose directory it is, or 0 if none has run there. */
unsigned stage_node_id(const struct restore_request *request);

/* Checks that a server can install the restore, and returns RESTORE_NEW_DIR, locked and without a
 * LOG_DIR. What an interrupted download has left stays in it. */
int stage_open(const struct restore_request *request, int dir_fd);

/* Makes that directory RESTORE_READY_DIR. Without a LOG_DIR in it, the node will be empty. */
void stage_commit(const struct restore_request *request, int dir_fd, int stage_fd,
		  unsigned only_node_id);

#endif
