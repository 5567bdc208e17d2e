/* libev leaves a descriptor in its epoll set until it gets an unwanted event for it. A listener
 * would go on waking this process for connections that another one accepts first. And an event for
 * a socket that has been closed only here would make libev rebuild the whole set, which takes a
 * system call for each client and aborts if no descriptor is available. */
#include "bulkhead/net/loop.h"

#include <errno.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "bulkhead/base/panic.h"

/* libev does not reveal its descriptor. -1: the loop has none. */
static int epoll_fd = -1;

/* libev would call perror(3), whose dup(2) the sandbox reports in place of the cause. */
static void on_system_error(const char *call)
{
	panic("%s: %s", call, strerror(errno));
}

struct ev_loop *loop_create(void)
{
	const int lowest_free = epoll_create1(EPOLL_CLOEXEC);

	if (lowest_free >= 0)
		close(lowest_free);
	ev_set_syserr_cb(on_system_error);
	struct ev_loop *loop = ev_default_loop(EVFLAG_AUTO | EVFLAG_NOENV);

	if (!loop)
		fatal(EX_OSERR, "cannot create the event loop");
	if (ev_backend(loop) == EVBACKEND_EPOLL)
		epoll_fd = lowest_free;
	return loop;
}

void loop_unwatch(struct ev_io *io)
{
	ev_io_stop(EV_DEFAULT, io);
	ev_io_set(io, io->fd, io->events); /* makes a start register it again */

	/* A rebuilt set can have a lower number. On other files the call fails without effect. */
	for (int fd = epoll_fd; fd >= 0; fd--) {
		if (epoll_ctl(fd, EPOLL_CTL_DEL, io->fd, NULL) == 0) {
			epoll_fd = fd;
			return;
		}
		if (errno == ENOENT && fd == epoll_fd)
			return;
	}
}

/* libev has no edge-triggered watchers, and tags each descriptor in a way of its own. A
 * level-triggered eventfd has an event until it is read, and that event shows the tag.
 *
 * If libev rebuilds its set, the event is level-triggered, and repeats until the next check. */
bool loop_mutes(const struct ev_io *io)
{
	enum { CHECK_EVERY = 256, EVENTS = 64 };
	static unsigned calls;
	static bool is_on_edge;

	if (++calls % CHECK_EVERY != 0)
		return is_on_edge;
	struct epoll_event events[EVENTS];
	int n = epoll_wait(epoll_fd, events, EVENTS, 0);

	is_on_edge &= n >= 0;
	while (n-- > 0) {
		events[n].events = EPOLLIN | EPOLLET;
		if ((uint32_t)events[n].data.u64 == (uint32_t)io->fd)
			is_on_edge = epoll_ctl(epoll_fd, EPOLL_CTL_MOD, io->fd, &events[n]) == 0;
	}
	return is_on_edge;
}
