/* Reading and writing. On a blocking descriptor, a call waits until the kernel would not block it.
 * A signal restarts the call, as with SA_RESTART. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include <unistd.h>

#include "world.h"

static bool blocks(int fd, int flags)
{
	return self && !(flags & MSG_DONTWAIT) && !(fcntl(fd, F_GETFL) & O_NONBLOCK);
}

/* Returns false at the socket's timeout. */
static bool await_ready(int fd, short events)
{
	struct timeval timeout = { 0 };
	socklen_t len = sizeof(timeout);

	OWN_CALL(getsockopt, fd, SOL_SOCKET, events == POLLIN ? SO_RCVTIMEO : SO_SNDTIMEO,
		 (long)&timeout, (long)&len);
	const uint64_t ns = timeval_ns(&timeout);
	const uint64_t due_ns = ns != 0 ? clock_after(ns) : NEVER;

	while (!poll_await(fd, events, due_ns)) {
		if (errno != EINTR)
			return false;
	}
	return true;
}

static bool await_input(int fd, int flags)
{
	if (blocks(fd, flags))
		return await_ready(fd, POLLIN);
	task_step(SYSTEM_CALL_NS);
	return true;
}

REPLACE(ssize_t, read, int fd, void *to, size_t bytes)
{
	return await_input(fd, 0) ? REAL(read)(fd, to, bytes) : -1;
}

REPLACE(ssize_t, recv, int fd, void *to, size_t bytes, int flags)
{
	return await_input(fd, flags) ? REAL(recv)(fd, to, bytes, flags) : -1;
}

REPLACE(ssize_t, recvmsg, int fd, struct msghdr *message, int flags)
{
	return await_input(fd, flags) ? REAL(recvmsg)(fd, message, flags) : -1;
}

REPLACE(int, eventfd_read, int fd, eventfd_t *ret)
{
	return await_input(fd, 0) ? REAL(eventfd_read)(fd, ret) : -1;
}

REPLACE(int, eventfd_write, int fd, eventfd_t value)
{
	task_step(SYSTEM_CALL_NS);
	return REAL(eventfd_write)(fd, value);
}

/* A blocking call can send a part here, as it can when a signal interrupts it. */
static ssize_t send_message(int fd, const struct msghdr *message, int flags)
{
	ssize_t n;

	if (!self)
		return REAL(sendmsg)(fd, message, flags);
	task_step(SYSTEM_CALL_NS);
	do
		n = OWN_CALL(sendmsg, fd, (long)message, flags | MSG_DONTWAIT);
	while (n < 0 && errno == EAGAIN && blocks(fd, flags) && await_ready(fd, POLLOUT));
	if (n < 0 && errno == EPIPE && network_discards_send(fd)) {
		n = 0;
		for (size_t i = 0; i < message->msg_iovlen; i++)
			n += (ssize_t)message->msg_iov[i].iov_len;
	}
	return n;
}

static ssize_t send_bytes(int fd, void *from, size_t bytes, int flags)
{
	struct iovec part = { from, bytes };

	return send_message(fd, &(struct msghdr){ .msg_iov = &part, .msg_iovlen = 1 }, flags);
}

REPLACE(ssize_t, sendmsg, int fd, const struct msghdr *message, int flags)
{
	ASK_FILTER(REAL(sendmsg)(fd, NULL, flags));
	return send_message(fd, message, flags);
}

REPLACE(ssize_t, send, int fd, void *from, size_t bytes, int flags)
{
	ASK_FILTER(REAL(send)(-1, from, bytes, flags));
	return send_bytes(fd, from, bytes, flags);
}

/* All processes share one log. Each line begins with the virtual time and the host. */
static void write_log(int fd, const char *text, size_t bytes)
{
	for (const char *end = text + bytes; text < end;) {
		const char *newline = memchr(text, '\n', (size_t)(end - text));
		const int len = (int)((newline ? newline : end) - text);

		dprintf(fd, "%11.6f host %u  %.*s\n", (double)world->c.now_ns / SECOND,
			own_process()->host, len, text);
		text += len + 1;
	}
}

REPLACE(ssize_t, write, int fd, void *from, size_t bytes)
{
	struct stat file;

	if (!self || fstat(fd, &file) != 0)
		return REAL(write)(fd, from, bytes);
	if (S_ISSOCK(file.st_mode))
		return send_bytes(fd, from, bytes, 0);
	task_step(SYSTEM_CALL_NS);
	if (S_ISFIFO(file.st_mode) && blocks(fd, 0)) {
		await_ready(fd, POLLOUT);
		bytes = bytes < PIPE_BUF ? bytes : PIPE_BUF;
	} else if (file.st_dev == world->c.log_device && file.st_ino == world->c.log_inode) {
		write_log(fd, from, bytes);
		return (ssize_t)bytes;
	} else if (disk_has_faults(&file)) {
		const bool appends = fcntl(fd, F_GETFL) & O_APPEND;

		disk_before_write(fd, appends ? file.st_size : lseek(fd, 0, SEEK_CUR), bytes);
	}
	return REAL(write)(fd, from, bytes);
}
