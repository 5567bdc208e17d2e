/* The service manager's descriptor store: what is put there comes back to the next supervisor
 * (sd_notify(3) FDSTORE=1, sd_listen_fds(3)), without libsystemd. systemd keeps what it has handed
 * back, over restarts of the service and deaths of this process, until the service is stopped.
 * An upgrade passes on the same descriptors, also without systemd, if their owners keep them open.
 *
 * Names in the store are unique: letters, digits, dots and dashes.
 */
#ifndef BULKHEAD_SUPERVISOR_FDSTORE_H
#define BULKHEAD_SUPERVISOR_FDSTORE_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/stat.h>

#include "bulkhead/base/buf.h"

/* Before fdstore_open(): returns the manager's descriptor of this name, or -1. Changes nothing. */
int fdstore_peek(const char *name);

/* Reads and removes LISTEN_FDS and its companions, and takes charge of the descriptors. Once, at
 * start. */
void fdstore_open(void);

/* True if the descriptors come from the supervisor that executed this one (inherit.h). */
bool fdstore_is_from_upgrade(void);

/* True if a descriptor of this name came back and was not taken yet. */
bool fdstore_has(const char *name);

/* Size of the file behind it; 0: no such descriptor. */
uint64_t fdstore_bytes(const char *name);

/* The descriptor of this name, from now on the caller's; -1: none came back. */
int fdstore_take(const char *name);

/* Takes every descriptor of this name, and appends each to `fds` as an int. */
void fdstore_take_all(const char *name, struct buf *fds);

/* Closes what nobody has taken, and has the store forget it.
 * Returns 0, or a negative errno if the store may still hold one. */
int fdstore_discard(bool may_wait);

/* Gives the store a copy, in place of what came back under this name and was not taken. Returns 0
 * (also without a manager, and then nothing is kept); -EAGAIN: try again later; or another negative
 * errno. may_wait: blocks for some seconds, for the start. */
int fdstore_put(const char *name, int fd, bool may_wait);
/* The same for a file on disk, whose status the caller has. Never blocks. */
int fdstore_put_file(const char *name, int fd, const struct stat *st);

/* Has the store close its copy. Returns like fdstore_put(). */
int fdstore_remove(const char *name, bool may_wait);

#endif
