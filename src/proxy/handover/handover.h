/* The interface of src/proxy/handover, with a section for each file. */
#ifndef BULKHEAD_PROXY_HANDOVER_HANDOVER_H
#define BULKHEAD_PROXY_HANDOVER_HANDOVER_H

#include "proxy.h"

/* ---- record.c ---- */

/* The state file of a handover (ipc/handover.h): a struct handover_head, then for each connection a
 * struct record_head and the fields whose lengths it gives. A change needs a new BH_ABI.
 *
 * The writer handled client input for a long time, so the reader trusts nothing. No I/O.
 */

#define HANDOVER_MAGIC 0x7265766f646e6168ull

enum { RECORD_BYTES_MAX = 256 << 20 };

struct handover_head {
	uint64_t magic;
	uint64_t next_client_id;
	uint64_t peers; /* relay_peers() */
	struct {
		uint64_t told_epoch, delivered_stamp;
	} shard[BH_SHARDS_MAX];
};

enum record_field {
	FIELD_USER,
	FIELD_NAME,
	FIELD_LIB_NAME,
	FIELD_LIB_VER,
	FIELD_PEER,
	FIELD_LOCAL,
	FIELD_QUEUE,  /* the commands after MULTI, in RESP */
	FIELD_INPUT,  /* received and not run */
	FIELD_OUTPUT, /* not sent */
	/* For each enum channel_kind: one RESP array of the subscribed names, or nothing. */
	FIELD_SUBSCRIPTIONS,
	FIELDS = FIELD_SUBSCRIPTIONS + CHANNEL_KINDS
};

enum record_mark {
	MARK_UNIX = 1u << 0,
	MARK_MULTI = 1u << 1,
	MARK_MULTI_FAILED = 1u << 2,
	MARK_BEGUN = 1u << 3,   /* the first command of the input was dispatched, without effect */
	MARK_BLOCKED = 1u << 4, /* and blocked: see deadline_ms and arrival */
	MARK_PINNED = 1u << 5,
	MARK_UNBLOCKED = 1u << 6, /* the blocked command ends with the error of CLIENT UNBLOCK */
	MARK_LOCAL = 1u << 7,
	MARKS_ALL = (1u << 8) - 1,
};

struct record_head {
	uint64_t inode; /* of its socket */
	uint64_t id, created_ms, active_ms, total_in, total_out, total_commands;
	uint64_t watched_shards, watched_keys, redirect, deadline_ms, arrival;
	uint64_t watch_serial; /* part of the name by which the shards know its watcher */
	uint32_t flags;        /* record_pack_flags() */
	uint32_t marks, tracking, db, resp, replconf;
	uint32_t last_command; /* BH_COMMANDS_MAX: none */
	uint32_t len[FIELDS];
	uint64_t public_id, public_redirect;
	struct written written;
};

/* Converts between enum client_flag and the file's bits. Flags of requests in flight are
 * dropped. */
uint32_t record_pack_flags(uint32_t client_flags);
uint32_t record_unpack_flags(uint32_t packed);

/* Returns the name of the first invalid member, or NULL. */
const char *record_head_error(const struct record_head *head);
/* The same for a field of a valid head, whose texts are shown in CLIENT LIST. */
const char *record_field_error(enum record_field field, const struct buf *bytes);

/* ---- give.c ---- */

/* The old proxy's side of a handover (ipc/handover.h). */

/* CONTROL_HANDOVER; takes over its descriptor. */
void handover_order(struct control_message *msg);

/* Finishes the requests in flight by calling `turn`, and passes the connections to the supervisor.
 * The process must exit next. Returns false at once if no handover was ordered. */
bool handover_give(void (*turn)(void));

/* Writes the client's record, and moves its output there. The caller frees the fields. */
void handover_record(struct client *c, struct record_head *head, struct buf field[FIELDS]);

/* ---- reshard.c ---- */

/* The proxy's part in an online reshard: it keeps its clients and changes its shards
 * (ipc/reshard.h). */

/* CONTROL_RESHARD. Between RESHARD_UNMAP and RESHARD_ATTACH the proxy has no shards, so the caller
 * must do nothing but read control messages. */
void reshard_told(const struct control_message *msg);
bool reshard_is_attaching(void);

/* In each iteration, after the replies were taken: answers the order once it is done. */
void reshard_step(void);

/* ---- shed.c ---- */

/* Chooses the connections that the supervisor's order moves to another proxy (ADR 118). */

/* Replaces the current order. */
void shed_begin(const struct balance_order *next);
/* Call in each iteration of the loop, just before replies are written. */
void shed_choose(void);
/* Call just after they have been written. */
void shed_step(void);
/* Call when proxy.is_stopping is set. Every client then runs here or at the target. */
void shed_stop(void);

/* ---- take.c ---- */

/* The new proxy's side of a handover (ipc/handover.h). Without one, nothing here has an effect. */

/* CONTROL_TAKEOVER; takes over its descriptor. */
void takeover_order(struct control_message *msg);

/* Returns the number of inherited connections. */
uint32_t takeover_connections(void);

/* Returns true if the request segment is the predecessor's, and prepares it. Before
 * shards_start(). Fatal if the segment is invalid. */
bool takeover_link(void);

/* Restores the clients; they run in the first turn. Inside the sandbox. Fatal if the state is
 * invalid: the next process then starts without connections. */
void takeover_clients(void);

/* Makes a client of the socket and a valid record without transaction, watches, subscriptions or
 * tracking. It is closed if its user is gone. The caller frees the fields. */
struct client *takeover_session(int fd, const struct record_head *head, struct buf field[FIELDS]);

/* ---- transfer.c ---- */

/* Moves an idle connection from one running proxy to another (ADR 118). */

enum { TRANSFER_INPUT_MAX = 32 << 10 }; /* received and not run */

enum transfer_result {
	TRANSFER_NONE,   /* the lane is free */
	TRANSFER_OPEN,   /* the target has not decided */
	TRANSFER_FAILED, /* the client has just come back, and the lane is free */
};

/* Withdraws the offers of a dead predecessor. */
void transfer_start(void);

/* Returns true if the proxy `target` would take a connection now. */
bool transfer_is_possible(unsigned target);

/* Detaches the client and offers it in a free lane. It must have no request in flight, no unsent
 * reply and no state in the shards. */
void transfer_offer(unsigned lane, struct client *c, unsigned target);

/* Ends the lane's transfer if it has been decided or has timed out. */
enum transfer_result transfer_poll(unsigned lane);

/* Ends all transfers, so that each client is here or at its target. Runs no command. Blocks only if
 * a target was interrupted within the few instructions of its decision, and then for a limited
 * time. */
void transfer_settle(void);

/* Keeps all clients of the node on their proxies until that monotonic time, or the next call. */
void transfer_forbid(uint64_t until_ms);

/* Handles CONTROL_TRANSFER, and takes over its descriptor if it takes the connection. */
void transfer_receive(struct control_message *msg);

#endif
