/*
 * Listeners. All proxies accept from the same sockets, so a connection never waits in the queue of
 * a proxy that is gone, and a restart of a proxy closes no port. The service manager's store keeps
 * them too: a restart of the service closes no port either, connections made meanwhile wait.
 */
#include "supervisor.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sysexits.h>
#include <time.h>
#include <unistd.h>

#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/admin.h"
#include "bulkhead/supervisor/fdstore.h"
#include "bulkhead/supervisor/inherit.h"

#define TRIAL_MARK "\nunavailable " /* followed by the errno, the port and the host */

enum { STORE_NAME_MAX = 32, PATIENCE_MS = 10000, RETRY_MS = 10 };

/* By the number in the store's name. */
struct kept {
	int fd[LISTENERS_MAX]; /* -1: none, or in use */
	bool is_used[LISTENERS_MAX];
};

/* Translates the configuration's spelling; "*" and "::*" are every address of one family. A host
 * name stands for its first IPv4 address, as in Redis, or else for its first IPv6 address. Returns
 * NULL for an optional name that is unknown. */
static struct addrinfo *resolve(const struct settings_addr *addr, int port)
{
	struct addrinfo hints = { .ai_family = strchr(addr->text, ':') ? AF_INET6 : AF_INET,
				  .ai_socktype = SOCK_STREAM,
				  .ai_flags = AI_PASSIVE | AI_NUMERICSERV };
	const char *host = strchr(addr->text, '*') ? NULL : addr->text;
	struct addrinfo *found = NULL;
	char service[16];
	int err;

	snprintf(service, sizeof(service), "%d", port);
	err = getaddrinfo(host, service, &hints, &found);
	if (err != 0 && hints.ai_family == AF_INET) {
		hints.ai_family = AF_INET6;
		err = getaddrinfo(host, service, &hints, &found);
	}
	if (err != 0 && !addr->is_optional)
		fatal(err == EAI_AGAIN ? EX_TEMPFAIL : EX_CONFIG, "bind %s: %s", addr->text,
		      gai_strerror(err));
	return err == 0 ? found : NULL;
}

/* ---- kept by the service manager ------------------------------------------------------------ */

static void store_name(char name[STORE_NAME_MAX], uint32_t i)
{
	snprintf(name, STORE_NAME_MAX, "listen-%u", i);
}

static bool is_listening_at(int fd, const struct addrinfo *address)
{
	struct sockaddr_storage at;
	socklen_t at_len = sizeof(at), n = sizeof(int);
	int is_listening = 0, type = 0;

	memset(&at, 0, sizeof(at));
	return getsockopt(fd, SOL_SOCKET, SO_ACCEPTCONN, &is_listening, &n) == 0 && is_listening &&
	       getsockopt(fd, SOL_SOCKET, SO_TYPE, &type, &n) == 0 && type == SOCK_STREAM &&
	       getsockname(fd, (struct sockaddr *)&at, &at_len) == 0 &&
	       at_len == address->ai_addrlen && memcmp(&at, address->ai_addr, at_len) == 0;
}

/* The earlier node's listeners. */
static void take_kept(struct kept *kept)
{
	char name[STORE_NAME_MAX];

	for (uint32_t i = 0; i < LISTENERS_MAX; i++) {
		store_name(name, i);
		kept->fd[i] = fdstore_take(name);
	}
}

/* Its socket at this address, or -1. */
static int take_kept_at(struct kept *kept, const struct addrinfo *address, int backlog)
{
	for (uint32_t i = 0; i < LISTENERS_MAX; i++) {
		int fd = kept->fd[i];

		if (fd < 0 || !address || !is_listening_at(fd, address))
			continue;
		kept->fd[i] = -1;
		kept->is_used[i] = true;
		(void)listen(fd, backlog); /* the setting may be another one now */
		return fd;
	}
	return -1;
}

/* Addresses that the configuration does not name any more. True if there were any: their ports are
 * free as soon as the service manager has closed its copies. */
static bool drop_rest(struct kept *kept)
{
	char name[STORE_NAME_MAX];
	bool is_any = false;

	for (uint32_t i = 0; i < LISTENERS_MAX; i++) {
		if (kept->fd[i] < 0)
			continue;
		store_name(name, i);
		(void)fdstore_remove(name, true);
		close(kept->fd[i]);
		is_any = true;
	}
	return is_any;
}

