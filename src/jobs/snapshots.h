/* Saves and exports that copy the data from the workers' memory: those of a node without a WAL
 * (ADR 37), and exports while the WAL cannot be written (ADR 68). */
#ifndef BULKHEAD_JOBS_SNAPSHOTS_H
#define BULKHEAD_JOBS_SNAPSHOTS_H

#include "supervisor.h"

/* Once, at start. Removes the temporary files of an interrupted save. */
void snapshots_open(struct supervisor *sup);
/* The startup load is complete: its writes do not count as changes. */
void snapshots_loaded(struct supervisor *sup);

/* With each tick: starts a save that was requested or is due, and drives the one in progress. */
void snapshots_turn(struct supervisor *sup);
bool snapshots_are_busy(const struct supervisor *sup);
/* Returns true if that snapshot is for an export, not a save. */
bool snapshots_has_client(const struct supervisor *sup);
/* Postpones a save that is still waiting for its files, so that an export can go first. */
void snapshots_make_way(struct supervisor *sup);
/* Returns the bytes of memory that the snapshot's files take. */
uint64_t snapshots_memory(const struct supervisor *sup);
/* Starts a snapshot for a client; none may be in progress. Takes `orders`, the exporter's socket,
 * and closes it if the snapshot fails. */
void snapshots_begin_export(struct supervisor *sup, int orders);

/* CONTROL_SNAPSHOT_STATE. */
void snapshots_reported(struct slot *worker, const struct control_snapshot *report);
/* The exporter that exports_convert_snapshot() started has exited. */
void snapshots_exported(struct supervisor *sup, bool is_good);
/* Returns true if a start would find data on disk, or a save is about to put it there. */
bool snapshots_has_saved_data(const struct supervisor *sup);

/* The save that a shutdown makes while the node can still go on. */
enum stop_save { STOP_SAVE_NONE, STOP_SAVE_DUE, STOP_SAVE_RUNS, STOP_SAVE_DONE, STOP_SAVE_FAILED };

/* Records a new request to stop, with the flags of a client's SHUTDOWN. False and 0 also stand for
 * a shutdown that was aborted. */
void snapshots_shutdown_asked(struct supervisor *sup, bool is_by_client, uint32_t flags);
/* Asks for that save, once for each request, and returns its state. Writes must be held. */
enum stop_save snapshots_save_before_stop(struct supervisor *sup);
/* Will the node save when it stops? */
bool snapshots_save_at_stop(const struct supervisor *sup);
/* Returns the sum of shardpage.changes. */
uint64_t snapshots_count_changes(const struct supervisor *sup);
/* Does rdb-on-save want an RDB file from the WAL once the workers have stopped? */
bool snapshots_export_at_stop(const struct supervisor *sup);
/* The proxies have stopped. Returns true while the final save needs the workers;
 * node_helper_ended() follows. */
bool snapshots_finish(struct supervisor *sup);

#endif
