/* TCP over Unix stream sockets, because the kernel's TCP has timers in real time.
 *
 * Host N has the address 127.0.1.N. A socket's abstract name holds its IP addresses, so they
 * survive exec and descriptor passing without a table. A connection between two servers' hosts goes
 * to the router in network.py, which delays, cuts and resets it. All other loopback addresses
 * belong to host 0, where a process test runs with all its servers. */
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "world.h"

enum { FIRST_HOST_ADDRESS = 0x7f000100, FIRST_EPHEMERAL_PORT = 20000, EPHEMERAL_PORTS = 40000 };

struct __attribute__((packed)) endpoint {
	in_addr_t address;
	in_port_t port;
};

/* A sockaddr_un. `remote` is zero for a listener, and `local` too for the router. */
struct name {
	sa_family_t family;
	char prefix[4];
	struct endpoint local, remote;
};

static const struct name router = { .family = AF_UNIX, .prefix = { 0, 't', 'c', 'p' } };

static bool is_ip(const struct sockaddr *address)
{
	return self && address->sa_family == AF_INET;
}

/* Returns HOSTS_MAX if no host has the address. */
static unsigned host_of(in_addr_t address)
{
	const uint32_t number = ntohl(address);

	if (number - FIRST_HOST_ADDRESS < HOSTS_MAX)
		return number - FIRST_HOST_ADDRESS;
	return number >> IN_CLASSA_NSHIFT == IN_LOOPBACKNET ? 0 : HOSTS_MAX;
}

static in_port_t next_ephemeral_port(void)
{
	return htons((uint16_t)(FIRST_EPHEMERAL_PORT + world->connections++ % EPHEMERAL_PORTS));
}

static in_addr_t own_address(void)
{
	return htonl(FIRST_HOST_ADDRESS + own_process()->host);
}

static struct name listener_name(const struct sockaddr *address)
{
	const struct sockaddr_in *ip = (const void *)address;
	struct name name = router;

	name.local = (struct endpoint){ ip->sin_addr.s_addr, ip->sin_port };
	if (name.local.address == INADDR_ANY)
		name.local.address = htonl(INADDR_LOOPBACK);
	if (name.local.address == htonl(INADDR_LOOPBACK) && own_process()->host != 0)
		name.local.address = own_address();
	return name;
}

static int bind_name(int fd, const struct name *name)
{
	return REAL(bind)(fd, (const struct sockaddr *)name, sizeof(*name));
}

static bool is_bound(const struct name *name)
{
	const int probe = (int)OWN_CALL(socket, AF_UNIX, SOCK_STREAM, 0);
	const bool is_taken = bind_name(probe, name) != 0;

	close(probe);
	return is_taken;
}

REPLACE(int, socket, int family, int type, int protocol)
{
	if (self && family == AF_INET6)
		return fail_with(EAFNOSUPPORT);
	if (!self || family != AF_INET)
		return REAL(socket)(family, type, protocol);
	ASK_FILTER(REAL(socket)(family, type, -1));
	return (int)OWN_CALL(socket, AF_UNIX, type, 0);
}

REPLACE(int, bind, int fd, const struct sockaddr *address, socklen_t len)
{
	if (!is_ip(address))
		return REAL(bind)(fd, address, len);
	struct name name = listener_name(address);

	if (name.local.port == 0) {
		do
			name.local.port = next_ephemeral_port();
		while (is_bound(&name));
	}
	return bind_name(fd, &name);
}

