/*
 * Small helpers around file descriptors. They return 0 or a negative errno, restart after EINTR and
 * log nothing. Any process.
 */
#ifndef BULKHEAD_BASE_IO_H
#define BULKHEAD_BASE_IO_H

#include <stdbool.h>
#include <stddef.h>

#include "bulkhead/base/buf.h"

/*
 * Writes all `n` bytes at `p`. On a descriptor that blocks it may block; on one that does not, a
 * full pipe ends it with -EAGAIN and an unknown part written.
 */
int io_write_all(int fd, const void *p, size_t n);

/*
 * Appends the whole content of file `path` to `out`. A file of more than `size_max` bytes gives
 * -EFBIG. On any error `out` holds what it held before. Works for files whose size is not known
 * before they are read, such as those in /proc. May block on the disk.
 */
int io_read_file(const char *path, size_t size_max, struct buf *out);

/* Closes `fd`. Returns `err` if that is set, and else the result of a sync before the close. */
int io_sync_and_close(int fd, int err);

/* Whether both descriptors are open on the same file. */
bool io_is_same_file(int a, int b);

/* Sets or clears close-on-exec. */
int io_set_cloexec(int fd, bool on);

/* Sets or clears O_NONBLOCK; it belongs to the open file, so it holds for every copy of `fd`. */
int io_set_nonblock(int fd, bool on);

#endif
