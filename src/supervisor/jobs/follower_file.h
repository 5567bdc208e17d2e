/* What the next start must know about REPLICAOF, in a file of the data directory: that the data is
 * half of a full sync, or that the configured master has been left. */
#ifndef BULKHEAD_SUPERVISOR_JOBS_FOLLOWER_FILE_H
#define BULKHEAD_SUPERVISOR_JOBS_FOLLOWER_FILE_H

#include "supervisor.h"

/* At the start. Clears replicaof if that master was left. If the data is partial, says so in the
 * clock page, and sets replicaof if the file names the master. */
void follower_file_restore(struct supervisor *sup);

/* Before the data is replaced. Calls `done` once, from the event loop, unless another note is made
 * first. A failure is logged. */
void follower_file_note_partial(const struct supervisor *sup,
				void (*done)(struct supervisor *sup, bool is_recorded));
/* When the data is whole, and whenever replicaof has changed. */
void follower_file_note_master(const struct supervisor *sup);

/* With each tick: repeats a failed update. */
void follower_file_retry(void);

#endif
