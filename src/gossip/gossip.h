/* Private to the gossip process: its state and its modules. */
#ifndef BULKHEAD_GOSSIP_GOSSIP_H
#define BULKHEAD_GOSSIP_GOSSIP_H

#include <poll.h>

#include "bulkhead/base/list.h"
#include "bulkhead/base/settings.h"
#include "bulkhead/ipc/clockpage.h"
#include "bulkhead/ipc/crashpage.h"
#include "bulkhead/ipc/proxypage.h"
#include "bulkhead/mesh/page.h"
#include "bulkhead/tls/session.h"

enum {
	UNAUTHENTICATED_MAX = 64,
	CONNECTIONS_MAX = BH_SHARDS_MAX + MESH_CONNECTIONS_MAX + UNAUTHENTICATED_MAX,
};

enum connection_state {
	CONNECTION_DIALING,   /* no socket yet */
	CONNECTION_HANDSHAKE, /* TLS */
	CONNECTION_PEER,
	CONNECTION_WORKER,
};

struct connection {
	struct list link; /* gossip.connections, oldest first */
	enum connection_state state;
	int fd;
	struct tls_session *tls;    /* inbound: created when the first bytes arrive */
	struct mesh_stream *stream; /* NULL: inbound and not authenticated yet */
	bool awaits_writable;
	unsigned shard; /* CONNECTION_WORKER */
	uint64_t opened_us;
	char address[MESH_ADDRESS_SIZE];
};

struct gossip {
	uint32_t generation;
	struct settings settings;
	struct crashpage *crash;
	const struct clockpage *clock;
	struct gossippage *page;
	const struct shardpage *shardpages[BH_SHARDS_MAX];
	const struct proxypage *proxypages[BH_PROXIES_MAX];
	int proxy_bells[BH_PROXIES_MAX];
	int listeners[SETTINGS_ADDRS_MAX];
	unsigned shards, proxies, listener_count;
	int dialer; /* -1: none */
	struct tls_context *tls;
	struct mesh *mesh; /* NULL before GO */
	struct list connections;
	struct mesh_time now;
	uint64_t accept_after_us, status_due_us, load_due_us;
	uint64_t acked_version, routes_version; /* of the mesh, as published */
	bool is_stopping;
};

/* main.c */
void gossip_read_clocks(struct gossip *g);
_Noreturn void gossip_exit(struct gossip *g);

/* attach.c: handles one control message, and exits if the supervisor is gone. */
void attach_read_control(struct gossip *g);

/* connection.c */
struct connection *connection_add(struct gossip *g, enum connection_state state, int fd,
				  const char *address);
/* Frees it. `cause` NULL: not worth reporting. */
void connection_close(struct gossip *g, struct connection *c, const char *cause);
struct pollfd connection_interest(const struct connection *c);
/* True if there is wanted input that poll(2) cannot see. */
bool connection_has_input(const struct connection *c);
/* Advances the handshake or reads. May close `c`, but no other connection. */
void connection_handle(struct gossip *g, struct connection *c, int revents);
/* Writes the mesh's output. Returns false if it closed the connection. */
bool connection_flush(struct gossip *g, struct connection *c);

/* accept.c */
void accept_connections(struct gossip *g, int listener);
void accept_expire(struct gossip *g);

/* dial.c */
void dial_attach(struct gossip *g, int dialer);
void dial_due_peers(struct gossip *g);
void dial_read_result(struct gossip *g);

/* publish.c */
void publish_acks(struct gossip *g);
void publish_routes(struct gossip *g);
void publish_status(struct gossip *g);

#endif
