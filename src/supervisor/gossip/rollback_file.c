#include "gossip/rollback_file.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/log/names.h"

#define FILE_NAME ROLLBACK_FILE_NAME

static int file = -1, spill_file = -1;

void rollback_file_open(const struct supervisor *sup)
{
	const int flags = O_RDWR | O_CLOEXEC | O_NOFOLLOW;

	if (!cluster_mode(&sup->settings).is_member)
		return;
	spill_file = log_open_unnamed_spill(sup->dir_fd);
	file = openat(sup->dir_fd, FILE_NAME, flags);
	if (file >= 0)
		return;
	if (errno == ENOENT)
		file = openat(sup->dir_fd, FILE_NAME, flags | O_CREAT, 0600);
	if (file < 0 || fsync(sup->dir_fd) != 0)
		fatal(EX_CANTCREAT, "cannot open %s/" FILE_NAME ": %m", sup->dir);
}

bool rollback_file_is_in_use(void)
{
	struct stat st;

	return file >= 0 && fstat(file, &st) == 0 && st.st_size > 0;
}

void rollback_file_greet(struct slot *gossip)
{
	if (file >= 0)
		channel_send(&gossip->channel, CONTROL_ROLLBACK_FILE, NULL, 0, file);
	if (spill_file >= 0)
		channel_send(&gossip->channel, CONTROL_SPILL_FILE, NULL, 0, spill_file);
}
