/* A load generator that takes little CPU: each request of a client is the same row of commands, and
 * is over when all of its replies have come.
 *
 *   bench_client PORT CLIENTS REQUESTS REPLIES [NUMBERS] <commands
 *                                              prints: requests/s p50-ms p99-ms errors
 *   bench_client PORT CLIENTS sink <commands   sends them once, reads until killed
 *
 * Options, before PORT and in this order: --ms N begins no request after N milliseconds; --tls uses
 * TLS and does not verify the server.
 *
 * The commands are RESP as it goes over the wire; each "__rand_int__" in them becomes a number
 * below NUMBERS (100000), of twelve digits, another one every time. Each "__same_int__"
 * repeats the number before it.
 */
#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/base/clock.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/base/rand.h"
#include "bulkhead/resp/writer.h"
#include "bulkhead/tls/stream.h"

enum { NUMBERS = 100000, DIGITS = 12, READ_BYTES = 64 << 10, EVENTS = 64 };
static const char placeholder[] = "__rand_int__", repetition[] = "__same_int__";
_Static_assert(sizeof(placeholder) - 1 == DIGITS, "replaced in place");

struct client {
	int fd;
	struct tls_session *tls;
	uint64_t sent_ns;
	unsigned replies_left;
	struct buf in;
	size_t at; /* first byte of `in` that belongs to no complete reply */
	struct resp_skipper skipper;
};

static struct {
	struct buf commands;
	struct place {
		size_t at;
		bool is_new;
	} * places; /* of placeholders */
	size_t place_count;
	struct rng rng;
	struct tls_context *tls;
	unsigned replies;
	uint64_t numbers;
	uint64_t wanted, begun, done, errors;
	uint64_t limit_ns, deadline_ns;
	uint32_t *usec; /* of each request */
} load;

static void find_places(void)
{
	char *p = load.commands.data, *end = p + load.commands.len;
	while ((p = memchr(p, '_', (size_t)(end - p))) != NULL && end - p >= DIGITS) {
		bool is_new = memcmp(p, placeholder, DIGITS) == 0;
		if (!is_new && memcmp(p, repetition, DIGITS) != 0) {
			p++;
			continue;
		}
		load.places =
			mem_realloc(load.places, (load.place_count + 1) * sizeof(*load.places));
		load.places[load.place_count++] =
			(struct place){ (size_t)(p - load.commands.data), is_new };
		p += DIGITS;
	}
}

static void send_request(struct client *c)
{
	uint64_t number = 0;
	for (size_t i = 0; i < load.place_count; i++) {
		char *at = load.commands.data + load.places[i].at + DIGITS;
		if (load.places[i].is_new)
			number = rng_below(&load.rng, load.numbers);
		for (uint64_t n = number; n > 0; n /= 10)
			*--at = (char)('0' + n % 10);
		while (at > load.commands.data + load.places[i].at)
			*--at = '0';
	}
	c->sent_ns = clock_mono_ns();
	c->replies_left = load.replies;
	size_t sent = 0;
	while (sent < load.commands.len) {
		const char *rest = load.commands.data + sent;
		size_t len = load.commands.len - sent;
		ssize_t n = c->tls ? tls_write(c->tls, rest, len) : write(c->fd, rest, len);
		if (n < 0 && errno != EAGAIN)
			fatal(EX_IOERR, "write: %s", strerror(errno));
		sent += n > 0 ? (size_t)n : 0;
	}
	load.begun++;
}

static void request_is_over(struct client *c)
{
	uint64_t now = clock_mono_ns();
	load.usec[load.done++] = (uint32_t)((now - c->sent_ns) / 1000);
	if (load.limit_ns && now >= load.deadline_ns)
		load.wanted = load.begun;
	if (load.begun < load.wanted)
		send_request(c);
}

static void take_replies(struct client *c)
{
	size_t used;
	while (c->at < c->in.len) {
		const char *p = c->in.data + c->at;
		enum resp_read r = resp_skipper_next(&c->skipper, p, c->in.len - c->at, &used);
		if (r == RESP_READ_MORE)
			return;
		if (r == RESP_READ_BAD)
			fatal(EX_PROTOCOL, "the server's reply is not RESP");
		load.errors += *p == '-';
		c->at += used;
		resp_skipper_init(&c->skipper);
		if (c->replies_left > 0 && --c->replies_left == 0)
			request_is_over(c);
	}
	buf_clear(&c->in);
	c->at = 0;
}

static void read_some(struct client *c, bool is_sink)
{
	buf_reserve(&c->in, READ_BYTES);
	char *room = c->in.data + c->in.len;
	ssize_t n = c->tls ? tls_read(c->tls, room, READ_BYTES) : read(c->fd, room, READ_BYTES);
	if (n == 0 || (n < 0 && errno != EAGAIN))
		fatal(EX_IOERR, "the server has closed the connection");
	if (n < 0 || is_sink)
		return;
	c->in.len += (size_t)n;
	take_replies(c);
}

