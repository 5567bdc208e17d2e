/* The last thread of a dying process frees the page tables, which takes long for a large shard, and
 * closes its descriptors only afterwards. With two descriptor tables, one of them closes early:
 * either the control socket or this pipe.
 */
#include "worker-local.h"

#include <poll.h>
#include <unistd.h>

#include "bulkhead/base/thread.h"

static void *hold(void *arg)
{
	unsigned fd = *(const unsigned *)arg;
	/* If this fails, the pipe closes at once, and the supervisor relies on waitid(2). */
	if (close_range(fd + 1, ~0u, CLOSE_RANGE_UNSHARE) == 0)
		(void)close_range(0, fd - 1, 0);
	thread_ready();
	while (poll(NULL, 0, -1) != 0)
		;
	return NULL;
}

void exit_pipe_hold(int fd)
{
	unsigned number = (unsigned)fd;
	thread_start("exit-pipe", hold, &number);
	close(fd);
}
