/* The control socket for bulkheadctl (ipc/admin.h): connections and answers. */
#ifndef BULKHEAD_SUPERVISOR_ADMIN_ADMIN_H
#define BULKHEAD_SUPERVISOR_ADMIN_ADMIN_H

#include "bulkhead/base/buf.h"
#include "bulkhead/base/list.h"
#include "bulkhead/supervisor/admin.h"

#include "admin/operation_request.h"
#include "supervisor.h"

enum {
	ADMIN_CLIENTS_MAX = 16,
	ADMIN_IMPORTS_MAX = 8, /* of them that hold import mode */
	ADMIN_PEERS_MAX = 4,   /* of them that are other members */
	ADMIN_QUEUE_MAX = 256, /* datagrams that wait for a client to read */
	ADMIN_IDLE_MS = 10000, /* to send the request, and to close after the answer */
};

struct audit_event;
struct cluster_command;
struct restart_job;

/* One request between two members. */
struct admin_peer {
	uint32_t node_id; /* of the other one; 0: none */
	uint64_t token;
};

struct admin_client {
	struct list link;
	struct supervisor *sup;
	uint64_t id; /* from 1 on, never reused */
	int fd;
	ev_io reader, writer;
	ev_timer idle;
	struct list queue;
	uint32_t queued;
	bool has_request, is_ended, is_gone;
	struct restart_job *job;                 /* NULL: none */
	struct cluster_command *cluster_command; /* NULL: none */
	struct audit_event *audited;             /* logged again at its end; NULL: none */
	bool waits_for_stop;
	bool holds_import_mode, holds_import_room;
	uint64_t reserved_dbs; /* while it holds import mode (ipc/import.h) */
	bool may_drop_clients; /* upgrade --force */
	struct operation_request operation;
	struct admin_peer peer;  /* this client is that member, and has no socket */
	struct admin_peer asked; /* it waits for that member's answer */
};

typedef void (*admin_run_fn)(struct admin_client *client, char *line);

struct admin {
	struct supervisor *sup;
	admin_run_fn run; /* gets each command line */
	int fd;
	ev_io acceptor;
	struct list clients;
	uint32_t n_clients;
	uint64_t last_id;
};

/* Opens the socket in the server's directory, unless an upgrade has passed it on (else -1); fatal
 * when that fails. Once, at start. */
void admin_open(struct supervisor *sup, int inherited_fd, admin_run_fn run);

/* The node does not stop after all: fails the clients that wait for that. */
void admin_stop_aborted(struct supervisor *sup, const char *why);

/* The node has stopped: ends all connections and removes the socket.
 * `bulkheadctl stop` prints `warning`, unless that is NULL. */
void admin_stopped(struct supervisor *sup, const char *warning);

/* Returns the event for the start of a command by the peer of this socket. */
struct audit_event admin_audit_event(int fd, uint32_t n, const char *const *words);

/* Records the client's one operation in the audit log: now, and with its result at admin_end(). */
void admin_audit(struct admin_client *client, uint32_t n, const char *const *words);

/* Returns a client whose answers go to that member, or NULL if there are too many. */
struct admin_client *admin_add_peer(struct supervisor *sup, const struct admin_peer *peer);
/* Returns a client for a request of the server itself, or NULL if there are too many. Nobody
 * reads its answers. */
struct admin_client *admin_add_own(struct supervisor *sup);
/* Sends the token, the kind and the text through gossip. The message may be lost. */
void admin_send_to_peer(struct supervisor *sup, const struct admin_peer *peer, unsigned kind,
			const char *text, size_t len);

/* Returns true if the client still waits, and its operation is in that stage. */
bool admin_is_in_stage(const struct admin_client *client, unsigned stage);

/* Suspends expiry until this client disconnects, and ends its answer. */
void admin_hold_import_mode(struct admin_client *client);
/* Likewise for ADMIN_IMPORT_ROOM. */
void admin_hold_import_room(struct admin_client *client);

#endif
