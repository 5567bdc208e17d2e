/* Fetches the checkpoints and WALs of a restore into LOG_NEW_DIR: in parallel, with retries, and
 * continuing where an interrupted restore stopped. `bulkheadctl restore` only. */
#ifndef BULKHEAD_LIBEXEC_ARCHIVE_DOWNLOAD_H
#define BULKHEAD_LIBEXEC_ARCHIVE_DOWNLOAD_H

#include "archive-local.h"

enum { RESTORED_FILE_NUMBER = 1 };

struct download {
	const struct restore_request *request;
	const struct history *history;
	const struct absence *absence; /* of the member at the restore point, or NULL */
	int dir_fd;                    /* the data directory, locked */

	int new_dir;
	struct restored log[BH_SHARDS_MAX];
	uint64_t fetched_bytes, reused_bytes;
};

/* Fills in the fields from `new_dir` on, or ends the process. After a failure that can pass, such
 * as an unreachable store or a full disk, the files stay for the next attempt. */
void download_run(struct download *d);

/* place_get() that retries temporary failures with back-off. Any thread, with its own place. */
int download_object(struct place *p, const char *name, unsigned retries, struct buf *out);

#endif
