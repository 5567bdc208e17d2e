/* Accepting connections, and the limits on them. listeners.c decides when.
 *
 * A connection that cannot be served gets an error. The supervisor keeps maxclients within the open
 * file limit of all proxies together, and one that is at its own limit leaves new connections to
 * the others. A reserve of descriptors is never given to clients, and a spare one serves to turn
 * them away if accept(2) finds none nevertheless.
 */
#include <arpa/inet.h>
#include <endian.h>
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/param.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "bulkhead/base/log.h"
#include "bulkhead/base/net.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/relay.h"
#include "bulkhead/net/linger.h"
#include "bulkhead/tls/stream.h"
#include "acl/acl.h"
#include "client/client.h"
#include "redirect/redirect.h"
#include "session/session.h"

#define ACCEPT_WARN_PERIOD_MS 60000
#define ERR_FULL "-ERR max number of clients reached\r\n"

/* The part of the reserve for TLS connections, which need a handshake to be turned away. */
enum { TURN_AWAY_FDS = PROXY_FDS_RESERVED / 2 };

/* Clients that descriptors allow; the rest is a reserve for what the supervisor sends. */
static uint64_t clients_max = UINT32_MAX;
static int spare_fd = -1;
static bool is_starved; /* accept(2) has found no descriptor or memory */

static uint64_t clients_of_all_proxies(void)
{
	uint64_t n = 0;
	for (unsigned i = 0; i < proxy.page_count; i++)
		n += proxy.pages[i]->stats.connected_clients;
	return n;
}

bool accept_has_descriptor(void)
{
	if (proxy.client_count + client_tls_handshakes() >= clients_max) {
		hangups_find();
		(void)client_close_hung_up();
	}
	const uint64_t used = proxy.client_count + client_tls_handshakes(),
		       sockets_max = clients_max + TURN_AWAY_FDS;
	linger_trim((unsigned)MIN(sockets_max - MIN(sockets_max, used + 1), LINGER_SOCKETS_MAX));
	return proxy.client_count < clients_max && used < sockets_max;
}

static bool is_below_maxclients(void)
{
	if (clients_of_all_proxies() >= (uint64_t)proxy.settings.maxclients)
		hangups_find();
	return clients_of_all_proxies() < (uint64_t)proxy.settings.maxclients;
}

static bool has_another_proxy_room(void)
{
	for (unsigned i = 0; i < proxy.page_count; i++) {
		const struct proxypage *page = proxy.pages[i];
		if (i != proxy.slot &&
		    page->stats.connected_clients + page->stats.sentinel_clients < clients_max)
			return is_below_maxclients();
	}
	return false;
}

/* Returns false if the next connection has to wait in the listener's queue. */
static bool may_accept(bool is_tls)
{
	if (!accept_has_descriptor() && has_another_proxy_room())
		return false;
	const uint64_t sockets_max = clients_max + TURN_AWAY_FDS;
	return !is_tls || client_tls_make_room(sockets_max - MIN(sockets_max, proxy.client_count));
}

static void describe(const struct sockaddr_storage *sa, char *dst, size_t n)
{
	char host[INET6_ADDRSTRLEN] = "?";
	if (sa->ss_family == AF_INET) {
		const struct sockaddr_in *in = (const void *)sa;
		inet_ntop(AF_INET, &in->sin_addr, host, sizeof(host));
		snprintf(dst, n, "%s:%u", host, ntohs(in->sin_port));
	} else if (sa->ss_family == AF_UNIX) {
		const struct sockaddr_un *un = (const void *)sa;
		snprintf(dst, n, "%.*s:0", (int)(n - sizeof(":0")), un->sun_path);
	} else {
		const struct sockaddr_in6 *in6 = (const void *)sa;
		inet_ntop(AF_INET6, &in6->sin6_addr, host, sizeof(host));
		snprintf(dst, n, "[%s]:%u", host, ntohs(in6->sin6_port));
	}
}

