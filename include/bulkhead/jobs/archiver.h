/* The process that copies logs and checkpoints to an archive (ADR 24). It is no role: nothing waits
 * for it but the removal of files. */
#ifndef BULKHEAD_JOBS_ARCHIVER_H
#define BULKHEAD_JOBS_ARCHIVER_H

#include "bulkhead/ipc/archive.h"
#include "bulkhead/supervisor/task.h"

/* For --check: fatal(EX_CONFIG) unless the archive can be read and written. Blocks on the store. */
void archiver_check(const struct node *node);

/* Its task. It stays closed during the startup load, and must be opened again after that. */
void archiver_open(const struct node *node);
void archiver_tick(const struct node *node);
void archiver_check_health(const struct node *node, struct health *h);

/* Has the rest of the data archived, after all roles have ended. Returns true while the stop must
 * wait; node_hooks.helper_ended then follows. */
bool archiver_finish(const struct node *node);
/* Returns true while the stop waits for that. */
bool archiver_is_finishing(void);

/* Ends the process, after the event loop. Returns NULL if there is no archive or it has all data.
 * Otherwise logs a warning and returns its text. May block for 2 s. */
const char *archiver_close(void);

/* Of the archiver; 0: there is none. */
pid_t archiver_pid(void);

/* What it has reported last, or why it ended; NULL: there is no archive. */
const struct archive_report *archiver_report(void);

#endif
