/* An archive in a directory, which may be another machine's. An object is a file that gets its name
 * when it is on the disk. Who replaces one holds a lock meanwhile; where the file system has no
 * locks, the comparison alone is left. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/base/io.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/newfile.h"
#include "bulkhead/base/panic.h"
#include "place-local.h"

#define LOCK_NAME "lock"

struct directory {
	struct place place;
	char path[PATH_MAX / 2];
};

static struct directory *of(struct place *p)
{
	return (struct directory *)(void *)p;
}

static void path_of(struct place *p, const char *name, char path[PATH_MAX])
{
	snprintf(path, PATH_MAX, "%s/%s", of(p)->path, name);
}

static int sync_parent(const char *path)
{
	char parent[PATH_MAX];
	int fd;

	snprintf(parent, sizeof(parent), "%.*s", (int)(strrchr(path, '/') - path), path);
	fd = open(parent, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	return fd < 0 ? -errno : io_sync_and_close(fd, 0);
}

/* The directories that the path leads through, below the archive's own: that has to be there, or
 * what should be mounted there is not. */
static int make_parents(struct place *p, char path[PATH_MAX])
{
	char *slash = path + strlen(of(p)->path);
	int err = 0;

	while (err == 0 && (slash = strchr(slash + 1, '/'))) {
		*slash = '\0';
		if (mkdir(path, 0700) == 0)
			err = sync_parent(path);
		else if (errno != EEXIST)
			err = -errno;
		*slash = '/';
	}
	return err;
}

static int write_file(struct place *p, const char *name, const struct buf *data)
{
	static struct newfile file;
	char path[PATH_MAX];
	int err;

	path_of(p, name, path);
	err = make_parents(p, path);
	if (err == 0)
		err = newfile_open(&file, path, "new");
	if (err != 0)
		return place_fail(p, err, "cannot create", path);
	err = io_write_all(file.fd, data->data, data->len);
	if (err != 0)
		newfile_drop(&file);
	else
		err = newfile_keep(&file);
	return err == 0 ? 0 : place_fail(p, err, "cannot write", path);
}

static int get(struct place *p, const char *name, struct buf *out, char *version)
{
	struct buf data = { 0 };
	char path[PATH_MAX];
	int err;

	path_of(p, name, path);
	err = io_read_file(path, OBJECT_BYTES_MAX, &data);
	if (err == 0 && version)
		place_sum(&data, version);
	if (err == 0)
		buf_append(out, data.data, data.len);
	buf_free(&data);
	return err == 0 ? 0 : place_fail(p, err, "cannot read", path);
}

static int replace(struct place *p, const char *name, const struct buf *data, char *version)
{
	int err = place_check_version(p, name, version);

	if (err == 0)
		err = write_file(p, name, data);
	if (err == 0)
		place_sum(data, version);
	return err;
}

static int put(struct place *p, const char *name, const struct buf *data, char *version)
{
	char path[PATH_MAX];
	int lock, err;

	if (!version)
		return write_file(p, name, data);
	path_of(p, LOCK_NAME, path);
	lock = open(path, O_RDWR | O_CREAT | O_CLOEXEC | O_NOCTTY, 0600);
	if (lock < 0)
		return place_fail(p, -errno, "cannot open", path);
	(void)flock(lock, LOCK_EX);
	err = replace(p, name, data, version);
	close(lock);
	return err;
}

static int size(struct place *p, const char *name, uint64_t *ret)
{
	char path[PATH_MAX];
	struct stat st;

	path_of(p, name, path);
	if (stat(path, &st) != 0)
		return place_fail(p, -errno, "cannot find", path);
	*ret = (uint64_t)st.st_size;
	return 0;
}

static void remove_partial(struct place *p, const char *name)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/%s.new.tmp", of(p)->path, name); /* base/newfile.h */
	(void)unlink(path);
}

/* With the directories that are empty then. */
static int remove_file(struct place *p, const char *name)
{
	char path[PATH_MAX], *slash;

	remove_partial(p, name);
	path_of(p, name, path);
	if (unlink(path) != 0 && errno != ENOENT)
		return place_fail(p, -errno, "cannot remove", path);
	while ((slash = strrchr(path, '/')) && slash > path + strlen(of(p)->path)) {
		*slash = '\0';
		if (rmdir(path) != 0)
			break;
	}
	return 0;
}

static void close_directory(struct place *p)
{
	mem_free(p);
}

struct place *directory_open(const struct place_options *options)
{
	static const struct place_kind kind = { close_directory, put,           get, size,
						remove_file,     remove_partial };
	struct directory *d = mem_calloc(1, sizeof(*d));

	if (strlen(options->to) >= sizeof(d->path) || strstr(options->to, "://"))
		fatal(EX_CONFIG, "%s is neither a directory nor s3://BUCKET/PREFIX", options->to);
	d->place.kind = &kind;
	snprintf(d->path, sizeof(d->path), "%s", options->to);
	return &d->place;
}