REPLACE(int, connect, int fd, const struct sockaddr *address, socklen_t len)
{
	task_step(SYSTEM_CALL_NS);
	if (!is_ip(address))
		return REAL(connect)(fd, address, len);
	const struct name listener = listener_name(address);
	const unsigned from = own_process()->host;
	const unsigned to = host_of(listener.local.address);
	const in_addr_t source = from == 0 && to == 0 ? htonl(INADDR_LOOPBACK) : own_address();
	const in_port_t port = next_ephemeral_port();
	struct name own = router;

	if (to >= HOSTS_MAX || (own_host()->unreachable >> to & 1))
		return fail_with(EHOSTUNREACH);
	if (!is_bound(&listener))
		return fail_with(ECONNREFUSED);
	own.local = (struct endpoint){ source, port };
	own.remote = listener.local;
	if (bind_name(fd, &own) != 0)
		return -1;
	const struct name *next = from == 0 || from == to ? &listener : &router;

	return REAL(connect)(fd, (const struct sockaddr *)next, sizeof(*next));
}

/* Returns false if the socket is an ordinary one. */
static bool read_own_name(int fd, struct name *ret)
{
	socklen_t len = sizeof(*ret);

	*ret = (struct name){ 0 };
	return self && OWN_CALL(getsockname, fd, (long)ret, (long)&len) == 0 &&
	       len == sizeof(*ret) &&
	       memcmp(ret->prefix, router.prefix, sizeof(ret->prefix)) == 0 && ret->local.port != 0;
}

/* SO_BROADCAST means nothing to a Unix socket, so it can record that this has happened. */
bool network_discards_send(int fd)
{
	struct name name;
	int has_discarded = 0;
	socklen_t len = sizeof(has_discarded);

	if (!read_own_name(fd, &name) || name.local.address != htonl(INADDR_LOOPBACK))
		return false;
	OWN_CALL(getsockopt, fd, SOL_SOCKET, SO_BROADCAST, (long)&has_discarded, (long)&len);
	OWN_CALL(setsockopt, fd, SOL_SOCKET, SO_BROADCAST, (long)&(int){ 1 }, len);
	return !has_discarded;
}

static int report(struct endpoint endpoint, struct sockaddr *ret, socklen_t *len)
{
	const struct sockaddr_in ip = { .sin_family = AF_INET,
					.sin_port = endpoint.port,
					.sin_addr.s_addr = endpoint.address };

	memcpy(ret, &ip, *len < sizeof(ip) ? *len : sizeof(ip));
	*len = sizeof(ip);
	return 0;
}

REPLACE(int, getsockname, int fd, struct sockaddr *ret, socklen_t *len)
{
	struct name name;

	ASK_FILTER(REAL(getsockname)(-1, ret, len));
	if (!read_own_name(fd, &name))
		return REAL(getsockname)(fd, ret, len);
	return report(name.local, ret, len);
}

static int read_peer_name(int fd, struct sockaddr *ret, socklen_t *len)
{
	struct name name;
	socklen_t name_len = sizeof(name);

	if (!read_own_name(fd, &name))
		return (int)OWN_CALL(getpeername, fd, (long)ret, (long)len);
	if (name.remote.port != 0)
		return report(name.remote, ret, len);
	if (OWN_CALL(getpeername, fd, (long)&name, (long)&name_len) != 0)
		return -1;
	return report(name.local, ret, len);
}

REPLACE(int, getpeername, int fd, struct sockaddr *ret, socklen_t *len)
{
	ASK_FILTER(REAL(getpeername)(-1, ret, len));
	return read_peer_name(fd, ret, len);
}

REPLACE(int, accept4, int listener, struct sockaddr *ret, socklen_t *len, int flags)
{
	task_step(SYSTEM_CALL_NS);
	if (self && !(fcntl(listener, F_GETFL) & O_NONBLOCK) &&
	    !poll_await(listener, POLLIN, NEVER))
		return -1;
	const int fd = REAL(accept4)(listener, NULL, NULL, flags);

	if (fd >= 0 && ret)
		read_peer_name(fd, ret, len);
	return fd;
}

REPLACE(int, setsockopt, int fd, int level, int option, const void *value, socklen_t len)
{
	ASK_FILTER(REAL(setsockopt)(-1, level, option, value, len));
	return self && level != SOL_SOCKET ? 0 : REAL(setsockopt)(fd, level, option, value, len);
}