static void connect_to(struct client *c, int port)
{
	struct sockaddr_in to = { .sin_family = AF_INET, .sin_port = htons((uint16_t)port) };
	int yes = 1;
	to.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
	c->fd = socket(AF_INET, SOCK_STREAM, 0);
	if (c->fd < 0 || connect(c->fd, (struct sockaddr *)&to, sizeof(to)) < 0)
		fatal(EX_UNAVAILABLE, "connect: %s", strerror(errno));
	(void)setsockopt(c->fd, IPPROTO_TCP, TCP_NODELAY, &yes, sizeof(yes));
	if (load.tls) {
		char error[TLS_ERROR_MAX];
		c->tls = tls_stream_connect(load.tls, c->fd, NULL, 60000, error, sizeof(error));
		if (!c->tls)
			fatal(EX_UNAVAILABLE, "%s", error);
	}
	buf_init(&c->in);
	resp_skipper_init(&c->skipper);
}

static int compare(const void *a, const void *b)
{
	uint32_t x = *(const uint32_t *)a, y = *(const uint32_t *)b;
	return (x > y) - (x < y);
}

static void report(uint64_t ns)
{
	qsort(load.usec, load.done, sizeof(*load.usec), compare);
	printf("%.1f %.3f %.3f %llu\n", (double)load.done * 1e9 / (double)ns,
	       load.usec[load.done / 2] / 1e3, load.usec[load.done * 99 / 100] / 1e3,
	       (unsigned long long)load.errors);
}

static void read_commands(void)
{
	buf_init(&load.commands);
	for (;;) {
		buf_reserve(&load.commands, READ_BYTES);
		ssize_t n = read(STDIN_FILENO, load.commands.data + load.commands.len, READ_BYTES);
		if (n <= 0)
			break;
		load.commands.len += (size_t)n;
	}
	find_places();
}

static void use_tls(void)
{
	const struct credentials none = { 0 };
	const struct tls_config config = { .mode = TLS_MODE_CLIENT,
					   .credentials = &none,
					   .verify = TLS_VERIFY_NONE };
	char error[TLS_ERROR_MAX];
	tls_init();
	load.tls = tls_context_create(&config, error);
	if (!load.tls)
		fatal(EX_CONFIG, "%s", error);
}

int main(int argc, char **argv)
{
	if (argc > 2 && strcmp(argv[1], "--ms") == 0) {
		load.limit_ns = strtoull(argv[2], NULL, 10) * 1000000;
		argc -= 2;
		argv += 2;
	}
	if (argc > 1 && strcmp(argv[1], "--tls") == 0) {
		use_tls();
		argc--;
		argv++;
	}
	if (argc < 4)
		fatal(EX_USAGE,
		      "usage: bench_client PORT CLIENTS (REQUESTS REPLIES [NUMBERS] | sink)");
	bool is_sink = strcmp(argv[3], "sink") == 0;
	unsigned clients = (unsigned)atoi(argv[2]);
	struct client *all = mem_calloc(clients, sizeof(*all));
	struct epoll_event events[EVENTS];
	int poll = epoll_create1(EPOLL_CLOEXEC);
	load.wanted = is_sink ? clients : strtoull(argv[3], NULL, 10);
	load.replies = argc > 4 ? (unsigned)atoi(argv[4]) : 0;
	load.numbers = argc > 5 ? strtoull(argv[5], NULL, 10) : NUMBERS;
	load.usec = mem_calloc(load.wanted + 1, sizeof(*load.usec));
	rng_seed(&load.rng, 1);
	read_commands();
	for (unsigned i = 0; i < clients; i++) {
		struct epoll_event e = { .events = EPOLLIN, .data.ptr = &all[i] };
		connect_to(&all[i], atoi(argv[1]));
		if (epoll_ctl(poll, EPOLL_CTL_ADD, all[i].fd, &e) < 0)
			fatal(EX_OSERR, "epoll_ctl: %s", strerror(errno));
	}
	uint64_t begin = clock_mono_ns();
	load.deadline_ns = begin + load.limit_ns;
	for (unsigned i = 0; i < clients && load.begun < load.wanted; i++)
		send_request(&all[i]);
	while (is_sink || load.done < load.wanted) {
		int n = epoll_wait(poll, events, EVENTS, -1);
		for (int i = 0; i < n; i++) {
			struct client *c = events[i].data.ptr;
			do
				read_some(c, is_sink);
			while (c->tls && tls_has_input(c->tls));
		}
	}
	report(clock_mono_ns() - begin);
	return 0;
}
