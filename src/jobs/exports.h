/* Exports: the data as an RDB file, written by a process of its own (ADR 22). One at a time. */
#ifndef BULKHEAD_JOBS_EXPORTS_H
#define BULKHEAD_JOBS_EXPORTS_H

#include "supervisor.h"

enum { EXPORTER_NICE = 10 };

/* Once, at start. */
void exports_open(struct supervisor *sup);

/* A proxy's request; the answer goes to its channel. */
void exports_asked(struct slot *proxy, const struct control_export *request);

/* Starts an exporter on `files`, from snapshot_files_pack(); none may be running. It writes to the
 * socket `orders`, or with -1 to dbfilename. Both stay the caller's. Returns 0, and
 * snapshots_exported() follows, or a negative errno. */
int exports_convert_snapshot(struct supervisor *sup, int orders, int files);

/* Kills the exporter, which must be running. Its client gets an incomplete file. */
void exports_cancel(struct supervisor *sup);

/* Runs bulkhead-export to its end, before any worker has started. Returns true on success. */
bool exports_run_at_start(struct supervisor *sup, char **argv);
/* Uses that to write dbfilename from the WAL. */
bool exports_convert_wal(struct supervisor *sup);

/* Is an exporter about to open files of the logs? Then none may be removed. */
bool exports_hold_files(const struct supervisor *sup);

/* All shards have ended. False: there is nothing to write, or nothing any more. Else
 * node_helper_ended() follows. */
bool exports_finish(struct supervisor *sup);

/* Of the exporter; 0: there is none. */
pid_t exports_pid(const struct supervisor *sup);

/* Returns true while an exporter reads the WAL for a client. */
bool exports_has_client(const struct supervisor *sup);

/* Returns an estimate of the buffers that a proxy holds for the current export, if any. */
uint64_t exports_buffer_bytes(const struct supervisor *sup);

#endif
