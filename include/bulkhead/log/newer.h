/* Files that a later release has written. They are intact, so they must not be treated as damaged:
 * `recover = truncate` would discard them. */
#ifndef BULKHEAD_LOG_NEWER_H
#define BULKHEAD_LOG_NEWER_H

/* Ends the process with EX_CONFIG if the newest WAL file or checkpoint of a shard has a valid
 * header with a newer format version. `dir` names the data directory in the message. Blocks on the
 * disk; for the supervisor and its helpers. */
void log_refuse_newer(int dir_fd, const char *dir);

#endif
