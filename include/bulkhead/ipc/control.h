/* Messages between the supervisor and its roles over the control socket (SOCK_SEQPACKET).
 *
 * One datagram is one message: a fixed header, a payload of a type known by `type`, at most one
 * descriptor. The header says whether a descriptor must come; one that is missing, unexpected or
 * cut off makes the message invalid. Messages of another generation are dropped and counted.
 *
 *   role                          supervisor
 *   HELLO {abi, role, slot}   →
 *                             ←   CONFIG (sealed memfd with settings_encode() text and users)
 *                             ←   SEGMENT …, BELL …, LISTENER …   everything this role may see
 *                             ←   GO {start mode}
 *   READY                     →
 *                             ←   later: SEGMENT (a new proxy generation), PROXY_DEAD, SHARD_STATE,
 *                                 CONFIG, QUARANTINE, RELAY, STOP
 */
#ifndef BULKHEAD_IPC_CONTROL_H
#define BULKHEAD_IPC_CONTROL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "bulkhead/ipc/limits.h"

enum role {
	ROLE_SUPERVISOR,
	ROLE_PROXY,
	ROLE_WORKER,
	ROLE_CTL,
	ROLE_GOSSIP,
	ROLE_SEARCH,
	ROLE__COUNT
};
const char *role_name(enum role role); /* "worker" */

