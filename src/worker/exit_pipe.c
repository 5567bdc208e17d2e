/* The last thread of a dying process frees the page tables, which takes long for a large shard, and
 * closes its descriptors only afterwards. With two descriptor tables, one of them closes early:
 * either the control socket or this pipe.
 */
#include "exit_pipe.h"

#include <poll.h>
#include <unistd.h>

#include "wal/log.h"

struct holder {
	unsigned fd;
	_Atomic bool has_begun;
};

static void *hold(void *arg)
{
	struct holder *holder = arg;
	/* If this fails, the pipe closes at once, and the supervisor relies on waitid(2). */
	if (close_range(holder->fd + 1, ~0u, CLOSE_RANGE_UNSHARE) == 0)
		(void)close_range(0, holder->fd - 1, 0);
	atomic_store_explicit(&holder->has_begun, true, memory_order_release);
	while (poll(NULL, 0, -1) != 0)
		;
	return NULL;
}

void exit_pipe_hold(int fd)
{
	static struct holder holder;
	holder.fd = (unsigned)fd;
	log_start_thread(hold, &holder, &holder.has_begun);
	close(fd);
}
