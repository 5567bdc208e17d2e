#include "relay-local.h"

#include <errno.h>
#include <stdint.h>
#include <unistd.h>

enum {
	PORTS_MAX = 32768,
	/* Ports that wait before the oldest is used again, so that the primary and any firewall
	 * have seen its connection end. */
	RESTING_PORTS = 512,
};

static struct {
	uint16_t port[PORTS_MAX];
	unsigned first, count;
} used;

static unsigned take_oldest(void)
{
	const unsigned port = used.port[used.first];
	used.first = (used.first + 1) % PORTS_MAX;
	used.count--;
	return port;
}

void ports_give(int fd)
{
	union address own;
	if (used.count < PORTS_MAX && address_of_socket(fd, &own))
		used.port[(used.first + used.count++) % PORTS_MAX] = (uint16_t)address_port(&own);
}

/* With `port` 0 the kernel chooses one. The old socket needs SO_REUSEADDR as well as the new. */
static int connect_from(unsigned port, const union address *to)
{
	const int fd = socket(to->any.sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	const int on = 1;
	union address own = { .v6 = { .sin6_family = to->any.sa_family } };
	if (fd < 0)
		return -1;
	address_set_port(&own, port);
	setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
	if ((port == 0 || bind(fd, &own.any, sizeof(own)) == 0) &&
	    (connect(fd, &to->any, sizeof(*to)) == 0 || errno == EINPROGRESS))
		return fd;
	const int error = errno;
	close(fd);
	errno = error;
	return -1;
}

int ports_connect(const union address *to)
{
	int fd = used.count > RESTING_PORTS ? connect_from(take_oldest(), to) : -1;
	if (fd < 0)
		fd = connect_from(0, to);
	if (fd < 0 && errno == EADDRNOTAVAIL && used.count > 0)
		fd = connect_from(take_oldest(), to);
	return fd;
}
