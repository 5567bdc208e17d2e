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
	CONTROL__NONE, /* no message has this type */
#define CONTROL(type, ...) CONTROL_##type,
#include "bulkhead/ipc/control.def"
#undef CONTROL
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
/* To a worker, the bell of ROLE_SUPERVISOR is its exit pipe (worker/exit_pipe.c). */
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
