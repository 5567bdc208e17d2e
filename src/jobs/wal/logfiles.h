/* The files of the shards' logs: DIR/wal/shard-N/NUMBER.log and NUMBER.checkpoint. Workers read and
 * write them, and ask for them by number (ipc/control.h); names are known here only. */
#ifndef BULKHEAD_JOBS_WAL_LOGFILES_H
#define BULKHEAD_JOBS_WAL_LOGFILES_H

#include "supervisor.h"

/* Of a node that begins without memory of an earlier one. Makes the directories, if the log is
 * wanted and they are not there. Else shards = auto follows them, and for any other number the data
 * is divided anew. Once, at start, when sup->node.settings.shards is not used yet. Blocks on the disk.
 */
void logfiles_open(struct supervisor *sup);

/* A worker's request. The answer goes to its channel once the disk has done the work. */
void logfiles_asked(struct slot *worker, const struct control_log *request);

/* Releases the lock of a worker that has ended. The kernel would do that only after it has freed
 * the worker's page tables. Also cancels the worker's waiting requests. The lock stays while a
 * thread of the worker may still write (early_exit_has_stuck()). */
void logfiles_unlock(struct slot *worker);

/* With each tick: releases the locks that have stayed for that reason. */
void logfiles_tick(struct supervisor *sup);

/* Closes the directory that was kept for the slot's next worker. */
void logfiles_forget_lock(struct slot *worker);

/* The new log counts: who waits for that is told. */
void logfiles_answer_base(struct supervisor *sup);

#endif
