#include "bulkhead/base/io.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

/* Bytes asked for by one read. */
#define READ_CHUNK 16384

int io_write_all(int fd, const void *p, size_t n)
{
	const char *at = p;

	while (n > 0) {
		ssize_t written = write(fd, at, n);

		if (written < 0 && errno == EINTR)
			continue;
		if (written < 0)
			return -errno;
		at += written;
		n -= (size_t)written;
	}
	return 0;
}

static int read_to_end(int fd, size_t size_max, struct buf *out)
{
	size_t start = out->len;

	for (;;) {
		ssize_t got;

		buf_reserve(out, READ_CHUNK);
		got = read(fd, out->data + out->len, READ_CHUNK);
		if (got < 0 && errno == EINTR)
			continue;
		if (got < 0)
			return -errno;
		if (got == 0)
			return 0;
		out->len += (size_t)got;
		if (out->len - start > size_max)
			return -EFBIG;
	}
}

int io_read_file(const char *path, size_t size_max, struct buf *out)
{
	size_t start = out->len;
	int fd, err;

	do {
		/* Should it be a pipe that nobody writes to, this is no place to wait. */
		fd = open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY | O_NONBLOCK);
	} while (fd < 0 && errno == EINTR);
	if (fd < 0)
		return -errno;
	err = read_to_end(fd, size_max, out);
	if (err)
		out->len = start;
	close(fd);
	return err;
}

int io_sync_and_close(int fd, int err)
{
	if (err == 0 && fsync(fd) != 0)
		err = -errno;
	close(fd);
	return err;
}

bool io_is_same_file(int a, int b)
{
	struct stat x, y;

	return fstat(a, &x) == 0 && fstat(b, &y) == 0 && x.st_dev == y.st_dev &&
	       x.st_ino == y.st_ino;
}

int io_set_cloexec(int fd, bool on)
{
	int flags = fcntl(fd, F_GETFD);

	if (flags < 0)
		return -errno;
	flags = on ? flags | FD_CLOEXEC : flags & ~FD_CLOEXEC;
	return fcntl(fd, F_SETFD, flags) < 0 ? -errno : 0;
}

int io_set_nonblock(int fd, bool on)
{
	int flags = fcntl(fd, F_GETFL);

	if (flags < 0)
		return -errno;
	flags = on ? flags | O_NONBLOCK : flags & ~O_NONBLOCK;
	return fcntl(fd, F_SETFL, flags) < 0 ? -errno : 0;
}
