/* Chooses the place of the temporary files, and keeps them from filling it: a full data disk would
 * stop the WAL, and with it all writes.
 *
 * The data directory is preferred if it has ample room, and otherwise the disk with more. A tmpfs
 * is no disk, because its files would take memory that nobody counts. Memory is the last resort. */
#include "export-local.h"

#include <fcntl.h>
#include <limits.h>
#include <linux/magic.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/region.h"

enum {
	DISK_RESERVE_BYTES = 128 << 20, /* left for the WAL */
	NEEDED_COPIES = 2,              /* of a large value: loaded and encoded */
	AMPLE_COPIES = 4,               /* also spooled, and in the RDB file */
};

struct place {
	const char *dir; /* NULL: memory */
	uint64_t room;   /* at the start */
};

static struct place place;
static int fds[TEMP__COUNT];

/* Returns a descriptor or -1. Not every file system has O_TMPFILE. */
static int create_in(const char *dir)
{
	char path[PATH_MAX];
	int fd = open(dir, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
	if (fd >= 0 || snprintf(path, sizeof(path), "%s/bulkhead-export-XXXXXX", dir) >= PATH_MAX)
		return fd;
	fd = mkostemp(path, O_CLOEXEC);
	if (fd >= 0)
		(void)unlink(path);
	return fd;
}

static uint64_t disk_room(int fd)
{
	struct statfs fs;
	if (fstatfs(fd, &fs) != 0 || fs.f_type == TMPFS_MAGIC || fs.f_type == RAMFS_MAGIC)
		return 0;
	const uint64_t bytes = fs.f_bavail * (uint64_t)fs.f_frsize;
	return bytes > DISK_RESERVE_BYTES ? bytes - DISK_RESERVE_BYTES : 0;
}

/* Chooses the directory if it has more room than the place so far. */
static void consider(const char *dir)
{
	const int fd = create_in(dir);
	if (fd < 0)
		return;
	const uint64_t room = disk_room(fd);
	if (room > place.room)
		place = (struct place){ dir, room };
	close(fd);
}

/* A mapped file reports a full or failing disk by this signal. */
static void on_bus_error(int signo)
{
	static const char text[] =
		"bulkhead-export: cannot use a temporary file: its disk is full or has failed\n";
	(void)signo;
	(void)!write(STDERR_FILENO, text, sizeof(text) - 1);
	_exit(EX_IOERR);
}

void temp_open(const char *dir, uint64_t data_bytes, uint64_t spare_memory)
{
	const char *tmpdir = getenv("TMPDIR");
	if (dir != NULL)
		consider(dir);
	if (place.room <= AMPLE_COPIES * data_bytes)
		consider(tmpdir && tmpdir[0] == '/' ? tmpdir : "/var/tmp");
	if (place.room <= NEEDED_COPIES * data_bytes && spare_memory > place.room)
		place = (struct place){ NULL, spare_memory };
	for (unsigned i = 0; i < TEMP__COUNT; i++) {
		fds[i] =
			place.dir ? create_in(place.dir) : memfd_create("export-temp", MFD_CLOEXEC);
		if (fds[i] < 0)
			fatal(EX_CANTCREAT, "cannot create a temporary file in %s: %m",
			      place.dir ? place.dir : "memory");
	}
	signal(SIGBUS, on_bus_error);
}

int temp_fd(enum temp_file file)
{
	return fds[file];
}

bool temp_is_on_disk(void)
{
	return place.dir != NULL;
}

uint64_t temp_room(void)
{
	uint64_t used = 0;
	struct stat st;
	if (temp_is_on_disk())
		return disk_room(fds[TEMP_SPOOL]);
	for (unsigned i = 0; i < TEMP__COUNT; i++)
		used += fstat(fds[i], &st) == 0 ? (uint64_t)st.st_blocks * DEV_BSIZE : 0;
	return place.room > used ? place.room - used : 0;
}

void temp_exhausted(void)
{
	fatal(EX_CANTCREAT,
	      "a large value needs temporary space, and %s has too little: free disk space "
	      "in the data directory, or set TMPDIR to another disk",
	      place.dir ? place.dir : "node-memory");
}

void temp_resize(enum temp_file file, uint64_t bytes)
{
	if (ftruncate(fds[file], (off_t)bytes) != 0)
		fatal(EX_IOERR, "cannot resize a temporary file: %m");
}

void *temp_map(enum temp_file file, uint64_t address, uint64_t bytes)
{
	temp_resize(file, bytes);
	void *memory = region_map(fds[file], address, bytes, true);
	if (memory == NULL)
		fatal(EX_OSERR, "cannot map a temporary file: %m");
	return memory;
}
