#include "archive-local.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/hash.h"
#include "bulkhead/base/io.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/staged_restore.h"
#include "bulkhead/log/names.h"
#include "bulkhead/mesh/table_file.h"

/* Every node derives the same id, also one that has lost its disk. An odd id is in force. */
static uint64_t restored_cluster_id(const struct restore_request *r)
{
	return hash_xxh3(&r->time_ms, sizeof(r->time_ms)) | 1;
}

/* Returns NULL if the directory has none. */
static const struct member_table *read_member_table(const struct restore_request *r)
{
	static struct member_table table;

	return membership_read(r->dir, &table) ? &table : NULL;
}

unsigned stage_node_id(const struct restore_request *request)
{
	const struct member_table *table = read_member_table(request);

	return table ? table->node_id : 0;
}

static void refuse_repetition(const struct restore_request *r)
{
	const struct member_table *table = read_member_table(r);

	if (table && table->cluster_id == restored_cluster_id(r))
		fatal(EX_DATAERR,
		      "this node has been restored to that time already, so its peers would send "
		      "their writes back. To restore the cluster again, give every node --to-time "
		      "%" PRIu64 ", which is 1 ms earlier",
		      r->time_ms - 1);
}

static void require(const struct restore_request *r, int err)
{
	if (err != 0)
		fatal(EX_CANTCREAT, "cannot prepare %s/" RESTORE_NEW_DIR ": %s", r->dir,
		      strerror(-err));
}

static int errno_of(int result)
{
	return result < 0 ? -errno : 0;
}

/* Root restores for the server's user. */
static int inherit_owner(int parent_fd, int fd)
{
	struct stat parent;

	if (fstat(parent_fd, &parent) != 0)
		return -errno;
	return geteuid() == 0 ? errno_of(fchown(fd, parent.st_uid, parent.st_gid)) : 0;
}

static int open_or_create_dir(const struct restore_request *r, int parent_fd, const char *name)
{
	require(r, mkdirat(parent_fd, name, 0750) == 0 || errno == EEXIST ? 0 : -errno);
	const int fd = log_open_name(parent_fd, name, O_RDONLY | O_DIRECTORY);

	require(r, fd < 0 ? fd : inherit_owner(parent_fd, fd));
	return fd;
}

int stage_open(const struct restore_request *request, int dir_fd)
{
	struct stat dir, wal;

	refuse_repetition(request);
	if (fstat(dir_fd, &dir) == 0 && fstatat(dir_fd, LOG_DIR, &wal, AT_SYMLINK_NOFOLLOW) == 0 &&
	    (!S_ISDIR(wal.st_mode) || wal.st_dev != dir.st_dev))
		fatal(EX_CANTCREAT,
		      "%s/" LOG_DIR " is a symlink or a mount point, which a restore cannot "
		      "replace. Link or mount the whole data directory instead",
		      request->dir);
	const int fd = open_or_create_dir(request, dir_fd, RESTORE_NEW_DIR);

	if (flock(fd, LOCK_EX | LOCK_NB) != 0)
		fatal(EX_TEMPFAIL, "%s is in use by another restore", request->dir);
	require(request, log_remove_tree(fd, LOG_DIR));
	return fd;
}

static void write_order(const struct restore_request *r, int stage_fd, unsigned only_node_id)
{
	const struct restore_order order = { restored_cluster_id(r), clock_real_ms(),
					     only_node_id };

	(void)unlinkat(stage_fd, RESTORE_PROPOSAL_NAME, 0);
	const int fd = log_open_name(stage_fd, RESTORE_PROPOSAL_NAME, O_WRONLY | O_CREAT | O_EXCL);

	require(r, fd < 0 ? fd : inherit_owner(stage_fd, fd));
	require(r, io_write_all(fd, &order, sizeof(order)));
	require(r, errno_of(fsync(fd)));
	close(fd);
}

void stage_commit(const struct restore_request *request, int dir_fd, int stage_fd,
		  unsigned only_node_id)
{
	close(open_or_create_dir(request, stage_fd, LOG_DIR));
	write_order(request, stage_fd, only_node_id);
	/* An earlier restore that is still pending goes in one step, so no part is installed. */
	require(request, log_remove_new_dir(stage_fd));
	if (renameat(dir_fd, RESTORE_READY_DIR, stage_fd, LOG_NEW_DIR) == 0)
		require(request, log_remove_new_dir(stage_fd));
	require(request, errno_of(fsync(stage_fd)));
	require(request, errno_of(renameat(dir_fd, RESTORE_NEW_DIR, dir_fd, RESTORE_READY_DIR)));
	require(request, errno_of(fsync(dir_fd)));
}
