/* An open-loop load generator: it sends on a fixed schedule whether or not replies arrive, and
 * measures each request from the time at which it was due.
 *
 *   bench_open_loop PORT RATE TAG...
 *
 * Each TAG has its own connection, which sends RATE times a second INCR to keys with that hash
 * tag. A request fails if it gets an error, if its connection breaks, or if it is due while the
 * server refuses connections. When standard input ends, the program waits for the open requests
 * and prints one line per request: tag index, due time (monotonic us), latency (us), failed (0, 1).
 */
#include <arpa/inet.h>
#include <errno.h>
#include <inttypes.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/base/clock.h"
#include "bulkhead/base/panic.h"

enum { STREAMS_MAX = 64, KEYS = 1000, RECONNECT_US = 5000, DRAIN_US = 5000000 };

struct result {
	uint64_t latency_us;
	bool has_failed;
};

struct stream {
	const char *tag;
	int fd; /* -1: not connected */
	uint64_t first_us, connected_us;
	uint64_t sent, answered; /* requests; number n is due at first_us + n * period_us */
	bool is_in_line, is_error;
	struct buf out, results;
};

static struct stream streams[STREAMS_MAX];
static unsigned stream_count;
static uint64_t period_us;
static struct sockaddr_in server = { .sin_family = AF_INET };

static uint64_t now_us(void)
{
	return clock_mono_ns() / 1000;
}

static uint64_t due_us(const struct stream *s, uint64_t request)
{
	return s->first_us + request * period_us;
}

static void complete(struct stream *s, bool has_failed)
{
	const struct result r = { now_us() - due_us(s, s->answered++), has_failed };

	buf_append(&s->results, &r, sizeof(r));
}

static void disconnect(struct stream *s)
{
	if (s->fd >= 0)
		close(s->fd);
	s->fd = -1;
	s->is_in_line = false;
	buf_clear(&s->out);
	while (s->answered < s->sent)
		complete(s, true);
}

static void reconnect(struct stream *s)
{
	const int on = 1;

	s->connected_us = now_us();
	s->fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
	if (s->fd < 0)
		fatal(EX_OSERR, "socket: %m");
	setsockopt(s->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
	if (connect(s->fd, (struct sockaddr *)&server, sizeof(server)) != 0 && errno != EINPROGRESS)
		disconnect(s);
}

static void queue_due(struct stream *s)
{
	const uint64_t now = now_us();

	if (s->fd < 0 && now - s->connected_us >= RECONNECT_US)
		reconnect(s);
	for (; due_us(s, s->sent) <= now; s->sent++)
		buf_printf(&s->out, "*2\r\n$4\r\nINCR\r\n$%zu\r\n{%s}%04u\r\n", strlen(s->tag) + 6,
			   s->tag, (unsigned)(s->sent % KEYS));
}

static void transmit(struct stream *s)
{
	ssize_t n = s->out.len > 0 ? send(s->fd, s->out.data, s->out.len, MSG_NOSIGNAL) : 0;

	if (n > 0)
		buf_consume(&s->out, (size_t)n);
	else if (n < 0 && errno != EAGAIN)
		disconnect(s);
}

/* Every reply to INCR is one line. */
static void receive(struct stream *s)
{
	static char bytes[65536];
	ssize_t n = read(s->fd, bytes, sizeof(bytes));

	if (n == 0 || (n < 0 && errno != EAGAIN))
		disconnect(s);
	for (ssize_t i = 0; i < n; i++) {
		if (!s->is_in_line)
			s->is_error = bytes[i] != ':';
		s->is_in_line = bytes[i] != '\n';
		if (!s->is_in_line && s->answered < s->sent)
			complete(s, s->is_error);
	}
}

/* Sends, and receives until the next request is due. Returns true if standard input has ended. */
static bool exchange(bool is_sending)
{
	struct pollfd waits[STREAMS_MAX + 1];
	uint64_t next = now_us() + period_us, now;
	struct timespec timeout = { 0 };

	for (unsigned i = 0; i < stream_count; i++) {
		struct stream *s = &streams[i];

		if (is_sending)
			queue_due(s);
		transmit(s);
		if (is_sending && due_us(s, s->sent) < next)
			next = due_us(s, s->sent);
		waits[i] = (struct pollfd){ .fd = s->fd, .events = POLLIN };
	}
	waits[stream_count] = (struct pollfd){ is_sending ? STDIN_FILENO : -1, POLLIN, 0 };
	now = now_us();
	timeout.tv_nsec = next > now ? (long)(next - now) * 1000 : 0;
	(void)ppoll(waits, stream_count + 1, &timeout, NULL);
	for (unsigned i = 0; i < stream_count; i++) {
		if (waits[i].revents)
			receive(&streams[i]);
	}
	return waits[stream_count].revents != 0;
}

static void drain(void)
{
	const uint64_t deadline = now_us() + DRAIN_US;

	for (struct stream *s = streams; s < streams + stream_count; s++) {
		while (s->answered < s->sent && now_us() < deadline)
			(void)exchange(false);
		disconnect(s);
	}
}

int main(int argc, char **argv)
{
	unsigned long rate = argc > 3 ? strtoul(argv[2], NULL, 10) : 0;

	if (rate < 2 || rate > 1000000 || argc - 3 > STREAMS_MAX)
		fatal(EX_USAGE, "usage: bench_open_loop PORT RATE TAG...");
	server.sin_port = htons((uint16_t)strtoul(argv[1], NULL, 10));
	server.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
	period_us = 1000000 / rate;
	stream_count = (unsigned)argc - 3;
	prctl(PR_SET_TIMERSLACK, 1);
	for (uint64_t i = 0, start = now_us(); i < stream_count; i++)
		streams[i] = (struct stream){ .tag = argv[3 + i],
					      .fd = -1,
					      .first_us = start + i * period_us / stream_count };
	while (!exchange(true))
		;
	drain();
	for (unsigned i = 0; i < stream_count; i++) {
		const struct result *r = (const void *)streams[i].results.data;

		for (uint64_t n = 0; n < streams[i].answered; n++)
			printf("%u %" PRIu64 " %" PRIu64 " %d\n", i, due_us(&streams[i], n),
			       r[n].latency_us, r[n].has_failed);
	}
	return 0;
}
