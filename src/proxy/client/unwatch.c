/* libev leaves a descriptor in its epoll set until it gets an unwanted event for it. A listener
 * would go on waking this process for connections that another one accepts first. And an event for
 * a socket that has been closed only here would make libev rebuild the whole set. */
#include "client/unwatch.h"

#include <sys/epoll.h>

#include "proxy.h"

static bool remove_from(int epoll_fd, int fd)
{
	return epoll_ctl(epoll_fd, EPOLL_CTL_DEL, fd, NULL) == 0;
}

/* libev does not reveal its descriptor. That is older, and so lower, than the doorbell, and the
 * call fails without effect on every other one. */
void unwatch(struct ev_io *reader)
{
	static int epoll_fd = -1;

	ev_io_stop(proxy.loop, reader);
	ev_io_set(reader, reader->fd, EV_READ); /* makes a start register it again */
	if (remove_from(epoll_fd, reader->fd))
		return;
	for (int fd = proxy.own_bell - 1; fd >= 0; fd--) {
		if (remove_from(fd, reader->fd)) {
			epoll_fd = fd;
			return;
		}
	}
}
