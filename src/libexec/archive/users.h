/* The replicated users in an archive (ADR 153). */
#ifndef BULKHEAD_LIBEXEC_ARCHIVE_USERS_H
#define BULKHEAD_LIBEXEC_ARCHIVE_USERS_H

#include "archive-local.h"

/* Copies the server's users if they have changed. Returns 0, or a negative errno and a->why. */
int users_archive(struct archiver *a);

/* Leaves the archive's users in request->dir for the next start, unless the directory has had its
 * own since `time_ms`. Ends the process if that fails. */
void users_restore(const struct restore_request *request, uint64_t time_ms);

#endif
