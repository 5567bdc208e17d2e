#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/log/names.h"
#include "bulkhead/mesh/file.h"

#include "jobs-local.h"

static int file = -1, redo_file = -1, spill_file = -1;

static int open_file(const struct node *node, const char *name)
{
	const int flags = O_RDWR | O_CLOEXEC | O_NOFOLLOW;
	int fd = openat(node->dir_fd, name, flags);

	if (fd >= 0)
		return fd;
	if (errno == ENOENT)
		fd = openat(node->dir_fd, name, flags | O_CREAT, 0600);
	if (fd < 0 || fsync(node->dir_fd) != 0)
		fatal(EX_CANTCREAT, "cannot open %s/%s: %m", node->dir, name);
	return fd;
}

void rollback_file_open(const struct node *node)
{
	if (!cluster_mode(&node->settings).is_member)
		return;
	file = open_file(node, ROLLBACK_FILE_NAME);
	redo_file = open_file(node, REDO_FILE_NAME);
	spill_file = log_open_unnamed_spill(node->dir_fd);
}

bool rollback_file_is_in_use(void)
{
	struct stat st;

	return file >= 0 && ((fstat(file, &st) == 0 && st.st_size > 0) ||
			     (fstat(redo_file, &st) == 0 && st.st_size > 0));
}

void rollback_file_greet(const struct node *node)
{
	if (file < 0)
		return;
	role_send(node, ROLE_GOSSIP, 0, CONTROL_ROLLBACK_FILE, NULL, 0, file);
	role_send(node, ROLE_GOSSIP, 0, CONTROL_ROLLBACK_FILE, NULL, 0, redo_file);
	if (spill_file >= 0)
		role_send(node, ROLE_GOSSIP, 0, CONTROL_SPILL_FILE, NULL, 0, spill_file);
}
