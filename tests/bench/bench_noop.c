/* A server that does no work: it reads, and writes the same reply for every REQUEST_BYTES that a
 * client has sent. Its throughput is what the kernel and the load generator allow a server that
 * has one thread and sleeps in epoll.
 *
 *   bench_noop REQUEST_BYTES [EXCHANGES] <reply
 *
 * It prints its port on 127.0.0.1, then serves until killed. With EXCHANGES it has Bulkhead's
 * processes, for one client: it polls, and wakes a worker for each request. Unless EXCHANGES is 0
 * it wakes two, which ask and answer each other that often.
 */
#include <arpa/inet.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <sched.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/base/panic.h"

enum { READ_BYTES = 64 << 10, EVENTS = 64, FDS_MAX = 1024 };

static struct buf reply;
static size_t request_bytes;
static size_t received[FDS_MAX]; /* of the current request */

static struct worker {
	_Alignas(64) _Atomic uint64_t steps;
	_Alignas(64) _Atomic uint64_t requests;
	int bell;
} *workers;
static unsigned worker_count;

static void await_count(const _Atomic uint64_t *count, uint64_t wanted)
{
	enum { LOOKS_PER_YIELD = 1000 };
	for (unsigned looks = 1; *count < wanted; looks++) {
		if (looks % LOOKS_PER_YIELD == 0)
			(void)sched_yield();
	}
}

static _Noreturn void work(unsigned index, uint64_t exchanges)
{
	struct worker *own = &workers[index];
	eventfd_t rings;
	(void)prctl(PR_SET_PDEATHSIG, SIGKILL);
	while (eventfd_read(own->bell, &rings) == 0) {
		for (uint64_t i = 0; i < exchanges; i++) {
			await_count(&workers[1 - index].steps, own->steps + index);
			own->steps++;
		}
		own->requests++;
	}
	fatal(EX_OSERR, "eventfd_read: %s", strerror(errno));
}

static void start_workers(uint64_t exchanges)
{
	worker_count = exchanges > 0 ? 2 : 1;
	workers = mmap(NULL, worker_count * sizeof(*workers), PROT_READ | PROT_WRITE,
		       MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	if (workers == MAP_FAILED)
		fatal(EX_OSERR, "mmap: %s", strerror(errno));
	for (unsigned i = 0; i < worker_count; i++) {
		workers[i].bell = eventfd(0, EFD_CLOEXEC);
		const pid_t child = workers[i].bell < 0 ? -1 : fork();
		if (child < 0)
			fatal(EX_OSERR, "cannot start a worker: %s", strerror(errno));
		if (child == 0)
			work(i, exchanges);
	}
}

static void ask_workers(void)
{
	static uint64_t requests;
	requests++;
	for (unsigned i = 0; i < worker_count; i++)
		(void)eventfd_write(workers[i].bell, 1);
	for (unsigned i = 0; i < worker_count; i++)
		await_count(&workers[i].requests, requests);
}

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
		ask_workers();
		if (send(fd, reply.data, reply.len, MSG_NOSIGNAL) != (ssize_t)reply.len)
			fatal(EX_IOERR, "send: %s", strerror(errno));
	}
}

int main(int argc, char **argv)
{
	struct epoll_event events[EVENTS];
	char chunk[4096];
	request_bytes = argc == 2 || argc == 3 ? strtoul(argv[1], NULL, 10) : 0;
	if (request_bytes == 0)
		fatal(EX_USAGE, "usage: bench_noop REQUEST_BYTES [EXCHANGES] <reply");
	for (size_t n; (n = fread(chunk, 1, sizeof(chunk), stdin)) > 0;)
		buf_append(&reply, chunk, n);
	if (argc == 3)
		start_workers(strtoull(argv[2], NULL, 10));
	int listener = listen_on_loopback(), poll = epoll_create1(EPOLL_CLOEXEC);
	watch(poll, listener);
	for (;;) {
		int n = epoll_wait(poll, events, EVENTS, worker_count > 0 ? 0 : -1);
		if (n == 0)
			(void)sched_yield();
		for (int i = 0; i < n; i++) {
			if (events[i].data.fd == listener)
				accept_client(poll, listener);
			else
				serve(events[i].data.fd);
		}
	}
}