/* The store gets what it does not have, under names that are free. A manager that has not listened
 * once is not waited for again. */
static void store_new(struct supervisor *sup, struct kept *kept)
{
	char name[STORE_NAME_MAX];
	uint32_t free_name = 0;

	if (nodepage_is_torn(&sup->node))
		return;
	for (uint32_t i = 0; i < sup->node.listeners; i++) {
		if (sup->node.listener[i].is_kept)
			continue;
		while (kept->is_used[free_name])
			free_name++;
		kept->is_used[free_name] = true;
		store_name(name, free_name);
		if (fdstore_put(name, sup->node.listener[i].fd, true) != 0)
			log_warn("the service manager did not store the listening socket for %s",
				 sup->node.listener[i].text);
	}
}

/* ---- new ones ------------------------------------------------------------------------------- */

/* Returns the listening socket or a negative errno. With a negative backlog it is only bound. */
static int open_one(const struct addrinfo *address, int backlog)
{
	const int on = 1;
	int fd = socket(address->ai_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0), err;

	if (fd < 0)
		return -errno;
	/* A restarted service must not wait for connections of the last one to be forgotten. */
	setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
	if (address->ai_family == AF_INET6)
		setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &on, sizeof(on));
	if (bind(fd, address->ai_addr, address->ai_addrlen) == 0 &&
	    (backlog < 0 || listen(fd, backlog) == 0))
		return fd;
	err = -errno;
	close(fd);
	return err;
}

static _Noreturn void refuse(const char *text, int port, int err)
{
	if (err == -EADDRINUSE)
		fatal(EX_TEMPFAIL,
		      "%s: address in use; find the process with: ss -ltnp 'sport = :%d' (if it "
		      "is a bulkhead-proxy left by a killed bulkheadd, stop it)",
		      text, port);
	if (err == -EADDRNOTAVAIL)
		fatal(EX_CONFIG, "%s: this machine has no such address", text);
	fatal(err == -EACCES ? EX_NOPERM : EX_OSERR, "%s: cannot listen: %s", text, strerror(-err));
}

/* Opens the address; `patience_ms` for a port that is about to become free. */
static int open_patiently(const struct addrinfo *address, int backlog, int patience_ms)
{
	const struct timespec pause = { .tv_nsec = RETRY_MS * 1000000 };
	int fd = address ? open_one(address, backlog) : -EADDRNOTAVAIL;

	for (; fd == -EADDRINUSE && patience_ms > 0; patience_ms -= RETRY_MS) {
		nanosleep(&pause, NULL);
		fd = open_one(address, backlog);
	}
	return fd;
}

/* Puts a listener into the table. */
static void add(struct supervisor *sup, enum listener_type type, int fd, bool is_kept,
		const char *text)
{
	struct listener *l = &sup->node.listener[sup->node.listeners++];

	l->type = type;
	l->fd = fd;
	l->is_kept = is_kept;
	snprintf(l->text, sizeof(l->text), "%s", text);
}

static void describe(const struct addrinfo *address, const char *text, int port,
		     char dst[LISTENER_TEXT_MAX])
{
	char numeric[SETTINGS_ADDR_LEN_MAX];

	/* bulkheadctl connects to this text, and a name may have other addresses too. */
	if (address && !strpbrk(text, "*:") &&
	    getnameinfo(address->ai_addr, address->ai_addrlen, numeric, sizeof(numeric), NULL, 0,
			NI_NUMERICHOST) == 0)
		text = numeric;
	snprintf(dst, LISTENER_TEXT_MAX, strchr(text, ':') ? "[%s]:%d" : "%s:%d", text, port);
}

static int open_unix_socket(void)
{
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

	if (fd < 0)
		fatal(EX_OSERR, "cannot create a Unix socket: %m");
	return fd;
}

static bool is_stale(const struct sockaddr_un *address)
{
	int fd = open_unix_socket();
	bool is_refused = connect(fd, (const struct sockaddr *)address, sizeof(*address)) != 0 &&
			  (errno == ECONNREFUSED || errno == ENOENT);

	close(fd);
	return is_refused;
}

