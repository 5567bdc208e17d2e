/* The process that copies logs and checkpoints to an archive (ADR 24). It is no role: nothing waits
 * for it but the removal of files. */
#ifndef BULKHEAD_JOBS_ARCHIVER_H
#define BULKHEAD_JOBS_ARCHIVER_H

#include "bulkhead/ipc/archive.h"

#include "supervisor.h"

/* For --check: fatal(EX_CONFIG) unless the archive can be read and written. Blocks on the store. */
void archiver_check(struct supervisor *sup);

/* Starts it, if the settings name an archive. Once, when the logs' directories are there. */
void archiver_open(struct supervisor *sup);
/* Stops the archiver while a shard is being repaired, so that no restore point lacks its data, and
 * starts it afterwards. */
void archiver_review_repairs(struct supervisor *sup);

/* Has the rest of the data archived, after all roles have ended. Returns true while the stop must
 * wait; node_hooks.helper_ended then follows. */
bool archiver_finish(struct supervisor *sup);
/* Returns true while the stop waits for that. */
bool archiver_is_finishing(const struct supervisor *sup);

/* Ends the process, after the event loop. Returns NULL if there is no archive or it has all data.
 * Otherwise logs a warning and returns its text. May block for 2 s. */
const char *archiver_close(struct supervisor *sup);

/* The WAL files of one shard that the archive lacks, as a copy for a disk thread. */
struct archive_backlog {
	uint64_t first; /* number of the oldest; UINT64_MAX: there is no archive */
	uint64_t limit; /* archive-backlog */
	uint32_t shards;
	bool is_exceeded; /* set by archiver_needs() */
};

struct archive_backlog archiver_backlog(const struct supervisor *sup, uint32_t shard);

/* Returns true if WAL file `first` must stay because the archive lacks it. It need not if the files
 * from there up to `end` exceed the limit. `dir` is their directory. Blocks on the disk. */
bool archiver_needs(struct archive_backlog *backlog, int dir, uint64_t first, uint64_t end);

/* Counts and logs that a file was removed because the limit was exceeded. */
void archiver_note_gap(struct supervisor *sup);

/* Of the archiver; 0: there is none. */
pid_t archiver_pid(const struct supervisor *sup);

/* What it has reported last, or why it ended; NULL: there is no archive. */
const struct archive_report *archiver_report(const struct supervisor *sup);

/* Enclose a start's rewrite of the files; the second follows only its success. The first completes
 * the archive's timeline, and blocks while that advances. A failure is only logged. */
void archiver_begin_rewrite(struct supervisor *sup);
void archiver_end_rewrite(void);

/* A reshard has replaced the WALs. The archiver uploads the rest of the old ones, and its successor
 * begins a new timeline. */
void archiver_renew(struct supervisor *sup);
/* Returns true while it needs the old files. Ends the upload if that has taken a minute. */
bool archiver_is_renewing(const struct supervisor *sup);

#endif
