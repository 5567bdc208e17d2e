#include "bulkhead/base/newfile.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "bulkhead/base/io.h"

int newfile_open(struct newfile *f, const char *path, const char *mark)
{
	if (snprintf(f->path, sizeof(f->path), "%s", path) >= PATH_MAX ||
	    snprintf(f->temporary, sizeof(f->temporary), "%s.%s.tmp", path, mark) >= PATH_MAX)
		return -ENAMETOOLONG;
	(void)unlink(f->temporary);
	f->fd = open(f->temporary, O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, 0600);
	return f->fd < 0 ? -errno : 0;
}

/* Makes the new name durable. */
static int sync_directory(const char *path)
{
	char dir[PATH_MAX];
	const char *slash = strrchr(path, '/');
	int fd;

	snprintf(dir, sizeof(dir), "%.*s", slash ? (int)(slash - path) + 1 : 1, slash ? path : ".");
	fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	return fd < 0 ? -errno : io_sync_and_close(fd, 0);
}

int newfile_keep(struct newfile *f)
{
	int error = fsync(f->fd) == 0 ? 0 : -errno;

	if (close(f->fd) != 0 && error == 0)
		error = -errno;
	if (error == 0 && rename(f->temporary, f->path) != 0)
		error = -errno;
	if (error == 0)
		return sync_directory(f->path);
	unlink(f->temporary);
	return error;
}

void newfile_drop(struct newfile *f)
{
	close(f->fd);
	unlink(f->temporary);
}