static void remove_stale(const struct sockaddr_un *address, int patience_ms)
{
	const char *path = address->sun_path;
	struct stat st;

	if (lstat(path, &st) != 0)
		return;
	if (!S_ISSOCK(st.st_mode))
		fatal(EX_CONFIG, "Unix socket %s: the file exists and is not a socket", path);
	for (; !is_stale(address); patience_ms -= RETRY_MS) {
		if (patience_ms <= 0)
			fatal(EX_TEMPFAIL, "Unix socket %s: in use by another program", path);
		usleep(RETRY_MS * 1000);
	}
	if (unlink(path) != 0 && errno != ENOENT)
		fatal(EX_CANTCREAT, "Unix socket %s: cannot remove the stale socket: %m", path);
}

/* Returns a non-blocking listener at `path`; `mode` 0 leaves the permissions to the umask. A stale
 * socket is replaced. Fatal if the path is any other kind of file, or if another process still
 * listens there after `patience_ms`. */
static int create_unix_listener(const char *path, mode_t mode, int backlog, int patience_ms)
{
	struct sockaddr_un address = { .sun_family = AF_UNIX };
	int fd = open_unix_socket();
	mode_t saved = umask(0777);

	snprintf(address.sun_path, sizeof(address.sun_path), "%s", path);
	remove_stale(&address, patience_ms);
	/* Unlike chmod(), this cannot follow a symbolic link that has replaced the socket. */
	umask(mode != 0 ? ~mode & 0777 : saved);
	if (bind(fd, (const struct sockaddr *)&address, sizeof(address)) != 0 ||
	    listen(fd, backlog) != 0)
		fatal(EX_CANTCREAT, "Unix socket %s: cannot listen: %m", path);
	umask(saved);
	return fd;
}

/* An upgrade passes the socket on; it refuses a change of the path. */
static int listen_unix(const char *name, const char *path, mode_t mode, int backlog,
		       int patience_ms)
{
	int fd = fdstore_take(name);

	if (fd < 0)
		fd = create_unix_listener(path, mode, backlog, patience_ms);
	inherit_note(name, fd);
	return fd;
}

/* These are not in the service manager's store: a kept socket may have lost its file. */
static void open_unix(struct supervisor *sup, int patience_ms)
{
	const struct settings *s = &sup->node.settings;
	mode_t mode = (mode_t)strtoul(s->unixsocketperm, NULL, 8);

	if (s->unixsocket[0])
		add(sup, LISTENER_UNIX,
		    listen_unix("unix", s->unixsocket, mode, s->tcp_backlog, patience_ms), false,
		    s->unixsocket);
	if (s->port == 0 && sup->node.listeners > 0 && !sup->node.is_dir_read_only)
		add(sup, LISTENER_CTL,
		    listen_unix("unix-ctl", ADMIN_CLIENT_SOCKET_NAME, 0600, s->tcp_backlog,
				patience_ms),
		    false, ADMIN_CLIENT_SOCKET_NAME);
}

/* Opens peer-port or admin-port, as `kind` says, and returns the number of listeners in `fds`.
 * These are not in the service manager's store either: their clients reconnect. With
 * `is_inherited` an upgrade passes them on, so that a load balancer's checks wait. */
static uint32_t open_extra_port(const struct supervisor *sup, const char *kind,
				const struct settings_addrs *addrs, int port, int patience_ms,
				bool is_inherited, int fds[SETTINGS_ADDRS_MAX])
{
	const int on = 1;
	uint32_t count = 0;

	for (const struct settings_addr *addr = addrs->addr; addr < addrs->addr + addrs->count;
	     addr++) {
		struct addrinfo *found = resolve(addr, port);
		char text[LISTENER_TEXT_MAX], label[LISTENER_TEXT_MAX + 16], name[STORE_NAME_MAX];
		int fd;

		snprintf(name, sizeof(name), "%s-port-%d", kind, (int)(addr - addrs->addr));
		fd = fdstore_take(name);
		if (fd >= 0 && !(found && is_listening_at(fd, found))) {
			close(fd); /* the configuration has changed since the upgrade's check */
			fd = -1;
		}
		if (fd < 0)
			fd = open_patiently(found, sup->node.settings.tcp_backlog, patience_ms);
		describe(found, addr->text, port, text);
		if (found)
			freeaddrinfo(found);
		snprintf(label, sizeof(label), "%s-port %s", kind, text);
		if (addr->is_optional && (fd == -EADDRNOTAVAIL || fd == -EAFNOSUPPORT))
			continue;
		if (fd < 0)
			refuse(label, port, fd);
		setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on)); /* accept(2) copies it */
		if (is_inherited)
			inherit_note(name, fd);
		fds[count++] = fd;
		log_info("listening on %s", label);
	}
	if (count == 0)
		fatal(EX_CONFIG, "cannot listen on any address in %s-bind", kind);
	return count;
}

