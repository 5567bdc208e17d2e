/* Listening Unix sockets for clients. */
#ifndef BULKHEAD_SUPERVISOR_UNIXSOCKET_H
#define BULKHEAD_SUPERVISOR_UNIXSOCKET_H

#include <sys/types.h>

/* Returns a non-blocking listener at `path`; `mode` 0 leaves the permissions to the umask. A stale
 * socket is replaced. Fatal if the path is any other kind of file, or if another process still
 * listens there after `patience_ms`. */
int unixsocket_listen(const char *path, mode_t mode, int backlog, int patience_ms);

#endif
