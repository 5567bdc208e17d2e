/* The WAL directory around a load of Redis files (loader.h). All functions block on the disk. Those
 * that return int return 0 or a negative errno. `dir_fd` is the server's directory. */
#ifndef BULKHEAD_JOBS_LOADER_WAL_H
#define BULKHEAD_JOBS_LOADER_WAL_H

#include <stdbool.h>
#include <time.h>

#include "bulkhead/log/names.h"

/* Returns true if there is no WAL, or nothing was ever written to it. A WAL that is unreadable or
 * corrupt counts as used. */
bool loader_wal_is_unused(int dir_fd);

/* Durably marks the WAL as holding an incomplete load, and removes that mark. */
int loader_wal_begin(int dir_fd);
int loader_wal_commit(int dir_fd);

/* Marks the WAL, if there is one, as older than the RDB file, and renames it so that no start loads
 * it. The mark protects the RDB file if that fails or is undone. `dir` is for the log. */
int loader_wal_retire(int dir_fd, const char *dir);
/* Gives the name that a WAL is retired to now, and logs that it has it. */
void loader_wal_retired_name(char name[LOG_NAME_BYTES]);
void loader_wal_log_retired(const char *dir, const char *name);

/* Tests that mark, and removes it. */
bool loader_wal_is_stale(int dir_fd);
int loader_wal_clear_stale(int dir_fd);

/* Records the time of a graceful stop in the WAL directory, and removes that record at a start. */
void loader_wal_note_stop(int dir_fd);
void loader_wal_note_start(int dir_fd);
/* Returns false if there is no such record, or the directory is a copy. Otherwise it sets the time,
 * and whether the owner or mode of the files may have been changed since. */
bool loader_wal_stopped_at(int dir_fd, struct timespec *ret, bool *ret_is_touched);

/* If the WAL holds an incomplete load, removes its files and then that mark. */
int loader_wal_roll_back(int dir_fd);

#endif
