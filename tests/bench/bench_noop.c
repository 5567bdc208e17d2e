/* A server that does no work: it reads, and writes the same reply for every REQUEST_BYTES that a
 * client has sent. Its throughput is what the kernel and the load generator allow a server that
 * has one thread and sleeps in epoll.
 *
 *   bench_noop REQUEST_BYTES <reply      prints its port on 127.0.0.1, then serves until killed
 */
#include <arpa/inet.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/base/panic.h"

enum { READ_BYTES = 64 << 10, EVENTS = 64, FDS_MAX = 1024 };

static struct buf reply;
static size_t request_bytes;
static size_t received[FDS_MAX]; /* of the current request */

static void watch(int poll, int fd)
{
	struct epoll_event e = { .events = EPOLLIN, .data.fd = fd };
	if (epoll_ctl(poll, EPOLL_CTL_ADD, fd, &e) < 0)
		fatal(EX_OSERR, "epoll_ctl: %s", strerror(errno));
}

static int listen_on_loopback(void)
{
	struct sockaddr_in at = { .sin_family = AF_INET, .sin_addr = { htonl(INADDR_LOOPBACK) } };
	socklen_t len = sizeof(at);
	int fd = socket(AF_INET, SOCK_STREAM, 0), yes = 1;
	if (fd < 0 || setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &yes, sizeof(yes)) < 0 ||
	    bind(fd, (struct sockaddr *)&at, len) < 0 || listen(fd, FDS_MAX) < 0 ||
	    getsockname(fd, (struct sockaddr *)&at, &len) < 0)
		fatal(EX_OSERR, "cannot listen: %s", strerror(errno));
	printf("%u\n", ntohs(at.sin_port));
	fflush(stdout);
	return fd;
}

static void accept_client(int poll, int listener)
{
	int fd = accept(listener, NULL, NULL);
	if (fd < 0 || fd >= FDS_MAX)
		fatal(EX_OSERR, "cannot accept another client");
	received[fd] = 0;
	watch(poll, fd);
}

static void serve(int fd)
{
	static char input[READ_BYTES];
	ssize_t n = recv(fd, input, sizeof(input), 0);
	if (n <= 0) {
		close(fd);
		return;
	}
	for (received[fd] += (size_t)n; received[fd] >= request_bytes;
	     received[fd] -= request_bytes) {
		if (send(fd, reply.data, reply.len, MSG_NOSIGNAL) != (ssize_t)reply.len)
			fatal(EX_IOERR, "send: %s", strerror(errno));
	}
}

int main(int argc, char **argv)
{
	struct epoll_event events[EVENTS];
	char chunk[4096];
	request_bytes = argc == 2 ? strtoul(argv[1], NULL, 10) : 0;
	if (request_bytes == 0)
		fatal(EX_USAGE, "usage: bench_noop REQUEST_BYTES <reply");
	for (size_t n; (n = fread(chunk, 1, sizeof(chunk), stdin)) > 0;)
		buf_append(&reply, chunk, n);
	int listener = listen_on_loopback(), poll = epoll_create1(EPOLL_CLOEXEC);
	watch(poll, listener);
	for (;;) {
		int n = epoll_wait(poll, events, EVENTS, -1);
		for (int i = 0; i < n; i++) {
			if (events[i].data.fd == listener)
				accept_client(poll, listener);
			else
				serve(events[i].data.fd);
		}
	}
}