enum control_type {
	CONTROL_HELLO = 1,      /* role → supervisor: struct control_hello */
	CONTROL_CONFIG,         /* → role: struct control_config + fd */
	CONTROL_CONFIG_ACK,     /* ← role: struct control_config_ack, reason text after it */
	CONTROL_SEGMENT,        /* → role: struct control_segment + fd */
	CONTROL_BELL,           /* → role: struct control_bell + fd */
	CONTROL_LISTENER,       /* → proxy, gossip: struct control_bell (index) + fd */
	CONTROL_GO,             /* → role: struct control_go */
	CONTROL_READY,          /* ← role: struct control_ready */
	CONTROL_SHARD_STATE,    /* → proxy: struct control_shard_state */
	CONTROL_PROXY_DEAD,     /* → worker: struct control_proxy_dead */
	CONTROL_PROXY_DEAD_ACK, /* ← worker: struct control_proxy_dead */
	CONTROL_RING_DRAINED,   /* ← worker: struct control_proxy_dead: that ring is empty now */
	CONTROL_STOP,           /* → role: finish what is begun, mark DONE, exit 0 */
	CONTROL_SETTINGS_SET,   /* ← proxy: struct control_request, then "name = value" lines */
	CONTROL_SETTINGS_REWRITE, /* ← proxy: struct control_request */
	CONTROL_USERS,            /* ← proxy: struct control_request, then words (ipc/users.h) */
	/* → proxy: struct control_request with result, then the error, or the reply if that is not
	 * +OK */
	CONTROL_RESULT,
	CONTROL_RELAY, /* proxy → supervisor → other proxies: struct control_relay, then bytes */
	CONTROL_QUARANTINE,     /* → proxy: array of struct control_quarantine, the whole list */
	CONTROL_SHUTDOWN,       /* ← proxy: struct control_request (SHUTDOWN command) */
	CONTROL_LINK_VIOLATION, /* ← role: struct control_proxy_dead: that peer broke a rule */
	CONTROL_LOG_ASK,        /* ← worker: struct control_log: about the files of its log */
	CONTROL_LOG_FILE,       /* → worker: struct control_log + fd */
	CONTROL_LOG_TOLD,       /* → worker: struct control_log, where there is no file to give */
	CONTROL_EXPORT,         /* ← proxy: struct control_export: have the data written */
	CONTROL_EXPORTER,       /* → proxy: likewise + fd, the exporter's orders (ipc/export.h) */
	CONTROL_SNAPSHOT,       /* → worker: struct control_snapshot + fd, the file to write */
	CONTROL_SNAPSHOT_STATE, /* ← worker: struct control_snapshot */
	CONTROL_SNAPSHOT_CUT,   /* → proxy: struct control_snapshot: send the cut to all shards */
	CONTROL_SNAPSHOT_END,   /* → worker: struct control_snapshot: stop, and close the file */
	CONTROL_MIGRATE,        /* ← proxy: struct control_request: start a migrator */
	CONTROL_MIGRATOR,       /* → proxy: likewise + fd, its socket (ipc/migrate.h) */
	CONTROL_ESCROW,         /* → agent: struct control_escrow + fd, the log's directory */
	CONTROL_ESCROW_MADE,    /* ← agent: struct control_escrow_made */
	CONTROL_CREDENTIALS,    /* → role: fd, a validated bundle (base/credentials.h) */
	CONTROL_CHANNEL, /* → worker, gossip: uint32_t shard + fd, a socket (crdt/channel.h) */
	CONTROL_LOADER,  /* → proxy: fd, the connection of the startup loader (ADR 30) */
	CONTROL_DIALER,  /* → gossip: fd, the socket of a new bulkhead-dialer */
	CONTROL_DIALED,  /* dialer → gossip: struct control_dial + fd, a TCP connection */
	CONTROL_DIAL_FAILED,    /* dialer → gossip: struct control_dial */
	CONTROL_STDERR,         /* → role: fd, the log file after its rotation */
	CONTROL_HOTKEYS,        /* → proxy: struct hotkeys_order (ipc/hotkeys.h) */
	CONTROL_HOTKEYS_REPORT, /* ← proxy: struct hotkeys_report */
	CONTROL_HANDOVER,       /* → proxy: struct control_handover + fd (ipc/handover.h) */
	CONTROL_CONNECTION,     /* ← proxy: fd, a client's socket */
	CONTROL_HANDED_OVER,    /* ← proxy: struct control_takeover */
	CONTROL_TAKEOVER,       /* → proxy: struct control_takeover + fd */
	CONTROL_MEMBERS,        /* ↔ gossip: uint64_t version, then the text of mesh/table.h */
	CONTROL_MEMBERS_SAVED,  /* → gossip: uint64_t version */
	CONTROL_CLUSTER,        /* ↔ gossip: struct control_cluster, then words or the answer */
	/* → gossip: it may adopt a placement rule. ← gossip: that rule's text; or no text, once the
	 * node has caught up on all partitions. */
	CONTROL_COLOCATE,
	CONTROL_RESHARD,       /* struct control_reshard (ipc/reshard.h) */
	CONTROL_RESHARD_FD,    /* the same + fd */
	CONTROL_UPGRADING,     /* → worker: the stop that follows need not sync the WAL */
	CONTROL_ROLLBACK_FILE, /* → gossip: fd (mesh/file.h) */
	CONTROL_BALANCE,       /* → proxy: struct control_balance (ipc/balance.h) */
	/* proxy → supervisor → proxy: struct control_transfer + fd, a client's socket. A receiver
	 * that is out of descriptors gets the message without it. */
	CONTROL_TRANSFER,
	CONTROL_CULPRITS,       /* ↔ gossip: an array of struct culprit (ipc/culprit.h) */
	CONTROL_CULPRITS_TAKEN, /* → gossip: the proxies have been sent its last array */
	CONTROL_KEY_SAMPLES,    /* ← proxy: struct key_samples (ipc/key_samples.h) */
	CONTROL_DEFINITIONS,    /* ↔ gossip: a batch of crdt/definition.h */
	CONTROL_PEER_ADMIN,   /* ↔ gossip: uint32_t node id, then a message of or for that node */
	CONTROL_IMPORT_LEASE, /* ← proxy: struct control_request, then as in ipc/import.h */
	CONTROL_SEARCH_WANTED, /* ← proxy: a request waits for the search process */
	CONTROL_SEARCH_LINK,   /* → role: struct control_bell, the other end, + fd, a socket */
	CONTROL_SEARCH_CACHE,  /* → search: fd, the file of its graph cache */
	CONTROL_AUDIT,         /* ← proxy, only with audit-log: struct audit_event */
	CONTROL_USERS_SENT,    /* → gossip: uint64_t, for mesh_note_users_sent() */
	CONTROL_UNSENT,        /* ↔ gossip: struct control_unsent; from gossip, then bytes */
	CONTROL_SEARCH_FILE,   /* → search: fd; before GO to load indexes, later to save them */
	CONTROL_SEARCH_SAVE,   /* → search: enum search_save as a byte; ← the same, when done */
	CONTROL_SPILL_FILE,    /* → gossip: fd, for base/spill.h */
	CONTROL_TRAIN,         /* ← worker: start a trainer; → worker: that has failed */
	CONTROL_TRAINER,       /* → worker: fd, its socket (ipc/trainer.h) */
	CONTROL__COUNT
};