/* Returns the port of a TCP listener, or 0. */
static int port_of(const struct settings *s, enum listener_type type)
{
	const int ports[] = { [LISTENER_TCP] = s->port,
			      [LISTENER_TLS] = s->tls_port,
			      [LISTENER_SENTINEL] = s->sentinel_port,
			      [LISTENER_PRIMARY] = s->primary_port };

	return ports[type];
}

/* Returns the number of TCP listeners: one for each open port and each address in bind. */
static int list_types(const struct settings *s, enum listener_type types[LISTENERS_MAX])
{
	int n = 0;

	for (enum listener_type type = LISTENER_TCP; type <= LISTENER_PRIMARY; type++) {
		for (int i = 0; i < s->bind.count && port_of(s, type) != 0; i++)
			types[n++] = type;
	}
	return n;
}

void listeners_open(struct supervisor *sup)
{
	const struct settings *s = &sup->node.settings;
	enum listener_type types[LISTENERS_MAX];
	int n = list_types(s, types), fds[LISTENERS_MAX], patience_ms = 0;
	struct addrinfo *found[LISTENERS_MAX];
	struct kept kept = { 0 };

	take_kept(&kept);
	for (int i = 0; i < n; i++) {
		found[i] = resolve(&s->bind.addr[i % s->bind.count], port_of(s, types[i]));
		fds[i] = take_kept_at(&kept, found[i], s->tcp_backlog);
	}
	/* Processes of a node whose supervisor died finish what they do before they go. */
	if (drop_rest(&kept) || sup->node.is_after_crash)
		patience_ms = PATIENCE_MS;
	for (int i = 0; i < n; i++) {
		const struct settings_addr *addr = &s->bind.addr[i % s->bind.count];
		int port = port_of(s, types[i]);
		bool is_kept = fds[i] >= 0;
		char text[LISTENER_TEXT_MAX];

		describe(found[i], addr->text, port, text);
		if (!is_kept)
			fds[i] = open_patiently(found[i], s->tcp_backlog, patience_ms);
		if (found[i])
			freeaddrinfo(found[i]);
		if (fds[i] >= 0)
			add(sup, types[i], fds[i], is_kept, text);
		else if (!addr->is_optional ||
			 (fds[i] != -EADDRNOTAVAIL && fds[i] != -EAFNOSUPPORT))
			refuse(text, port, fds[i]);
		else
			log_info("%s: this machine has no such address; skipping it", text);
	}
	store_new(sup, &kept);
	if ((s->port != 0 || s->tls_port != 0) && sup->node.listeners == 0)
		fatal(EX_CONFIG, "cannot listen on any address in bind");
	if (sup->node.has_gossip && s->peer_port != 0)
		sup->peer_listeners = open_extra_port(sup, "peer", &s->peer_bind, s->peer_port,
						      patience_ms, false, sup->peer_listener);
	if (s->admin_port != 0)
		sup->admin_listeners = open_extra_port(sup, "admin", &s->admin_bind, s->admin_port,
						       patience_ms, true, sup->admin_listener);
	open_unix(sup, patience_ms);
}

void listeners_close(const struct supervisor *sup)
{
	for (uint32_t i = 0; i < sup->node.listeners; i++) {
		const struct listener *l = &sup->node.listener[i];

		if ((l->type == LISTENER_UNIX || l->type == LISTENER_CTL) && unlink(l->text) != 0)
			log_warn("cannot remove the Unix socket %s: %m", l->text);
		close(l->fd);
	}
	for (uint32_t i = 0; i < sup->peer_listeners; i++)
		close(sup->peer_listener[i]);
	for (uint32_t i = 0; i < sup->admin_listeners; i++)
		close(sup->admin_listener[i]);
}

/* ---- the trial before a restart ---- */

