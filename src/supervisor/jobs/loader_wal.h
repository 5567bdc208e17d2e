/* The WAL directory around a load of Redis files (loader.h). All functions block on the disk. Those
 * that return int return 0 or a negative errno. `dir_fd` is the server's directory. */
#ifndef BULKHEAD_SUPERVISOR_JOBS_LOADER_WAL_H
#define BULKHEAD_SUPERVISOR_JOBS_LOADER_WAL_H

#include <stdbool.h>

/* Returns true if there is no WAL, or nothing was ever written to it. A WAL that is unreadable or
 * corrupt counts as used. */
bool loader_wal_is_unused(int dir_fd);

/* Durably marks the WAL as holding an incomplete load, and removes that mark. */
int loader_wal_begin(int dir_fd);
int loader_wal_commit(int dir_fd);

/* Marks the WAL, if there is one, as older than the RDB file; tests that mark; and removes it. */
int loader_wal_mark_stale(int dir_fd);
bool loader_wal_is_stale(int dir_fd);
int loader_wal_clear_stale(int dir_fd);

/* If the WAL holds an incomplete load, removes its files and then that mark. */
int loader_wal_roll_back(int dir_fd);

#endif
