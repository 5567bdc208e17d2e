/* The control socket and the commands of bulkheadctl. */
#ifndef BULKHEAD_SUPERVISOR_ADMIN_ADMIN_LOCAL_H
#define BULKHEAD_SUPERVISOR_ADMIN_ADMIN_LOCAL_H

#include "bulkhead/base/list.h"
#include "bulkhead/supervisor/admin.h"
#include "bulkhead/supervisor/operation.h"

#include "supervisor.h"

struct cluster_command;
struct restart_job;

/* ---- operation_request.c: Takes an operator's request through its sequence. ---- */

/* One request. It is a part of its admin client, so it ends if that leaves before `run`. */
struct operation_request {
	enum operation kind;
	/* Begins the checks, which end with operation_passed() or operation_refuse(). */
	void (*check)(struct admin_client *client);
	/* Begins the operation, which ends the client's answer. NULL: it is only checked. */
	void (*run)(struct admin_client *client);
	char refusal[64]; /* begins the message of a refusal */
	/* An earlier step of the same command has run, so the checks count as running too. */
	bool is_continued;

	/* Private. */
	enum { OPERATION_UNUSED, OPERATION_CHECKING, OPERATION_WAITING, OPERATION_RUNNING } stage;
	uint64_t begun_ms;
	const char *awaited; /* the last reason that the client was given */
};

/* Copies the request and begins its sequence. A conflict ends it with EX_TEMPFAIL. So does the need
 * to wait, if another member has asked: its operator could not call the request off. */
void operation_begin(struct admin_client *client, const struct operation_request *request);

/* Returns the client with this id if its checks are still wanted, or NULL. */
struct admin_client *operation_find_checking(uint64_t client_id);

void operation_passed(struct admin_client *client);

/* Logs the refusal and ends the answer with `code`. `details` are whole lines, or "". */
void operation_refuse(struct admin_client *client, int code, const char *why, const char *details);

/* With each tick: continues or refuses the requests that have not run yet. */
void operations_review(const struct node *node);

/* ---- admin.c: The control socket for bulkheadctl (ipc/admin.h): connections and answers. ---- */

enum {
	ADMIN_CLIENTS_MAX = 16,
	ADMIN_IMPORTS_MAX = 8, /* of them that hold import mode */
	ADMIN_PEERS_MAX = 4,   /* of them that are other members */
	ADMIN_QUEUE_MAX = 256, /* datagrams that wait for a client to read */
	ADMIN_IDLE_MS = 10000, /* to send the request, and to close after the answer */
};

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

/* Returns the client after `previous`, or the oldest for NULL. Returns NULL at the end. */
struct admin_client *admin_next(const struct admin_client *previous);

/* Opens the socket in the server's directory, unless an upgrade has passed it on (else -1); fatal
 * when that fails. Once, at start. */
void admin_open(struct supervisor *sup, int inherited_fd, admin_run_fn run);

/* The node does not stop after all: fails the clients that wait for that. */
void admin_stop_aborted(const char *why);

/* The node has stopped: ends all connections and removes the socket.
 * `bulkheadctl stop` prints `warning`, unless that is NULL. */
void admin_stopped(struct supervisor *sup, const char *warning);

/* Returns the event for the start of a command by the peer of this socket. */
struct audit_event admin_audit_event(int fd, uint32_t n, const char *const *words);

/* Records the client's one operation in the audit log: now, and with its result at admin_end(). */
void admin_audit(struct admin_client *client, uint32_t n, const char *const *words);

/* Returns a client whose answers go to that member, or NULL if there are too many. */
struct admin_client *admin_add_peer(const struct admin_peer *peer);
/* Returns a client for a request of the server itself, or NULL if there are too many. Nobody
 * reads its answers. */
struct admin_client *admin_add_own(void);
/* Sends the token, the kind and the text through gossip. The message may be lost. */
void admin_send_to_peer(struct supervisor *sup, const struct admin_peer *peer, unsigned kind,
			const char *text, size_t len);

/* Returns true if the client still waits, and its operation is in that stage. */
bool admin_is_in_stage(const struct admin_client *client, unsigned stage);

/* Suspends expiry until this client disconnects, and ends its answer. */
void admin_hold_import_mode(struct admin_client *client);
/* Likewise for ADMIN_IMPORT_ROOM. */
void admin_hold_import_room(struct admin_client *client);

/* ---- admin_commands.c: The commands of bulkheadctl. ---- */

/* Runs one command line. */
void admin_run(struct admin_client *client, char *line);

/* ---- audit_log.c ---- */
/* Writes the audit log (ADR 154). Without audit-log, all functions do nothing. Only opening
 * and closing block, each for a limited time. */

/* At start, in the data directory. A file that cannot be opened is reported by health. */
void audit_log_open(const struct supervisor *sup);

/* Takes CONTROL_AUDIT. */
void audit_log_take(struct slot *sender, const struct control_message *msg);

/* With each tick: writes what has waited. */
void audit_log_flush(const struct node *node);

/* Writes the rest, before the process exits or executes its successor. May leave child processes
 * behind, which must not be killed. */
void audit_log_close(void);

/* Returns the pid of the child that is writing, or 0. */
pid_t audit_log_writer(void);

void audit_log_check_health(const struct node *node, struct health *h);

/* ---- cluster_command.c ---- */
/* The subcommands of `bulkheadctl cluster` that the gossip process runs (mesh_command()). The
 * supervisor knows none of them: it repeats the words until the answer is final, and prints each
 * answer that differs from the last. */

/* `word` starts with the subcommand. */
void cluster_command_start(struct admin_client *client, uint32_t words, const char *const *word);

/* Asks again for all clients that wait. */
void cluster_command_tick(const struct node *node);

/* CONTROL_CLUSTER. */
void cluster_command_take(struct slot *gossip, const struct control_message *msg);

/* ---- member_commands.c ---- */
/* The verbs of ADMIN_MEMBER (ipc/admin.h): all that one member can ask of another. */

/* Ends the client's answer, now or later. `argument` has at most ADMIN_REQUEST_MAX bytes. */
void member_commands_run(struct admin_client *client, const char *verb, const char *argument);

/* ---- member_requests.c ---- */
/* Takes ADMIN_MEMBER (ipc/admin.h) to the member that it names, and the answer back. */

/* `word` has the words after ADMIN_MEMBER. */
void member_requests_run(struct admin_client *client, uint32_t words, const char *const *word);
/* Sends a request to all other members, and awaits no answer. Warns of those that are away. */
void member_requests_tell_all(struct admin_client *client, const char *line);
/* CONTROL_PEER_ADMIN. */
void member_requests_take(struct slot *gossip, const struct control_message *msg);

#endif
