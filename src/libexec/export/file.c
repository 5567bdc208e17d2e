/* The RDB file that gets a name in the server's directory. When it is written, this process may not
 * open or rename anything any more (sandbox.h). So a child has the other half, which reads no data:
 * it gives the file its name when it is told so, and removes it when this process has ended without
 * a word, however that came. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/io.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/newfile.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/log/names.h"
#include "export-local.h"

static int keeper = -1; /* the socket to it */

/* Stays the same when the file is renamed. */
struct file_id {
	uint64_t inode;
	int64_t bytes, modified_s, modified_ns;
};
#define WAL_ID_PATH LOG_DIR "/" WAL_RDB_ID_NAME

static const char *id_path; /* where this export records its file */

static struct file_id id_of(const struct stat *st)
{
	return (struct file_id){ st->st_ino, st->st_size, st->st_mtim.tv_sec, st->st_mtim.tv_nsec };
}

static bool is_recorded(int dir_fd, const char *path, const struct stat *st)
{
	struct file_id id = id_of(st), stored;
	int fd = log_open_name(dir_fd, path, O_RDONLY);
	if (fd < 0)
		return false;
	bool is_read = read(fd, &stored, sizeof(stored)) == sizeof(stored);
	close(fd);
	return is_read && memcmp(&id, &stored, sizeof(id)) == 0;
}

/* Not synced: if the record is lost, the next save only keeps a file it could have replaced. */
static void record_own(int dir_fd, const struct stat *st)
{
	struct file_id id = id_of(st);
	int fd = log_open_name(dir_fd, id_path, O_WRONLY | O_CREAT);
	int err = fd < 0 ? fd : io_write_all(fd, &id, sizeof(id));
	if (err != 0)
		log_warn("cannot write %s: %s", id_path, strerror(-err));
	if (fd >= 0)
		close(fd);
}

/* Renames a file at `path` that this server did not write. Returns 0 or a negative errno. */
static int preserve_foreign(int dir_fd, const char *path)
{
	char kept[PATH_MAX + 32];
	struct stat st;
	if (lstat(path, &st) != 0)
		return errno == ENOENT ? 0 : -errno;
	if (S_ISDIR(st.st_mode))
		return -EISDIR;
	if (is_recorded(dir_fd, WAL_ID_PATH, &st) || is_recorded(dir_fd, SNAPSHOT_RDB_ID_NAME, &st))
		return 0;
	unsigned n = 0;
	do
		snprintf(kept, sizeof(kept), "%s.kept-%u", path, ++n);
	while (lstat(kept, &st) == 0);
	if (errno != ENOENT || rename(path, kept) != 0)
		return -errno;
	log_warn("%s is not known to be this server's own dump: kept as %s", path, kept);
	return 0;
}

static int install(int dir_fd, struct newfile *file)
{
	struct stat st = { 0 };
	int err = fsync(file->fd) == 0 && fstat(file->fd, &st) == 0 ? 0 : -errno;
	if (err == 0)
		err = preserve_foreign(dir_fd, file->path);
	if (err != 0) {
		newfile_drop(file);
		return err;
	}
	err = newfile_keep(file);
	if (err == 0)
		record_own(dir_fd, &st);
	return err;
}

static _Noreturn void keep(int dir_fd, struct newfile *file, int writer)
{
	char order;
	int err;
	if (read(writer, &order, sizeof(order)) != sizeof(order)) {
		newfile_drop(file);
		_exit(EX_OK);
	}
	err = install(dir_fd, file);
	_exit(io_write_all(writer, &err, sizeof(err)) == 0 ? EX_OK : EX_IOERR);
}

static _Noreturn void refused(const char *name, int err)
{
	fatal(EX_CANTCREAT, "%s cannot be written: %s", name, strerror(-err));
}

int file_begin(int dir_fd, const char *dir, const char *name, bool is_snapshot)
{
	static struct newfile file;
	char path[PATH_MAX];
	int pair[2];
	id_path = is_snapshot ? SNAPSHOT_RDB_ID_NAME : WAL_ID_PATH;
	if (snprintf(path, sizeof(path), "%s/%s", dir, name) >= PATH_MAX)
		fatal(EX_CANTCREAT, "the name of the RDB file is too long");
	int err = newfile_open(&file, path, "new");
	if (err != 0)
		refused(name, err);
	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) != 0)
		fatal(EX_OSERR, "cannot create a socket: %m");
	pid_t pid = fork();
	if (pid < 0)
		fatal(EX_OSERR, "cannot fork: %m");
	if (pid == 0) {
		close(pair[0]);
		keep(dir_fd, &file, pair[1]);
	}
	close(pair[1]);
	keeper = pair[0];
	return file.fd;
}

void file_end(const char *name)
{
	const char order = 1;
	int err = io_write_all(keeper, &order, sizeof(order));
	if (err == 0 && read(keeper, &err, sizeof(err)) != sizeof(err))
		err = -EIO;
	if (err != 0)
		refused(name, err);
}