enum { CONTROL_PAYLOAD_MAX = 65536 };
#define CONTROL_MAGIC 0x4c744342u

struct control_header {
	uint32_t magic;
	uint16_t type;
	uint16_t has_fd;
	uint32_t generation; /* of the role that sends or receives */
	uint32_t len;        /* payload bytes after the header */
};

struct control_hello {
	uint32_t abi, role, slot, generation;
	int32_t pid;
	uint32_t pad;
};
struct control_config {
	uint64_t config_generation;
};
struct control_config_ack {
	uint64_t config_generation;
	uint32_t accepted, pad;
};

enum segment_kind {
	SEGMENT_CRASHPAGE, /* own, writable */
	SEGMENT_CLOCK,
	SEGMENT_ARENA,      /* index = shard; writable for its worker, to all others read-only */
	SEGMENT_SHARDPAGE,  /* likewise */
	SEGMENT_REPLIES,    /* index = shard; writable for its worker */
	SEGMENT_PROXYPAGE,  /* index = slot; writable for its proxy */
	SEGMENT_REQUESTS,   /* index = slot, generation; writable for its proxy */
	SEGMENT_GOSSIPPAGE, /* writable for gossip (mesh/page.h) */
	SEGMENT_SEARCHPAGE, /* writable for the search process */
};
struct control_segment {
	uint32_t kind, index;
	uint64_t generation; /* REQUESTS: of the proxy */
	uint64_t bytes;
	uint32_t writable;
	uint32_t dead;      /* REQUESTS: that proxy generation is dead, its ring is to be drained */
	uint64_t void_from; /* with dead: its `intent` when it died */
};
/* To a worker, the bell of ROLE_SUPERVISOR is its exit pipe (worker/exit_pipe.h). */
struct control_bell {
	uint32_t role, index;
};

enum start_mode { START_FRESH, START_WARM, START_COLD, START_VERIFY };
struct control_go {
	uint32_t mode;         /* workers: enum start_mode */
	uint32_t skip_open;    /* cold start after a crash: do not run the request that was open */
	uint64_t died_mono_ns; /* when the predecessor stopped serving, 0: there was none */
	/* workers: number of the log that it writes; 0: none. A new one begins with what is in
	 * memory, and its files hold nothing from before. */
	uint32_t log, log_is_new;
	uint64_t load_limit; /* workers: bytes that the node may use during recovery; 0: any */
	uint32_t command_count; /* commands that every process of the node knows */
	/* workers: exit with EX_DATAERR if the shard's memory cannot be kept, because it has no WAL
	 * and must not be served empty */
	uint32_t must_keep_memory;
};
struct control_ready {
	uint64_t keys, bytes;
	uint32_t mode; /* workers: how it has started, enum start_mode */
	uint32_t has_lost_part; /* of a split write, which has crashed two predecessors */
};
enum heartbeat_state {
	HEARTBEAT_OK,
	HEARTBEAT_STALLED, /* none for worker-stall-warn-ms: busy, starved of CPU or hung */
	HEARTBEAT_FROZEN,  /* stopped by a signal or a debugger */
};
struct control_shard_state {
	uint32_t shard, state;
	uint64_t generation;
	uint64_t down_since_ms;  /* monotonic; valid unless the shard is up */
	uint32_t heartbeat, pad; /* enum heartbeat_state */
};
struct control_proxy_dead {
	uint32_t slot, pad;
	uint64_t generation, void_from;
};
struct control_request {
	uint64_t id;
	uint32_t result; /* 0: done */
	uint32_t flags;  /* of SHUTDOWN: below */
};
enum {
	SHUTDOWN_NOW = 1,
	SHUTDOWN_FORCE = 2,
	SHUTDOWN_NOSAVE = 4,
	SHUTDOWN_SAVE = 8,
	SHUTDOWN_ABORT = 16
};
struct control_relay {
	uint32_t from_slot, to_slot; /* to_slot UINT32_MAX: all others */
	uint64_t id;
	uint32_t kind, last;
};
struct control_quarantine {
	uint64_t fingerprint;
	uint64_t until_ms;
	uint32_t shard, crashes;
	char command[32];
};

