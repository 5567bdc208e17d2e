/* The WAL directory and its files. */
#ifndef BULKHEAD_JOBS_WAL_H
#define BULKHEAD_JOBS_WAL_H

#include <time.h>

#include "bulkhead/log/names.h"
#include "bulkhead/supervisor/task.h"

/* ---- wal/logswitch_state.c ---- */

/* Does the data come back from the files if the server starts anew, or, for a worker, its shard's
 * if that crashes? */
bool logswitch_has_all(void);
bool logswitch_has_shard(uint32_t shard);

/* ---- wal/logswitch.c ---- */

/*
 * Whether the node has a log: the setting appendonly, followed while clients write (ADR 26).
 *
 *          appendonly = yes                 all shards are saved
 *   OFF ───────────────────────> BEGINS ───────────────────────> WHOLE
 *    ^    directories in wal.new    │ appendonly = no,             │ appendonly = no
 *    │                              │ or a disk refuses            │
 *    ├────────── ABANDONED <────────┘                              │
 *    │     wal.new is removed                                      │
 *    └────────────────────────── ENDS <────────────────────────────┘
 *                wal stays until the next save
 *
 * A worker gets its log with GO. So in each state those are replaced, warm and one after the other,
 * that have another one than they should; what the arrow says is done when no worker is left that
 * writes there. Each log has a number, so that a worker knows whether the words in its page are
 * about the one that it is to write.
 *
 * The state is in the node page, too. The next supervisor, and memory that was kept while somebody
 * has changed the configuration, are nothing special: it begins in that state.
 */

/* Once, at start, when it is known whether there is an earlier node's memory. Blocks on the disk.
 */
void logswitch_open(const struct node *node);

/* Returns why appendonly cannot take this value now, or NULL. */
const char *logswitch_refusal(const struct node *node, bool appendonly);
/* Before that: returns true while the change waits a short time for a save. The caller asks again
 * with each tick for as long as the second function returns true. */
bool logswitch_delays_change(const struct node *node, bool appendonly);
bool logswitch_has_delayed_change(void);

/* Takes the next step, if one is due: after a change of settings, when a worker is ready, and with
 * each tick. */
void logswitch_turn(const struct node *node);

/* What a worker is told that starts now. Returns the number of its log. */
uint32_t logswitch_greet(const struct node *node, uint32_t shard, struct control_go *go);

/* LOG_BASE: returns whether the log counts now. If not, the worker is answered later, by
 * logfiles_answer_base(). */
bool logswitch_saved(const struct node *node, uint32_t shard);
/* LOG_GIVE_UP, or this process cannot go on. */
void logswitch_give_up(int error);
/* The change of settings that this asks for has come to its end; NULL: it is in force. */
void logswitch_set_back(const char *error);

/* ---- wal/logfiles.c ---- */

/* The files of the shards' logs: DIR/wal/shard-N/NUMBER.log and NUMBER.checkpoint. Workers read and
 * write them, and ask for them by number (ipc/control.h); names are known here only. */

/* Of a node that begins without memory of an earlier one. Makes the directories, if the log is
 * wanted and they are not there. Else shards = auto follows them, and for any other number the data
 * is divided anew. Once, at start, when node->settings.shards is not used yet. Blocks on the disk.
 */
void logfiles_open(struct node *node);

/* A worker's request. The answer goes to its channel once the disk has done the work. */
void logfiles_asked(const struct node *node, const struct role_status *from,
		    const struct control_message *msg);

/* Releases the lock of a worker that has ended. The kernel would do that only after it has freed
 * the worker's page tables. Also cancels the worker's waiting requests. The lock stays while a
 * thread of the worker may still write (role_status.has_stuck). */
void logfiles_unlock(const struct node *node, uint32_t shard);

/* With each tick: releases the locks that have stayed for that reason. */
void logfiles_tick(const struct node *node);

/* ---- wal/kept_spills.c ---- */

/* Keeps each shard's latest spill file (base/spill.h) as long as its arena: here, in the service
 * manager's store, and over an upgrade. The file may have undo records of an open transaction,
 * without which the arena is lost. */

/* Takes over the files of an adopted node. Once, before fdstore_discard(). */
void kept_spills_adopt(const struct node *node);

/* ---- wal/damaged.c ---- */

/* The supervisor's part in the repair of a shard from its peers (mesh/shard_repair.c): it sets the
 * damaged files aside and starts a worker. */

/* Returns true if the shard is held, and will be repaired without an operator. */
bool damaged_awaits_repair(const struct node *node, uint32_t shard);

/* With each tick. */
void damaged_tick(const struct node *node);

/* ---- wal/restore.c ---- */

/* The server's part of `bulkheadctl cluster restore` (ipc/staged_restore.h). */

/* Installs a pending restore, if there is one, and drops the memory of the previous instance. Fatal
 * on failure. Once, at start, before any file of the data or the cluster is read. */
void restore_install(const struct node *node);

/* Returns the directory with the files that this start has replaced, or NULL. */
const char *restore_kept_dir(void);

/* Returns true if this start has installed a restore without data. */
bool restore_was_empty(void);

/* Returns why the cluster cannot be restored while this node runs, or NULL. */
const char *restore_obstacle(const struct node *node);

/* ---- escrow.c ---- */

/* Starts the escrow's agent (log/escrow.h, ADR 28), one at a time, and tells the workers by the
 * clock page what has become final. */

void escrow_check_health(const struct node *node, struct health *h);
void escrow_open(const struct node *node);

/* A shard will be without a worker for a while: the end of its log is to be saved. */
void escrow_stand_in(const struct node *node);
/* With each tick: looks whether a log waits for others for too long. Its worker could not be
 * relied on to say so, for it may stand still itself. */
void escrow_tick(const struct node *node);

/* All shards are up for the first time: a start from files has done what the escrow said. */
void escrow_discharge(const struct node *node);
/* All roles have ended. True: what they have left is being saved, and node_hooks.helper_ended is
 * called after that. */
bool escrow_finish(const struct node *node);
/* After that: true if recovery from the files would restore everything that is in memory. */
bool escrow_is_all_durable(const struct node *node);

/* ---- loader_wal.c ---- */

/* The WAL directory around a load of Redis files (imports.h). All functions block on the disk.
 * Those that return int return 0 or a negative errno. `dir_fd` is the server's directory. */

/* Records the time of a graceful stop in the WAL directory, and removes that record at a start. */
void loader_wal_note_stop(int dir_fd);
void loader_wal_note_start(int dir_fd);
/* Returns false if there is no such record, or the directory is a copy. Otherwise it sets the time,
 * and whether the owner or mode of the files may have been changed since. */
bool loader_wal_stopped_at(int dir_fd, struct timespec *ret, bool *ret_is_touched);

#endif