void accept_take_origin(int fd, char *peer, size_t peer_size)
{
	struct relay_origin record;
	if (proxy.gossip == NULL || recv(fd, &record, sizeof(record), MSG_PEEK) != sizeof(record) ||
	    memcmp(record.magic, RELAY_ORIGIN_MAGIC, sizeof(record.magic)) != 0 ||
	    recv(fd, &record, sizeof(record), 0) != sizeof(record) || record.key == 0 ||
	    be64toh(record.key) != redirect_topology()->routes.node[0].relay_key)
		return;
	union {
		struct sockaddr_storage any;
		struct sockaddr_in v4;
		struct sockaddr_in6 v6;
	} a = { .v6 = { .sin6_family = AF_INET6, .sin6_port = record.port } };
	memcpy(&a.v6.sin6_addr, record.address, sizeof(record.address));
	if (IN6_IS_ADDR_V4MAPPED(&a.v6.sin6_addr)) {
		a.v4 = (struct sockaddr_in){ .sin_family = AF_INET, .sin_port = record.port };
		memcpy(&a.v4.sin_addr, record.address + 12, sizeof(a.v4.sin_addr));
	}
	describe(&a.any, peer, peer_size);
}

/* Says why on a fresh socket and closes it. */
static void turn_away(const struct accepted *connection, const char *text)
{
	proxy_stats()->connections_rejected++; /* before anybody hears of it */
	(void)tls_stream_send(connection->tls, connection->fd, text, strlen(text));
	tls_session_destroy(connection->tls);
	linger_close(connection->fd, true);
}

static void set_options(int fd)
{
	int one = 1, idle = proxy.settings.tcp_keepalive;
	setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof(one));
	if (idle <= 0)
		return;
	int interval = idle / 3 > 0 ? idle / 3 : 1, count = 3;
	setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &one, sizeof(one));
	setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &idle, sizeof(idle));
	setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &interval, sizeof(interval));
	setsockopt(fd, IPPROTO_TCP, TCP_KEEPCNT, &count, sizeof(count));
}

void accept_admit(const struct accepted *connection)
{
	static const char closed[] =
		"-DENIED Bulkhead is in protected mode because no password is set: connections "
		"are only accepted from this machine. Set requirepass, or protected-mode no.\r\n";
	proxy_stats()->connections_received++;
	const bool has_room =
		connection->is_sentinel
			? sentinel_access_clients() < (uint64_t)proxy.settings.sentinel_maxclients
			: is_below_maxclients();
	if (!has_room || !accept_has_descriptor()) {
		turn_away(connection, ERR_FULL);
		return;
	}
	if (proxy.settings.protected_mode && users_default()->rights.has_nopass &&
	    !connection->is_local && !(connection->is_sentinel && sentinel_access_has_password())) {
		turn_away(connection, closed);
		return;
	}
	client_create(connection);
}

/* sentinel-port takes TLS if tls-port is open, and plain connections if port is. */
bool accept_takes_tls(int port)
{
	const struct settings *s = &proxy.settings;
	return port == s->tls_port || (port == s->sentinel_port && s->tls_port != 0);
}

static void welcome(int fd, const struct sockaddr_storage *from, int port)
{
	struct accepted connection = { .fd = fd, .is_unix = from->ss_family == AF_UNIX };
	connection.is_sentinel = port == proxy.settings.sentinel_port;
	connection.may_be_plain = connection.is_sentinel && proxy.settings.port != 0;
	struct sockaddr_storage own = { 0 };
	socklen_t len = sizeof(own);
	if (getsockname(fd, (struct sockaddr *)&own, &len) == 0)
		describe(&own, connection.local, sizeof(connection.local));
	describe(connection.is_unix ? &own : from, connection.peer, sizeof(connection.peer));
	connection.is_local = connection.is_unix || net_is_loopback((const void *)from);
	if (!connection.is_unix)
		set_options(fd);
	if (accept_takes_tls(port))
		client_tls_begin(&connection);
	else
		accept_admit(&connection);
}

