#include "cluster/rollback_file.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/log/names.h"

static int file = -1, undo_file = -1, spill_file = -1;

static int open_file(const struct supervisor *sup, const char *name)
{
	const int flags = O_RDWR | O_CLOEXEC | O_NOFOLLOW;
	int fd = openat(sup->node.dir_fd, name, flags);

	if (fd >= 0)
		return fd;
	if (errno == ENOENT)
		fd = openat(sup->node.dir_fd, name, flags | O_CREAT, 0600);
	if (fd < 0 || fsync(sup->node.dir_fd) != 0)
		fatal(EX_CANTCREAT, "cannot open %s/%s: %m", sup->node.dir, name);
	return fd;
}

void rollback_file_open(const struct supervisor *sup)
{
	if (!cluster_mode(&sup->node.settings).is_member)
		return;
	file = open_file(sup, ROLLBACK_FILE_NAME);
	undo_file = open_file(sup, UNDO_FILE_NAME);
	spill_file = log_open_unnamed_spill(sup->node.dir_fd);
}

bool rollback_file_is_in_use(void)
{
	struct stat st;

	return file >= 0 && fstat(file, &st) == 0 && st.st_size > 0;
}

void rollback_file_greet(struct slot *gossip)
{
	if (file < 0)
		return;
	channel_send(&gossip->channel, CONTROL_ROLLBACK_FILE, NULL, 0, file);
	channel_send(&gossip->channel, CONTROL_ROLLBACK_FILE, NULL, 0, undo_file);
	if (spill_file >= 0)
		channel_send(&gossip->channel, CONTROL_SPILL_FILE, NULL, 0, spill_file);
}
