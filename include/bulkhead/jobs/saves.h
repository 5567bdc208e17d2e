/* RDB files of the data: saves, and exports for clients. */
#ifndef BULKHEAD_JOBS_SAVES_H
#define BULKHEAD_JOBS_SAVES_H

#include "bulkhead/supervisor/task.h"

/* ---- exports.c ---- */

/* Exports: the data as an RDB file, written by a process of its own (ADR 22). One at a time. */

/* Once, at start. */
void exports_open(const struct node *node);

/* A proxy's request; the answer goes to its channel. */
void exports_asked(const struct node *node, const struct role_status *from,
		   const struct control_message *msg);

/* Runs bulkhead-export on the WAL, before any worker has started. Unused options are NULL. Returns
 * true on success. */
enum { EXPORT_OPTIONS_MAX = 6 };
bool exports_run_at_start(const struct node *node, const char *const options[EXPORT_OPTIONS_MAX]);

/* All shards have ended. False: there is nothing to write, or nothing any more. Else
 * node_hooks.helper_ended follows. */
bool exports_finish(const struct node *node);

/* Returns an estimate of the buffers that a proxy holds for the current export, if any. */
uint64_t exports_buffer_bytes(const struct node *node);

/* ---- snapshots.c ---- */

/* Saves and exports that copy the data from the workers' memory: those of a node without a WAL
 * (ADR 37), and exports while the WAL cannot be written (ADR 68). */

/* Once, at start. Removes the temporary files of an interrupted save. */
void snapshots_open(const struct node *node);
/* The startup load is complete: its writes do not count as changes. */
void snapshots_loaded(const struct node *node);

/* With each tick: starts a save that was requested or is due, and drives the one in progress. */
void snapshots_tick(const struct node *node);
void snapshots_check_health(const struct node *node, struct health *h);
bool snapshots_are_busy(void);
/* A replica with save points then saves at once, because its file has another dataset. */
void snapshots_note_full_sync(void);
/* Returns true if that snapshot is for an export, not a save. */
bool snapshots_has_client(const struct node *node);
/* Postpones a save that is still waiting for its files, so that an export can go first. */
void snapshots_make_way(const struct node *node);
/* Returns the bytes of memory that the snapshot's files take. */
uint64_t snapshots_memory(void);
/* Starts a snapshot for a client; none may be in progress. Takes `orders`, the exporter's socket,
 * and closes it if the snapshot fails. */
void snapshots_begin_export(const struct node *node, int orders);

/* CONTROL_SNAPSHOT_STATE. */
void snapshots_reported(const struct node *node, const struct role_status *from,
			const struct control_message *msg);
/* The exporter that exports_convert_snapshot() started has exited. */
void snapshots_exported(const struct node *node, bool is_good);
/* Returns true if a start would find data on disk, or a save is about to put it there. */
bool snapshots_has_saved_data(const struct node *node);

/* The save that a shutdown makes while the node can still go on. */
enum stop_save { STOP_SAVE_NONE, STOP_SAVE_DUE, STOP_SAVE_RUNS, STOP_SAVE_DONE, STOP_SAVE_FAILED };

/* Records a new request to stop, with the flags of a client's SHUTDOWN. False and 0 also stand for
 * a shutdown that was aborted. */
void snapshots_shutdown_asked(bool is_by_client, uint32_t flags);
/* Asks for that save, once for each request, and returns its state. Writes must be held. */
enum stop_save snapshots_save_before_stop(const struct node *node);
/* Will the node save when it stops? */
bool snapshots_save_at_stop(const struct node *node);
/* Returns the sum of shardpage.changes. */
uint64_t snapshots_count_changes(const struct node *node);
/* Does rdb-on-save want an RDB file from the WAL once the workers have stopped? */
bool snapshots_export_at_stop(const struct node *node);
/* The proxies have stopped. Returns true while the final save needs the workers;
 * node_hooks.helper_ended follows. */
bool snapshots_finish(const struct node *node);

#endif
