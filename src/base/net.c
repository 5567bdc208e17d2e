#include "bulkhead/base/net.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "bulkhead/base/io.h"
#include "bulkhead/base/rand.h"

/* Returns a descriptor, or -1 with errno set. */
static int connect_one(const struct addrinfo *a, int timeout_ms)
{
	int fd = socket(a->ai_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	int err = 0, on = 1;
	socklen_t len = sizeof(err);
	struct pollfd p = { .fd = fd, .events = POLLOUT };

	if (fd < 0)
		return -1;
	if (connect(fd, a->ai_addr, a->ai_addrlen) != 0) {
		err = errno;
		if (err == EINPROGRESS && poll(&p, 1, timeout_ms) != 1)
			err = ETIMEDOUT;
		else if (err == EINPROGRESS)
			getsockopt(fd, SOL_SOCKET, SO_ERROR, &err, &len);
	}
	if (err != 0) {
		close(fd);
		errno = err;
		return -1;
	}
	setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
	io_set_nonblock(fd, false);
	return fd;
}

static bool is_numeric(const char *host)
{
	struct in6_addr address;

	return inet_pton(AF_INET, host, &address) == 1 || inet_pton(AF_INET6, host, &address) == 1;
}

/* `ret_count` NULL: in the resolver's order. */
int net_connect_any(const char *host, const char *port, int timeout_ms, unsigned *ret_count,
		    char *error, size_t error_size)
{
	const struct addrinfo hints = { .ai_socktype = SOCK_STREAM };
	struct addrinfo *found = NULL;
	const struct addrinfo *a;
	unsigned count = 0, first = 0;
	int err = getaddrinfo(host, port, &hints, &found), fd = -1;

	if (err != 0) {
		snprintf(error, error_size, "%s:%s: %s", host, port, gai_strerror(err));
		errno = 0;
		return -1;
	}
	for (a = found; a; a = a->ai_next)
		count++;
	if (ret_count && count > 1)
		rand_bytes(&first, sizeof(first));
	a = found;
	for (first = count > 0 ? first % count : 0; first > 0; first--)
		a = a->ai_next;
	for (unsigned i = 0; i < count && fd < 0; i++, a = a->ai_next ? a->ai_next : found)
		fd = connect_one(a, timeout_ms);
	if (ret_count && fd >= 0)
		*ret_count = is_numeric(host) ? 0 : count;
	err = errno;
	if (fd < 0)
		snprintf(error, error_size, "%s:%s: %s", host, port, strerror(err));
	freeaddrinfo(found);
	errno = err;
	return fd;
}

int net_connect(const char *host, const char *port, int timeout_ms, char *error, size_t error_size)
{
	return net_connect_any(host, port, timeout_ms, NULL, error, error_size);
}

bool net_is_loopback(const struct sockaddr *address)
{
	const struct sockaddr_in *v4 = (const void *)address;
	const struct sockaddr_in6 *v6 = (const void *)address;

	if (address->sa_family == AF_INET)
		return ntohl(v4->sin_addr.s_addr) >> IN_CLASSA_NSHIFT == IN_LOOPBACKNET;
	return IN6_IS_ADDR_LOOPBACK(&v6->sin6_addr) ||
	       (IN6_IS_ADDR_V4MAPPED(&v6->sin6_addr) &&
		v6->sin6_addr.s6_addr[12] == IN_LOOPBACKNET);
}
