/* Waiting for descriptors. Each call asks the kernel without a timeout. If nothing is ready, it
 * registers an epoll instance in the world's, and passes the turn. poll() uses an instance that is
 * private to the thread, because two processes can have the same file under the same number. */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <sys/epoll.h>
#include <sys/select.h>
#include <unistd.h>

#include "world.h"

static THREAD_LOCAL int private_epoll;

void poll_forget(void)
{
	if (private_epoll != 0)
		close(private_epoll);
	private_epoll = 0;
}

static void open_private_epoll(void)
{
	const int fd = (int)OWN_CALL(epoll_create1, EPOLL_CLOEXEC);

	private_epoll = (int)OWN_CALL(fcntl, fd, F_DUPFD_CLOEXEC, FIRST_PRIVATE_FD);
	if (private_epoll < 0)
		sim_fail("cannot create an epoll instance");
	close(fd);
}

/* Returns false at a signal. */
static bool await_epoll(int fd, uint64_t due_ns)
{
	struct epoll_event event = { .events = EPOLLIN | EPOLLONESHOT,
				     .data.u32 = (uint32_t)(self - world->task) };

	if (epoll_ctl(WORLD_EPOLL_FD, EPOLL_CTL_MOD, fd, &event) != 0 &&
	    epoll_ctl(WORLD_EPOLL_FD, EPOLL_CTL_ADD, fd, &event) != 0)
		sim_fail("cannot register an epoll instance");
	return task_wait(due_ns);
}

static uint64_t deadline_of(int timeout_ms)
{
	return timeout_ms < 0 ? NEVER : clock_after((uint64_t)timeout_ms * MS);
}

static int epoll_until(int fd, struct epoll_event *events, int max, uint64_t due_ns)
{
	int n;

	task_step(SYSTEM_CALL_NS);
	while ((n = REAL(epoll_wait)(fd, events, max, 0)) == 0 && world->c.now_ns < due_ns) {
		if (!await_epoll(fd, due_ns)) {
			errno = EINTR;
			return -1;
		}
	}
	return n;
}

REPLACE(int, epoll_wait, int fd, struct epoll_event *events, int max, int timeout_ms)
{
	if (!self)
		return REAL(epoll_wait)(fd, events, max, timeout_ms);
	return epoll_until(fd, events, max, deadline_of(timeout_ms));
}

/* For the driver, whose timers are finer than milliseconds. It can return early. */
EXPORT void sim_await_epoll(int fd, uint64_t due_ns);
void sim_await_epoll(int fd, uint64_t due_ns)
{
	await_epoll(fd, due_ns);
}

/* POLLIN and the like have the values of EPOLLIN and the like. A descriptor can be listed twice. */
static void change_private_epoll(int operation, const struct pollfd *fds, nfds_t count)
{
	for (nfds_t i = 0; i < count; i++) {
		struct epoll_event event = { 0 };

		for (nfds_t j = i; j < count; j++)
			event.events |= fds[j].fd == fds[i].fd ? (uint16_t)fds[j].events : 0;
		epoll_ctl(private_epoll, operation, fds[i].fd, &event);
	}
}

static int poll_now(struct pollfd *fds, nfds_t count)
{
	struct timespec no_time = { 0 };

	return (int)OWN_CALL(ppoll, (long)fds, (long)count, (long)&no_time);
}

static int poll_until(struct pollfd *fds, nfds_t count, uint64_t due_ns)
{
	int n;

	task_step(SYSTEM_CALL_NS);
	while ((n = poll_now(fds, count)) == 0 && world->c.now_ns < due_ns) {
		if (private_epoll == 0)
			open_private_epoll();
		change_private_epoll(EPOLL_CTL_ADD, fds, count);
		const bool is_interrupted = !await_epoll(private_epoll, due_ns);

		change_private_epoll(EPOLL_CTL_DEL, fds, count);
		if (is_interrupted) {
			errno = EINTR;
			return -1;
		}
	}
	return n;
}

bool poll_await(int fd, short events, uint64_t due_ns)
{
	const int n = poll_until(&(struct pollfd){ .fd = fd, .events = events }, 1, due_ns);

	if (n == 0)
		errno = EAGAIN;
	return n > 0;
}

REPLACE(int, poll, struct pollfd *fds, nfds_t count, int timeout_ms)
{
	if (!self)
		return REAL(poll)(fds, count, timeout_ms);
	ASK_FILTER(REAL(poll)(NULL, 0, 0));
	return poll_until(fds, count, deadline_of(timeout_ms));
}

REPLACE(int, ppoll, struct pollfd *fds, nfds_t count, const struct timespec *timeout,
	const sigset_t *blocked)
{
	if (blocked)
		sim_fail("ppoll with a signal mask is not simulated");
	ASK_FILTER(REAL(ppoll)(NULL, 0, &(struct timespec){ 0 }, NULL));
	return poll_until(fds, count, timeout ? clock_after(timespec_ns(timeout)) : NEVER);
}

static int event_if_in(const fd_set *set, int fd, int event)
{
	return set && FD_ISSET(fd, set) ? event : 0;
}

REPLACE(int, select, int limit, fd_set *in, fd_set *out, fd_set *urgent, struct timeval *timeout)
{
	struct pollfd fds[FD_SETSIZE];
	nfds_t count = 0;

	if (!self)
		return REAL(select)(limit, in, out, urgent, timeout);
	for (int fd = 0; fd < limit; fd++) {
		const int events = event_if_in(in, fd, POLLIN) | event_if_in(out, fd, POLLOUT) |
				   event_if_in(urgent, fd, POLLPRI);

		if (events != 0)
			fds[count++] = (struct pollfd){ .fd = fd, .events = (short)events };
	}
	if (poll_until(fds, count, timeout ? clock_after(timeval_ns(timeout)) : NEVER) < 0)
		return -1;
	return REAL(select)(limit, in, out, urgent, &(struct timeval){ 0 });
}
