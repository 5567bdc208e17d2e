/* Inbound connections, which are limited in number and time until they have authenticated. */
#include <arpa/inet.h>
#include <errno.h>
#include <stdio.h>
#include <sys/socket.h>

#include "bulkhead/base/log.h"
#include "gossip.h"

enum {
	ACCEPTS_PER_ITERATION = 8,
	AUTHENTICATION_TIMEOUT_US = 5 * 1000 * 1000,
	ACCEPT_PAUSE_US = 1000 * 1000,
};

void socket_address_host(const union socket_address *a, char host[INET6_ADDRSTRLEN])
{
	if (a->any.sa_family == AF_INET6)
		inet_ntop(AF_INET6, &a->v6.sin6_addr, host, INET6_ADDRSTRLEN);
	else
		inet_ntop(AF_INET, &a->v4.sin_addr, host, INET6_ADDRSTRLEN);
}

void socket_address_text(const union socket_address *a, char text[MESH_ADDRESS_SIZE])
{
	char host[INET6_ADDRSTRLEN] = "?";
	socket_address_host(a, host);
	if (a->any.sa_family == AF_INET6)
		snprintf(text, MESH_ADDRESS_SIZE, "[%s]:%u", host, ntohs(a->v6.sin6_port));
	else
		snprintf(text, MESH_ADDRESS_SIZE, "%s:%u", host, ntohs(a->v4.sin_port));
}

/* Closing the oldest keeps idle connections from locking a peer out. */
static void make_room(struct gossip *g)
{
	struct connection *oldest = NULL;
	unsigned count = 0;
	list_each (it, &g->connections) {
		struct connection *c = list_container(it, struct connection, link);
		if (c->stream == NULL && count++ == 0)
			oldest = c;
	}
	if (count == UNAUTHENTICATED_MAX)
		connection_close(g, oldest, "too many unauthenticated connections");
}

static void admit(struct gossip *g, int fd, const union socket_address *from)
{
	char address[MESH_ADDRESS_SIZE];
	socket_address_text(from, address);
	make_room(g);
	(void)connection_add(g, CONNECTION_HANDSHAKE, fd, address);
}

void accept_connections(struct gossip *g, int listener)
{
	for (unsigned i = 0; i < ACCEPTS_PER_ITERATION; i++) {
		union socket_address from = { .v6 = { 0 } };
		socklen_t len = sizeof(from);
		int fd = accept4(listener, &from.any, &len, SOCK_NONBLOCK | SOCK_CLOEXEC);
		if (fd >= 0) {
			admit(g, fd, &from);
			continue;
		}
		if (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM) {
			log_warn("cannot accept a peer connection: %m");
			g->accept_after_us = g->now.mono_us + ACCEPT_PAUSE_US;
		}
		return;
	}
}

void accept_expire(struct gossip *g)
{
	list_each_safe (it, &g->connections) {
		struct connection *c = list_container(it, struct connection, link);
		if (c->stream == NULL && c->opened_us + AUTHENTICATION_TIMEOUT_US < g->now.mono_us)
			connection_close(g, c, "TLS handshake timed out");
	}
}