/* Said once per period, because a server at its limit comes here many times a second. */
static void warn_of_shortage(int error)
{
	static uint64_t last_log_ms;
	if (last_log_ms && proxy.mono_ms - last_log_ms < ACCEPT_WARN_PERIOD_MS)
		return;
	last_log_ms = proxy.mono_ms;
	log_warn("cannot serve more than %llu connections: %s",
		 (unsigned long long)proxy.client_count, strerror(error));
}

/* Any descriptor will do, and the sandbox allows this kind. */
static void open_spare(void)
{
	spare_fd = epoll_create1(EPOLL_CLOEXEC);
}

/* Without descriptors there can be no handshake, so a TLS client only sees its connection close.
 * Returns false if even the spare descriptor does not help. */
static bool turn_away_with_spare(int listener, bool is_tls)
{
	if (spare_fd >= 0)
		close(spare_fd);
	int fd = accept4(listener, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
	bool has_helped = fd >= 0 || errno == EAGAIN;
	if (fd >= 0) {
		proxy_stats()->connections_received++;
		turn_away(&(struct accepted){ .fd = fd }, is_tls ? "" : ERR_FULL);
		linger_trim(0); /* the spare needs its descriptor back */
	}
	open_spare();
	return has_helped;
}

bool accept_some(int listener, int port, bool has_substitute)
{
	bool is_tls = accept_takes_tls(port);
	for (unsigned n = 0; n < PROXY_ACCEPTS_PER_TURN; n++) {
		if (!may_accept(is_tls))
			return false;
		struct sockaddr_storage from;
		socklen_t len = sizeof(from);
		int fd = accept4(listener, (struct sockaddr *)&from, &len,
				 SOCK_NONBLOCK | SOCK_CLOEXEC);
		if (fd >= 0) {
			welcome(fd, &from, port);
			continue;
		}
		if (errno == EAGAIN)
			break;
		if (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM) {
			warn_of_shortage(errno);
			is_starved = true;
			return !has_substitute && turn_away_with_spare(listener, is_tls);
		}
		/* ECONNABORTED and the like: that connection's matter, not the listener's. */
	}
	return true;
}

uint64_t accept_room(void)
{
	const uint64_t used = proxy_stats()->connected_clients + proxy_stats()->sentinel_clients +
			      client_tls_handshakes();
	const int probe = is_starved ? epoll_create1(EPOLL_CLOEXEC) : -1;
	if (probe >= 0) {
		close(probe);
		is_starved = false;
	}
	return is_starved ? 0 : clients_max - MIN(clients_max, used);
}

void accept_start(uint32_t inherited)
{
	struct rlimit files;
	open_spare();
	int lowest_free = dup(STDIN_FILENO);
	if (lowest_free >= 0 && getrlimit(RLIMIT_NOFILE, &files) == 0) {
		uint64_t taken = (uint64_t)lowest_free - inherited + PROXY_FDS_RESERVED;
		clients_max = files.rlim_cur > taken ? files.rlim_cur - taken : 1;
		close(lowest_free);
	}
}

void accept_reserve_descriptors(int more)
{
	const int64_t left = (int64_t)clients_max - more;
	clients_max = left > 0 ? (uint64_t)left : 1;
}

void accept_loader(int fd)
{
	static const char rules[] = "on ~* &* +@all";
	static struct resp_limits limits;
	static bool has_rights; /* each follower of a replica connects again */
	struct client *c = client_create(
		&(struct accepted){ .fd = fd, .is_unix = true, .peer = "loader:0", .local = "" });

	if (!has_rights) {
		acl_user_init(&loader_user.rights, false);
		if (acl_user_parse(&loader_user.rights, rules, sizeof(rules) - 1, false))
			panic("the loader's ACL rules are invalid");
		has_rights = true;
	}
	/* Stored data may be larger than what clients can send now. */
	limits = resp_limits_default;
	limits.max_bulk_bytes = proxy.settings.slab_bytes / 2 < UINT32_MAX
					? proxy.settings.slab_bytes / 2
					: UINT32_MAX;
	resp_parser_init(&c->parser, &limits);
	users_assign(c, &loader_user);
	c->flags |= CLIENT_AUTHENTICATED | CLIENT_NO_EVICT;
}
