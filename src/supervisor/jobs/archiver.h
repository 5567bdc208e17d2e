/* The process that copies logs and checkpoints to an archive (ADR 24). It is no role: nothing waits
 * for it but the removal of files. */
#ifndef BULKHEAD_SUPERVISOR_JOBS_ARCHIVER_H
#define BULKHEAD_SUPERVISOR_JOBS_ARCHIVER_H

#include "bulkhead/ipc/archive.h"

#include "supervisor.h"

/* For --check: fatal(EX_CONFIG) if the S3 credentials file is unusable. Contacts no store. */
void archiver_check(const struct settings *s);

/* Starts it, if the settings name an archive. Once, when the logs' directories are there. */
void archiver_open(struct supervisor *sup);

/* All roles have ended. It may copy what they have left, for a few seconds, and then ends.
 * Blocks. */
void archiver_close(struct supervisor *sup);

/* Must the shard's log file number `first` stay, because the archive lacks it? Not if all that
 * stay for that, up to `end`, are more than may wait. `dir` is their directory. */
bool archiver_needs(struct supervisor *sup, uint32_t shard, int dir, uint64_t first, uint64_t end);

/* Of the archiver; 0: there is none. */
pid_t archiver_pid(const struct supervisor *sup);

/* What it has reported last, or why it ended; NULL: there is no archive. */
const struct archive_report *archiver_report(const struct supervisor *sup);

#endif