/* Answered by CONTROL_EXPORTER, or by CONTROL_RESULT: EXPORT_IS_BUSY, because there is one already,
 * or an error with its text. */
enum { EXPORT_IS_BUSY = 2 };
struct control_export {
	struct control_request request;
	/* 0: the RDB file goes to who gives the orders. Else to the file that rdb-on-save asks for,
	 * which then covers so many saves (ipc/clockpage.h). */
	uint64_t saves;
};
/* In request.flags. CONTROL_EXPORT: the WAL cannot be used. CONTROL_EXPORTER: the exporter reads a
 * snapshot and needs no LSNs. */
enum { EXPORT_FROM_SNAPSHOT = 1 };

/* Saving or exporting without the WAL (ADR 37). */
enum snapshot_state {
	SNAPSHOT_STARTED,
	SNAPSHOT_COPIED,  /* all keys are in the file, and changes are appended until the cut */
	SNAPSHOT_WRITTEN, /* the file is complete */
	SNAPSHOT_FAILED,  /* the worker has logged the cause */
};
struct control_snapshot {
	uint64_t number;
	uint32_t state;    /* from a worker: enum snapshot_state */
	uint32_t is_final; /* to a worker: the proxies have stopped, so no cut will come */
	uint64_t changes;  /* SNAPSHOT_WRITTEN: shardpage.changes at the cut */
};

/* A worker opens no files, and knows its log's by number. */
enum log_request {
	/* answer: first and last number there are, and the directory, to sync it and to hold its
	 * lock; EWOULDBLOCK: another process has that still */
	LOG_DIRECTORY,
	/* answer: the predecessor's directory, locked as above but without a wait for the disk;
	 * ENOENT: there is none */
	LOG_LOCK,
	LOG_READ,   /* answer: file `number`, to be read */
	LOG_GO_ON,  /* answer: the last file, to be read and written */
	LOG_NEXT,   /* answer: an empty file behind the last one, to be read and written */
	LOG_ESCROW, /* answer: the escrow (log/escrow.h), to be read; or ENOENT */
	LOG_MIRROR, /* answer: the file for log/mirror.h, and its length in `last` */
	/* A checkpoint has the number of the file with which the log goes on behind it; the files
	 * before that one, and older checkpoints, are covered by it. */
	LOG_CHECKPOINT,      /* answer: the newest one before `number`, to be read; or ENOENT */
	LOG_CHECKPOINT_NEW,  /* answer: an empty file, to be written */
	LOG_CHECKPOINT_KEEP, /* that is checkpoint `number`; answer: the directory, to sync it */
	LOG_CHECKPOINT_DROP, /* that is nothing; answer as that of LOG_REMOVE */
	/* Once checkpoint `number` is on the disk. Answer: a covered file, which has no name any
	 * more and is freed when it is closed; ENOENT: there is none; EAGAIN: ask again soon,
	 * somebody else opens them now; EBUSY: the rest stays until it is in the archive. */
	LOG_REMOVE,
	/* Checkpoint `number`, the first one of a new log, is on the disk. Answer, when that is so
	 * for all shards: the directory that has the log from now on, to sync it. */
	LOG_BASE,
	LOG_GIVE_UP, /* a new log cannot be begun, for what `number` says, an errno; no answer */
	LOG_SPILL,   /* answer: the file for base/spill.h, also if there is no log */
	LOG_REQUEST__COUNT
};
struct control_log {
	uint32_t request; /* enum log_request */
	int32_t error;    /* answer: 0 or an errno, and then there is no file */
	uint64_t number, first, last;
};

