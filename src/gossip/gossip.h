/* Private to the gossip process: its state and its modules. */
#ifndef BULKHEAD_GOSSIP_GOSSIP_H
#define BULKHEAD_GOSSIP_GOSSIP_H

#include <netinet/in.h>
#include <poll.h>

#include "bulkhead/base/list.h"
#include "bulkhead/base/settings.h"
#include "bulkhead/ipc/clockpage.h"
#include "bulkhead/ipc/control.h"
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
	uint64_t batches_until_us; /* nonzero: a little input does not make the socket readable */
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
	int bell;           /* proxies ring it when clients use WAIT */
	bool has_bell_rung; /* since the last step */
	int dialer;         /* -1: none */
	struct tls_context *tls;
	struct mesh *mesh; /* NULL before GO */
	struct list connections;
	struct mesh_time now;
	uint64_t accept_after_us, status_due_us, load_due_us, trim_due_us;
	uint64_t commands, commanded_us; /* of the proxies' clients, and when that last changed */
	uint64_t acked_version, routes_version; /* of the mesh, as published */
	bool is_stopping;
	uint64_t failover_order[BH_PROXIES_MAX]; /* the last that was handled */
	struct member_table membership;          /* as last exchanged with the supervisor */
	uint64_t saved_version;
	bool is_saving;
	size_t culprits_passed; /* to the supervisor, which has yet to confirm them */
	bool may_adopt_rule, is_complete;
	char local_host[INET6_ADDRSTRLEN]; /* of a peer connection; empty: there was none */
};

union socket_address {
	struct sockaddr any;
	struct sockaddr_in v4;
	struct sockaddr_in6 v6;
};

/* main.c */
void gossip_read_clocks(struct gossip *g);
_Noreturn void gossip_exit(struct gossip *g);

/* attach.c: handles one control message, and exits if the supervisor is gone. */
void attach_read_control(struct gossip *g);
void attach_configure_mesh(struct gossip *g);

/* membership.c */
void membership_take(struct gossip *g, const struct control_message *msg);
/* Asks the supervisor to save the table if it has changed. */
void membership_save(struct gossip *g);
/* Asks for a restart if the node must adopt a placement rule. Call it periodically. */
void membership_request_rule(const struct gossip *g);
/* Tells the supervisor once that data with the empty rule has all partitions. Likewise. */
void membership_report_complete(struct gossip *g);
void membership_on_saved(struct gossip *g, const struct control_message *msg);
void membership_run_command(struct gossip *g, const struct control_message *msg);
/* Returns mesh_options.address, valid until the next call. */
const char *membership_own_address(const struct gossip *g);
/* A node that listens on a wildcard learns its address from an authenticated connection. */
void membership_note_socket(struct gossip *g, int fd);

/* unsent.c */
void unsent_pass(struct gossip *g);
void unsent_on_answer(struct gossip *g, const struct control_message *msg);

/* management.c */
void management_take(struct gossip *g, const struct control_message *msg);
/* After each step. */
void management_pass(struct gossip *g);

/* host.c */
/* Returns the partitions that the workers may write before this process publishes routes. */
struct partset host_writable(const struct gossip *g);
void host_start(struct gossip *g);
/* Before each step. */
void host_report(struct gossip *g);
/* Handles CONTROL_RESHARD. The second echoes it, after the step that has settled the messages. */
void host_detach(struct gossip *g, const struct control_message *msg);
void host_confirm_detach(const struct gossip *g);

/* crash.c: the first runs before each step, and the second after it. */
void crash_close_workers(struct gossip *g);
void crash_pass_culprits(struct gossip *g);
/* Handles CONTROL_CULPRITS and CONTROL_CULPRITS_TAKEN. */
void crash_on_control(struct gossip *g, const struct control_message *msg);

/* connection.c */
struct connection *connection_add(struct gossip *g, enum connection_state state, int fd,
				  const char *address);
/* Frees it. `cause` NULL: not worth reporting. */
void connection_close(struct gossip *g, struct connection *c, const char *cause);
struct pollfd connection_interest(const struct connection *c);
/* True if there is wanted input that poll(2) cannot see. */
bool connection_has_input(const struct connection *c);
/* Before a wait. Sets c->batches_until_us, when the socket must be read even without an event. */
void connection_pace(const struct gossip *g, struct connection *c);
/* Advances the handshake or reads. May close `c`, but no other connection. */
void connection_handle(struct gossip *g, struct connection *c, int revents);
/* Writes the mesh's output. Returns false if it closed the connection. */
bool connection_flush(struct gossip *g, struct connection *c);

/* accept.c */
void socket_address_host(const union socket_address *a, char host[INET6_ADDRSTRLEN]);
void socket_address_text(const union socket_address *a, char text[MESH_ADDRESS_SIZE]);
void accept_connections(struct gossip *g, int listener);
void accept_expire(struct gossip *g);

/* dial.c */
void dial_attach(struct gossip *g, int dialer);
void dial_due_peers(struct gossip *g);
void dial_read_result(struct gossip *g);

/* publish.c */
bool publish_has_new_acks(const struct gossip *g);
void publish_acks(struct gossip *g);
void publish_routes(struct gossip *g);
void publish_catch_up(struct gossip *g);
/* Before any output goes to a worker. */
void publish_closed(struct gossip *g);
void publish_barrier(struct gossip *g);
/* Returns what the previous gossip process has left in the page. */
struct mesh_commit published_commit(const struct gossip *g);
void publish_commit(struct gossip *g);
void publish_lease(struct gossip *g);
void publish_needs_workers(struct gossip *g);
void publish_status(struct gossip *g);

#endif
