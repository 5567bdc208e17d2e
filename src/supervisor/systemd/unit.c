#include "systemd/systemd-local.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "bulkhead/base/io.h"
#include "bulkhead/base/log.h"
#include "bulkhead/ipc/service.h"
#include "bulkhead/supervisor/notify.h"

const char *unit_write_hint(int error)
{
	if (!notify_is_on() || (error != EROFS && error != EACCES))
		return "";
	return "; the service can write only to its own directories and to those in "
	       "ReadWritePaths= (systemctl edit bulkhead) that belong to its user";
}

void unit_link_dir(const struct supervisor *sup)
{
	const char *state = notify_is_on() ? getenv("STATE_DIRECTORY") : NULL;
	int fd = state ? open(state, O_PATH | O_DIRECTORY | O_CLOEXEC) : -1;

	if (fd < 0)
		return;
	(void)unlinkat(fd, SERVICE_DIR_LINK, 0);
	if (!io_is_same_file(fd, sup->node.dir_fd) &&
	    symlinkat(sup->node.dir, fd, SERVICE_DIR_LINK) != 0)
		log_warn("cannot create %s/" SERVICE_DIR_LINK ": %m; bulkheadctl needs --dir %s",
			 state, sup->node.dir);
	close(fd);
}
