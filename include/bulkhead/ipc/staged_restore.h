/* How `bulkheadctl cluster restore` hands restored data to the next start of the server (ADR 124).
 * Both directories are in the data directory, and hold a LOG_DIR and the order. */
#ifndef BULKHEAD_IPC_STAGED_RESTORE_H
#define BULKHEAD_IPC_STAGED_RESTORE_H

#include <errno.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <unistd.h>

#define RESTORE_NEW_DIR "restore.new"     /* servers ignore it */
#define RESTORE_READY_DIR "restore.ready" /* the same, once it is complete */
#define RESTORE_ORDER_NAME "order"
/* The order is written under this name. The server that restarts for it renames it, or bulkheadctl
 * if none runs. So a command that is killed leaves nothing pending. */
#define RESTORE_PROPOSAL_NAME "order.proposed"
/* A restore is pending exactly while this file exists. */
#define RESTORE_ORDER_PATH RESTORE_READY_DIR "/" RESTORE_ORDER_NAME
/* The admin request that restarts a running server for it. With " --check" it only tests. */
#define ADMIN_INSTALL_RESTORE "install-restore"

#define RESTORE_SUBSTITUTE_ADVICE \
	"Use this node's own archive; or --empty, if the other members' archives together " \
	"have all data; or add --accept-data-loss"

struct restore_order {
	uint64_t cluster_id;   /* of the restored cluster */
	uint64_t staged_ms;    /* wall clock; it names the directory that keeps the old files */
	uint64_t only_node_id; /* whose incomplete copy the data is; 0: any node may take it */
};

/* Makes the staged restore in that data directory pending. Returns 0 or a negative errno. Blocks on
 * the disk. */
static inline int restore_confirm(int dir_fd)
{
	const int fd =
		openat(dir_fd, RESTORE_READY_DIR, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);

	if (fd < 0)
		return -errno;
	const int err =
		renameat(fd, RESTORE_PROPOSAL_NAME, fd, RESTORE_ORDER_NAME) == 0 && fsync(fd) == 0
			? 0
			: -errno;

	close(fd);
	return err;
}

#endif