/* The order of bulkhead-escrow, behind the segments that it needs. */
struct control_escrow {
	uint32_t abi, shards;
	uint32_t log;         /* its number */
	uint32_t is_last;     /* all roles have ended: for all operations, whatever `key` is */
	uint64_t key;         /* up to which one; 0: only the logs of shards without a worker */
	uint64_t keeps_parts; /* 0: only those logs, even if it is the last */
};
struct control_escrow_made {
	uint64_t bytes; /* all as in struct escrow_head */
	uint64_t kept[BH_SHARDS_MAX], owed[BH_SHARDS_MAX];
};

struct control_dial {
	char address[264], error[128];
	uint32_t resolved; /* IP addresses of a name; 0: not a name */
};

/* A subcommand of bulkheadctl cluster: struct mesh_command. */
struct control_cluster {
	uint64_t id, elapsed_ms;
	uint32_t is_first, result; /* enum mesh_result */
};

/* A piece of a request of mesh/unsent.h. The answer to each has the offset of the next, and comes
 * for the last one when the links are durable. Offset 0 asks to begin again later. */
struct control_unsent {
	uint64_t number, offset, total;
};

/* After STOP, gossip waits at most this long for its peers' acknowledgements. */
enum { GOSSIP_DRAIN_MS = 1000 };

struct control_message {
	struct control_header head;
	int fd; /* -1: none. Owned by whoever received the message */
	_Alignas(8) uint8_t payload[CONTROL_PAYLOAD_MAX];
};

/* Sends one message; `fd` -1 for none (it stays the caller's); the type says whether there must be
 * one. Returns 0, -EAGAIN when the socket is full (the caller queues or drops), -EPIPE when the
 * peer is gone, -EMSGSIZE above CONTROL_PAYLOAD_MAX, or another negative errno. Never blocks if the
 * socket is non-blocking. `tail` is appended to the payload (may be NULL, 0). */
int control_send(int socket, uint32_t generation, enum control_type type, const void *payload,
		 size_t len, const void *tail, size_t tail_len, int fd);

/* The type of the next message, which stays there; 0: there is none. CONTROL_STOP also if the peer
 * is gone, whatever it has sent before. Does not block. Worker. */
unsigned control_peek(int socket);

/* Receives one message into *msg; msg->fd is then the caller's. Returns 1; 0 at end of file;
 * -EAGAIN; -EPROTO for anything that breaks the rules above, a payload shorter than its type's
 * struct included (all its descriptors are closed first, the socket stays usable); or another
 * negative errno. */
int control_recv(int socket, struct control_message *msg);

struct settings;

/* Role's side of CONFIG: reads the settings, has the log and apply() follow them, and answers
 * CONFIG_ACK. *settings stays as it was if they cannot be used. `users`, which only proxies get,
 * are described in ipc/users.h. A message without a file is a panic. */
void control_take_config(int socket, uint32_t generation, const struct control_message *msg,
			 struct settings *settings,
			 void (*apply)(void *arg, const char *users, size_t len), void *arg);

/* Role's side: sends HELLO, followed by `tail`: a worker's or proxy's struct command_numbers.
 * Returns as control_send(). */
int control_hello_send(int socket, enum role role, uint32_t slot, uint32_t generation,
		       const void *tail, size_t tail_len);

/* Sends HELLO at the start of a role. Fatal if `socket` is not a control socket. A supervisor that
 * has died since the fork is no error: the role's next read finds the end of the stream. */
void control_greet(int socket, enum role role, uint32_t slot, uint32_t generation, const void *tail,
		   size_t tail_len);

/* Payload of at least `n` bytes, or NULL when the message is shorter: validates before use. */
static inline const void *control_payload(const struct control_message *msg, size_t n)
{
	return msg->head.len >= n ? msg->payload : NULL;
}

#endif