static void try_port(const struct settings_addrs *addrs, int port)
{
	for (int i = 0; i < addrs->count && port != 0; i++) {
		struct addrinfo *found = resolve(&addrs->addr[i], port);
		char host[NI_MAXHOST] = "";

		if (!found)
			continue;
		const int fd = open_one(found, -1);

		(void)getnameinfo(found->ai_addr, found->ai_addrlen, host, sizeof(host), NULL, 0,
				  NI_NUMERICHOST);
		freeaddrinfo(found);
		if (fd >= 0)
			close(fd);
		else if (!addrs->addr[i].is_optional ||
			 (fd != -EADDRNOTAVAIL && fd != -EAFNOSUPPORT))
			printf("%s%d %d %s\n", &TRIAL_MARK[1], -fd, port, host);
	}
}

void listeners_try(const struct settings *s)
{
	for (enum listener_type type = LISTENER_TCP; type <= LISTENER_PRIMARY; type++)
		try_port(&s->bind, port_of(s, type));
	if (cluster_mode(s).is_member)
		try_port(&s->peer_bind, s->peer_port);
	try_port(&s->admin_bind, s->admin_port);
}

static bool is_wildcard(const char *host)
{
	return strcmp(host, "0.0.0.0") == 0 || strcmp(host, "::") == 0;
}

/* Returns true if the socket explains that error of a bind. */
static bool is_cause(int fd, int error, const char *port, const char *host)
{
	struct sockaddr_storage at;
	socklen_t len = sizeof(at);
	char own_host[NI_MAXHOST], own_port[NI_MAXSERV];

	if (getsockname(fd, (struct sockaddr *)&at, &len) != 0 ||
	    getnameinfo((struct sockaddr *)&at, len, own_host, sizeof(own_host), own_port,
			sizeof(own_port), NI_NUMERICHOST | NI_NUMERICSERV) != 0 ||
	    strcmp(port, own_port) != 0)
		return false;
	return strcmp(host, own_host) == 0 ||
	       (error == EADDRINUSE && (is_wildcard(host) || is_wildcard(own_host)));
}

void listeners_check_trial(const struct supervisor *sup, const char *report, struct buf *errors)
{
	for (const char *at = report; (at = strstr(at, TRIAL_MARK)); at++) {
		char *rest, port[8], host[64];
		const int error = (int)strtol(at + strlen(TRIAL_MARK), &rest, 10);
		bool is_own = false;

		if (sscanf(rest, "%7s %63s", port, host) != 2)
			continue;
		for (uint32_t i = 0; i < sup->node.listeners; i++)
			is_own |= is_cause(sup->node.listener[i].fd, error, port, host);
		for (uint32_t i = 0; i < sup->peer_listeners; i++)
			is_own |= is_cause(sup->peer_listener[i], error, port, host);
		for (uint32_t i = 0; i < sup->admin_listeners; i++)
			is_own |= is_cause(sup->admin_listener[i], error, port, host);
		if (!is_own)
			buf_printf(errors, "port %s of %s: %s\n", port, host, strerror(error));
	}
}

const char *listener_type_name(const struct listener *listener)
{
	static const char *const names[] = {
		[LISTENER_TCP] = "tcp",           [LISTENER_TLS] = "tls",
		[LISTENER_SENTINEL] = "sentinel", [LISTENER_PRIMARY] = "primary",
		[LISTENER_UNIX] = "unix",         [LISTENER_CTL] = "ctl"
	};

	return names[listener->type];
}

void node_describe(const struct node *node, char *dst, size_t size)
{
	static const char *const notes[LISTENER_CTL] = { [LISTENER_TLS] = " (TLS)",
							 [LISTENER_SENTINEL] = " (Sentinel)",
							 [LISTENER_PRIMARY] = " (to the primary)" };
	size_t n = 0;

	for (uint32_t i = 0; i < node->listeners && n < size; i++) {
		const struct listener *l = &node->listener[i];

		if (l->type != LISTENER_CTL)
			n += (size_t)snprintf(dst + n, size - n, "%s%s%s", i > 0 ? " " : "",
					      l->text, notes[l->type] ? notes[l->type] : "");
	}
	if (node->listeners == 0)
		n = (size_t)snprintf(dst, size, "no TCP port");
	if (n < size)
		snprintf(dst + n, size - n, ", %u shard%s, %u prox%s", node->shards,
			 node->shards == 1 ? "" : "s", node->proxies,
			 node->proxies == 1 ? "y" : "ies");
}
