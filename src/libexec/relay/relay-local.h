/* What the files of src/libexec/relay share. */
#ifndef BULKHEAD_LIBEXEC_RELAY_RELAY_LOCAL_H
#define BULKHEAD_LIBEXEC_RELAY_RELAY_LOCAL_H

#include <netinet/in.h>
#include <stdbool.h>

#include "bulkhead/mesh/page.h"

/* ---- address.c ---- */

/* IPv4 and IPv6 socket addresses. */

union address {
	struct sockaddr any;
	struct sockaddr_in v4;
	struct sockaddr_in6 v6;
};

/* Returns false if the kernel cannot tell the socket's own address. */
bool address_of_socket(int fd, union address *ret);
/* As protected mode defines it. */
bool address_is_loopback(const union address *a);
unsigned address_port(const union address *a);
void address_set_port(union address *a, unsigned port);

/* ---- ports.c ---- */

/* Reuses the local ports of connections to the primary.
 *
 * The relay passes a client's FIN on, so it closes first, and its port stays in TIME_WAIT for a
 * minute. connect(2) does not choose such a port, which would limit all clients together to about
 * 470 connections a second. But Linux lets a socket that is bound to the port replace the old
 * connection, if that had TCP timestamps to tell its late segments by (RFC 6191).
 */

/* Returns a non-blocking socket that has begun to connect, or -1 and errno. */
int ports_connect(const union address *to);

/* Remembers the port of a socket from ports_connect() that is about to be closed. */
void ports_give(int fd);

/* ---- resolver.c ---- */

/* A child of the relay that does what needs files: it resolves names, and writes to a log file that
 * may have been rotated. It has no sandbox, and none of the relay's sockets or memory. */

enum { RESOLVER_ADDRESSES_MAX = 8 };

struct resolution {
	int error; /* of getaddrinfo(3) */
	unsigned count;
	union address address[RESOLVER_ADDRESSES_MAX];
};

/* Before the relay has listeners or mappings. The child ends with the relay, and the relay at its
 * next request if the child has died. */
void resolver_start(void);
/* Blocks until the name is resolved. */
void resolver_resolve(const char *host, struct resolution *ret);
__attribute__((format(printf, 1, 2))) void resolver_warn(const char *format, ...);

/* ---- target.c ---- */

/* Which node is the primary, and how to connect to it for a client. */

struct origin {
	union address client;
	union address reached; /* the address of this node that the client has connected to */
	bool is_local;         /* the client's own address is a loopback address */
	bool is_tls;
};

/* The ports are this node's own; 0: not open. */
void target_init(const struct gossippage *page, unsigned port, unsigned tls_port);

/* Reads the routes if they have changed. Returns true if target_node() is another one now. */
bool target_refresh(void);

/* Returns the id of the primary, or 0 if there is none. */
unsigned target_node(void);

/* Returns true if the node is up, as far as this one knows. */
bool target_is_up(unsigned node_id);

/* Returns the error for every client if the cluster has no primaries at all, and else NULL. */
const char *target_refusal(void);

/* Starts to connect. Returns a non-blocking socket, or -1 and a static text in *ret_cause. Each
 * `attempt` takes another address of a host name. With `may_block` it may wait for the resolver. */
int target_connect(const struct origin *origin, unsigned attempt, bool may_block,
		   const char **ret_cause);

/* Names the client on the new connection. Returns false if that fails. */
bool target_introduce(int fd, const struct origin *origin);

/* ---- tunnel.c ---- */

/* A tunnel is a client's connection together with the connection to the primary that it gets. */

/* Uses libev's default loop. `keepalive_s` is tcp-keepalive. */
void tunnels_init(unsigned limit, int keepalive_s);

/* Takes over an accepted socket. Beyond the limit the client gets an error. */
void tunnel_open(int fd, const union address *client);

/* Ends every tunnel. No watcher stays active once their replies have been delivered. */
void tunnels_end(void);

#endif
