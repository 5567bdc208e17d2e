/* Private to the proxy: its state and the modules it is made of.
 *
 *   client socket → client.c (read, parse) → dispatch.c (table, checks) ─┬→ commands/ … reply
 *                                                                       ├→ direct.c  … reply from
 * the arena
 *                                                                       └→ route.c → ring(s)
 *   ring(s) → shards.c → pending.c (order, merge.c) → output.c → client_write.c (one write per
 * client and turn)
 *
 *   main.c      start, loop                    accept.c   listeners, limits on connections
 *   coalesce.c  requests in batches            client_write.c  replies to clients
 *   attach.c    what the supervisor hands over slab.c     memory for large arguments
 *   move.c      long arguments into the slab   bigmem.c   their memory before
 *   batch.c     order of pipelined requests across shards
 *   again.c     commands over several shards that are sent again
 *   blocked.c   commands that wait for data
 *   loan.c      long replies that stay in the arena until they are sent
 *   budget.c    what is refused, and given back, when the node's memory runs out
 *   scripts.c   which scripts shards know, and which occupy them
 *   transaction.c  MULTI: the queue, and the replies to EXEC
 *   users.c     who may do what; acl_log.c  what was denied
 *   pubsub.c    who is subscribed to what; audience.c  telling it to the shards
 *   tracking.c, invalid.c, forward.c   who caches keys, and what is told to them
 *   push.c      the place of messages among the replies
 *   export.c    RDB files for clients
 *   relay.c     asking the supervisor and the other proxies, through outbox.c
 *   stats.c, info*.c, latency.c, slowlog*.c, monitor.c   what is told about all of it
 *   pause.c, client_eviction.c, client_registry.c        what is done to many clients
 *
 * Replies keep the order of requests per connection: every request that cannot be answered at once
 * becomes a struct pending in its client's FIFO, and a reply leaves only when it is the first
 * there.
 */
#ifndef BULKHEAD_PROXY_PROXY_H
#define BULKHEAD_PROXY_PROXY_H

#include <ev.h>
#include <stdbool.h>
#include <stdint.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/base/list.h"
#include "bulkhead/base/settings.h"
#include "bulkhead/command/table.h"
#include "bulkhead/ipc/clockpage.h"
#include "bulkhead/ipc/control.h"
#include "bulkhead/ipc/crashpage.h"
#include "bulkhead/ipc/doorbell.h"
#include "bulkhead/ipc/limits.h"
#include "bulkhead/ipc/link.h"
#include "bulkhead/ipc/proxypage.h"
#include "bulkhead/ipc/shardpage.h"
#include "bulkhead/resp/parser.h"
#include "bulkhead/store/reader.h"
#include "reply/output.h"
#include "reply/push.h"
#include "util/table.h"

struct again;
struct blocked;
struct chunk;
struct client;
struct loan;
struct move;
struct pending;
struct pubsub;
struct slow_sender;
struct transaction;

enum {
	PROXY_READ_BYTES = 64 << 10,                      /* one read(2) */
	PROXY_READ_BIG = 256 << 10,                       /* one of a long argument */
	PROXY_LISTENERS_MAX = 2 * SETTINGS_ADDRS_MAX + 1, /* port, tls-port, unixsocket */
	PROXY_ACCEPTS_PER_TURN = 64,
	PROXY_FDS_RESERVED = 32,       /* descriptors that clients never get */
	PROXY_REPLIES_PER_TURN = 4096, /* of one shard, before clients get their turn */
	PROXY_TURN_BYTES = 2 << 20,    /* copied of blobs, written, or read of long arguments */
	CLIENT_NAME_MAX = 256,
	PROXY_ARGS_MAX = 1024,          /* of a command whose reply grows with them */
	UNAUTH_OUTPUT_MAX = 4096,       /* unread replies of a client that has not authenticated */
	SHARD_DOWN_PATIENCE_MS = 15000, /* a shard away for longer gets no new requests */
	SAMPLE_KEYS = 16,               /* directly read keys reported in one record */
	SAMPLE_EVERY = 8,               /* one direct read in so many is reported */
	RING_RESERVE_PART = 16,         /* commands leave 1/n of a request ring free */
	QUARANTINE_MAX = 64,
	CLIENT_PENDINGS_MAX = 65536, /* requests of one client that have not been answered */
	PENDINGS_MAX = 1 << 24,      /* of all clients */
};

/* What a parked client waits for: a shard (room in its ring), or one of these. */
enum {
	WAIT_FOR_SLAB = BH_SHARDS_MAX,
	WAIT_FOR_REPLIES,
	WAIT_FOR_MOVE,
	WAIT_FOR_TURN, /* others come first, and what it is owed is written */
	WAITS
};

/* ---- shards ---- */

struct shard_link {
	unsigned index;
	enum shard_state state;
	uint64_t generation;    /* of its worker, as far as the supervisor has told */
	uint64_t down_since_ms; /* while state is SHARD_DOWN */
	const struct shardpage *page;
	struct arena_view view;
	const struct reply_segment *replies;
	uint64_t replies_bytes;
	bool has_reader;
	struct request_writer writer;
	struct request_head *batch_begin; /* in the ring; NULL: not in the open batch */
	struct reply_reader reader;
	uint64_t reply_position;
	struct doorbell bell;
	bool needs_bell;       /* published since the last ring */
	struct ring_rest rest; /* of the requests */
	uint64_t in_flight;
	struct list loans; /* its blobs that clients are being sent, oldest first: loan.c */
	unsigned loan_count;
	uint64_t lent_bytes;
	struct buf sample; /* packed keys: u32 length, bytes */
	unsigned sample_count, sample_db, sample_skip;
	uint64_t told_epoch; /* of the dataset that has been told about subscriptions */
	uint64_t emptied_at; /* end of the replies that may be of the dataset before */
	bool is_emptied;     /* and they have not all been taken out */
	/* message_order.c */
	uint64_t delivered_stamp;  /* of the last message taken from the ring */
	uint64_t held_stamp;       /* of the message that waits at the ring's head; 0: none */
	uint64_t awaited_since_ms; /* other rings wait for its next message; 0: they do not */
	bool is_overdue;           /* that wait has timed out */
};

/* ---- pending replies ---- */

#define LOST_REPLY \
	"-WORKERLOST the shard crashed before this reply was delivered: the command was executed" \
	"\r\n"

enum pending_state { PENDING_OPEN, PENDING_DONE };

struct part {
	unsigned shard;
	struct buf reply;
	struct loan *lent; /* or the reply on loan */
	bool is_error;
};

struct pending {
	/* What every command needs comes first, then what most leave empty: a pipeline has hundreds
	 * of these on their way, and each line of the cache counts. */
	struct client *client; /* NULL: the connection is gone, the reply is dropped */
	struct pending *next;  /* FIFO of the client */
	uint32_t index, generation;
	enum pending_state state;
	uint8_t merge; /* enum merge_how */
	uint8_t resp;
	uint16_t command;
	uint16_t parts_total, parts_left;
	bool wants_again;    /* its home has undone it: see again.c */
	bool wants_all;      /* and wants all shards to take part */
	bool found_nothing;  /* several shards: its home had nothing to answer */
	bool is_waiting;     /* its shard keeps it, and owes no answer now */
	bool is_silent;      /* CLIENT REPLY OFF or SKIP: the reply is dropped in its turn */
	bool takes_loans;    /* on_done's passes on what is long, instead of looking into it */
	bool is_message;     /* no reply, but what stands between replies: push.h */
	uint32_t usec;       /* of the slowest part that has answered */
	uint64_t shard_mask; /* shards that still owe a part */
	size_t bytes;        /* of what it keeps, as counted in its client's pending_bytes */
	struct buf reply;    /* finished, or single, reply */

	struct again *again;        /* of a command that may have to be sent again: what to send */
	struct blocked *blocked;    /* of one that may wait for data: blocked.c */
	struct chunk *big;          /* what follows the reply, and is long */
	struct part *parts;         /* when parts_total > 1 */
	uint8_t *key_part;          /* MERGE_BY_KEY: part of each key, in request order */
	uint32_t *slab_units;       /* blocks to give back when all parts have answered */
	struct slow_sender *sender; /* for the slow log, once the client is gone */
	void (*on_done)(struct pending *p,
			void *arg); /* other users than clients (NULL: plain reply) */
	struct buf line;            /* what the slow log is to show of it, if no shard tells */
	void *on_done_arg;
	uint64_t began_ns; /* of a command of this proxy that others answer: pending_block() */
	uint32_t key_count;
	uint32_t slab_count;
};

/* A pending at the tail of the client's FIFO. Never fails. */
struct pending *pending_create(struct client *c, const struct command *cmd, unsigned parts);
uint64_t pending_token(const struct pending *p);
struct pending *pending_find(uint64_t token);
/* A part's reply came (bytes are copied). Frees and flushes what is complete. */
void pending_part(struct pending *p, unsigned shard, const void *bytes, size_t n, bool is_error);
/* The same in two steps: append the part's bytes to what begin returns, then end. */
struct buf *pending_part_begin(struct pending *p, unsigned shard);
void pending_part_end(struct pending *p, unsigned shard, bool is_error);
/* All parts have answered and p's command is sent again, in `parts` parts. */
void pending_renew(struct pending *p, unsigned parts);
/* Or, instead of appending: the part's bytes are the loan, which p takes over. */
void pending_part_lend(struct pending *p, unsigned shard, struct loan *loan);
/* Is anybody there to read what p's parts answer? */
bool pending_wants_reply(const struct pending *p);
void pending_free_parts(struct part *parts, unsigned n);
/* Completes p, whose reply has been written to p->reply by the proxy itself. */
void pending_finish(struct pending *p);
/* The running command of c is answered later, by others than shards: until then c runs no more. */
struct pending *pending_block(struct client *c);
/* Completes such a one: the client goes on. Not to be called by a command's handler. */
void pending_unblock(struct pending *p);
/* Have those behind p all been answered? Then their replies become part of p's. */
bool pending_gather(struct pending *p);
/* The client is going away: nobody waits for its pendings any more. */
void pending_abandon(struct client *c);
/* Answers everything that waits for `shard` with an error. */
void pending_fail_shard(unsigned shard, const char *text);
void pending_keep_slab(struct pending *p, uint32_t unit);
void pending_give_slab(struct pending *p);
uint64_t pending_count(void);
/* Puts bytes of no request between the replies to c, which has pendings: push.h. */
void pending_push(struct client *c, const struct buf *text, unsigned shard, enum push_place place);
/* Appends the replies behind p, all finished, to `out`, and forgets their pendings. */
void pending_take_behind(struct pending *p, struct buf *out);
/* Sends what stands behind c's first pending in front of it, as far as it is finished. */
void pending_overtake(struct client *c);
/* Must the client's next command wait until replies have left? */
bool pending_is_crowded(const struct client *c);

/* ---- clients ---- */

enum client_flag {
	CLIENT_CLOSE_AFTER_REPLY = 1u << 0, /* no more commands; close when everything is written */
	CLIENT_CLOSING = 1u << 1,           /* on the way out; do not touch */
	CLIENT_MONITOR = 1u << 2,
	CLIENT_REPLY_OFF = 1u << 3,
	CLIENT_REPLY_SKIP = 1u << 4, /* the next command's reply is dropped */
	CLIENT_REPLY_SKIP_THIS = 1u << 5,
	CLIENT_NO_EVICT = 1u << 6,
	CLIENT_NO_TOUCH = 1u << 7,
	CLIENT_DIRTY = 1u << 8,    /* on the list of clients to write to */
	CLIENT_PARKED = 1u << 9,   /* its next command waits: see waits_for */
	CLIENT_BARRIER = 1u << 10, /* its next command waits for the replies before it */
	CLIENT_AUTHENTICATED = 1u << 11,
	CLIENT_BLOCKED =
		1u << 12, /* waits for an answer from elsewhere: no more commands are read */
	CLIENT_PAUSED = 1u << 13, /* held by CLIENT PAUSE */
	CLIENT_IS_ADMITTED = 1u << 14,
	CLIENT_HOLDS_OUTPUT = 1u << 15, /* more replies are about to come: write them together */
	/* A command of its that may have to be sent again is under way: the next one waits. */
	CLIENT_FENCED = 1u << 16,
	/* For data (blocked.c): no more commands are run, but bytes are read. */
	CLIENT_WAITING = 1u << 17,
	CLIENT_TRACKS = 1u << 18,  /* shards are to remember which keys it reads now: tracking.c */
	CLIENT_CACHING = 1u << 19, /* it has said something else than usual about that */
	/* Clients of other proxies may have their tracking messages redirected to it. */
	CLIENT_IS_TARGET = 1u << 20,
	CLIENT_RESTRICTED = 1u << 21, /* its user may not do everything: users.h */
	CLIENT_TAKES_RDB = 1u << 22,  /* after SYNC: export.h */
	CLIENT_ONLY_READS = 1u << 23, /* so does the script that it waited to run: scripts_ask() */
};

struct client {
	uint64_t id;
	int fd;
	uint32_t flags;
	struct tls_session *tls; /* NULL: a plain connection */
	const struct user *user; /* "default" until AUTH */
	struct table_node by_id;
	struct list all;      /* proxy.clients */
	struct list dirty;    /* proxy.dirty, when CLIENT_DIRTY */
	struct list held;     /* proxy.held, when CLIENT_HOLDS_OUTPUT */
	struct list readable; /* proxy.readable, when its socket is */
	struct list
		/* proxy.parked[waits_for], when CLIENT_PARKED; pause.c's, when CLIENT_PAUSED */
		waiting;
	struct list monitor; /* monitor.c's, when CLIENT_MONITOR */
	struct ev_io reader, writer;
	struct resp_parser parser;
	struct move *move;               /* of the waiting command: move.c */
	struct transaction *transaction; /* after MULTI */
	struct transaction *answering;   /* after EXEC, while the proxy does its part */
	struct pubsub *pubsub;           /* after SUBSCRIBE and the like; see pubsub.h */
	struct {
		uint64_t shards; /* on which it may watch keys */
		int64_t keys;    /* that it watches there */
		uintptr_t ended; /* how often it has stopped to */
	} watch;
	struct {
		uint32_t options;  /* enum tracking_option */
		uint64_t redirect; /* id of the client that gets the messages, 0: itself */
	} tracking;
	struct buf *capture; /* where the reply of a command of its transaction goes, else NULL */
	struct buf in;
	size_t in_at; /* bytes of `in` that are done with */
	struct output out;
	struct pending *first, *last;
	struct pending *pushed_last; /* a message among these that no other one may overtake */
	uint32_t pending_count;
	size_t pending_bytes;    /* replies that are finished but not at their turn */
	size_t reply_bytes;      /* what its next reply may be expected to take */
	unsigned waits_for;      /* of the last attempt to run its next command */
	uint64_t busy_shards;    /* shards that may have something of this connection in flight */
	uint64_t message_shards; /* those of them on which it may publish messages */
	uint64_t last_shards;    /* of its latest request; 0 when nothing is in flight */
	bool is_last_ordered;    /* a sequence number covers that request: batch.h */
	unsigned db;
	int resp;
	uint32_t replconf; /* what it has said of itself: sync_commands.c */
	char name[CLIENT_NAME_MAX], lib_name[64], lib_ver[64];
	char peer[64], local[64];
	uint64_t created_ms, active_ms;
	uint64_t soft_limit_since_ms;
	const struct command *last_command;
	uint64_t total_in, total_out, total_commands;
	bool is_unix;
	bool is_holding; /* the parser's complete command has not been run yet */
};

/* A connection that is not a client yet. */
struct accepted {
	int fd;
	struct tls_session *tls;
	bool is_unix, is_local;
	char peer[64], local[64];
};

/* Takes over the socket and the session. */
struct client *client_create(const struct accepted *connection);
/* The client of this proxy, or NULL. */
struct client *client_find(uint64_t id);
/* Closes the connection and frees it once no callback uses it: at the end of the turn. */
void client_close(struct client *c);
/* Its command has found nothing, and waits for data: its departure matters from now on. */
void client_waits(struct client *c);
/* It will send no more; for clients that are not read. */
bool client_has_left(struct client *c);
/* After the loop has looked at the sockets: reads those that have something, or the first of them;
 * the others stay in proxy.readable. */
void client_read_some(void);
/* Reads and runs as many complete commands as it may. */
void client_process(struct client *c);
/* Where a reply of the running command goes, in order; end with client_reply_end(). */
struct buf *client_reply(struct client *c);
void client_reply_end(struct client *c);
/* The reply is this argument of the running command, whose memory may go with it. */
void client_reply_arg(struct client *c, const struct arg *a);
void client_error(struct client *c, const char *text);
void client_errorf(struct client *c, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* Continues a client that waits for replies, if it has them. False: it does not, or not for
 * these. */
bool client_continue(struct client *c);
/* Frees the clients that were closed; at the end of a turn. */
void client_free_closed(void);
/* Parks the client until there may be what it waits for (c->waits_for). */
void client_park(struct client *c);
/* A shard has answered c with so many bytes. */
void client_note_reply(struct client *c, size_t bytes);
/* Continues a parked client. */
void client_resume(struct client *c);
/* Continues clients that wait for room in that shard's ring or in the slab, one after the other
 * until there is none. */
void client_resume_parked(unsigned what);
/* The same for everything that clients wait for, at leisure. */
void client_parked_cron(void);
/* Once a turn: continues clients that gave way to others. True if there were any. */
bool client_turns_step(void);
size_t client_memory(const struct client *c);
/* The part of it that holds unprocessed input. */
size_t client_input_memory(const struct client *c);

/* client_write.c */
void client_write_start(void);
/* c goes away. */
void client_write_stop(struct client *c);
/* Bytes of replies that c has not been sent. */
size_t client_owed(const struct client *c);
/* Something was appended to c->out: write it at the end of the turn. */
void client_wrote(struct client *c);
/* The end of a turn: continues who waited for replies, writes, frees what was closed. */
void client_flush_all(void);
void client_on_writable(struct ev_loop *loop, struct ev_io *io, int events);
/* Closes clients that have been over their soft output limit for too long, whether or not there is
 * anything new to write to them. */
void client_output_cron(void);

/* ---- running commands ---- */

enum dispatch_result {
	DISPATCH_DONE, /* answered or on its way */
	DISPATCH_PARK, /* no room: the same command again later */
	DISPATCH_WAIT, /* barrier: the same command again when nothing is in flight */
	DISPATCH_HELD, /* CLIENT PAUSE: the same command again when it is over */
};
enum dispatch_result dispatch(struct client *c, uint32_t argc, const struct arg *argv);
/* An error that a client with these rights, or in this state, gets for the command; or NULL. Valid
 * until the next call. */
const char *dispatch_refusal(struct client *c, const struct command *cmd, uint32_t argc,
			     const struct arg *argv);
/* Runs a command of a transaction that the proxy answers. */
void dispatch_queued(struct client *c, const struct command *cmd, uint32_t argc,
		     const struct arg *argv);
/* Others have answered a command that this proxy had begun (pending_block()). */
void dispatch_answered(struct pending *p);
/* Before a run of commands: from here on time is counted as theirs. */
void dispatch_begin(void);

typedef void (*proxy_command_fn)(struct client *c, uint32_t argc, const struct arg *argv);
/* Handler of a row with where = RUN_PROXY, else NULL. commands/table.c. */
proxy_command_fn proxy_handler(uint16_t id);

enum dispatch_result route(struct client *c, const struct command *cmd, uint32_t argc,
			   const struct arg *argv);
/* One request to one shard, outside the order over shards, answered through `p` (one part). */
bool route_to_shard(struct pending *p, unsigned shard, const struct command *cmd, unsigned db,
		    int resp, uint32_t argc, const struct arg *argv);
/* The same with a head whose command, db, resp, client and flags are given. */
bool route_head(struct pending *p, unsigned shard, const struct request_head *head, uint32_t argc,
		const struct arg *argv);
/* Sends a command of several shards with a home again. False: not now, or never, if *refusal says
 * why. */
bool route_again(struct pending *p, const struct request_head *first,
		 const struct request_source *args, uint32_t argc, const char **refusal);
/* A shard_exec request (command/transaction.h) whose keys are of `shards`, home included; `flags`
 * (enum command_flag) are those of its commands. */
enum dispatch_result route_transaction(struct client *c, uint32_t flags, unsigned home,
				       uint64_t shards, uint32_t argc, const struct arg *argv);
/* The same in parts, each for its shard, which needs no other: one operation over several shards.
 * The reply to each has `part_of[i]`'s next element for command i of `count`. */
struct route_part {
	unsigned shard;
	uint32_t argc;
	const struct arg *argv;
};
enum dispatch_result route_transaction_parts(struct client *c, uint32_t flags,
					     const struct route_part *parts, unsigned n,
					     const uint8_t *part_of, uint32_t count);
/* An internal command of rows RUN_ALL in front of c's next one, without a reply; the arguments are
 * copied. False: there is no room for it now. */
bool route_silently(struct client *c, const struct command *cmd, uint32_t argc,
		    const struct arg *argv);
/* The same for no client, also of rows RUN_SPLIT, whose keys are of database `db`: the caller sets
 * on_done of what it returns, and gets the merged reply. NULL: there is no room for it now. */
struct pending *route_for_nobody(const struct command *cmd, unsigned db, uint32_t argc,
				 const struct arg *argv);
unsigned route_shard_of(const void *key, size_t len);
uint64_t route_all_shards(void);

/* Runs a command with CMD_DIRECT without the shard's worker. False: it is the worker's this time.
 */
bool direct_run(struct client *c, const struct command *cmd, const struct arg *argv);
void direct_flush_samples(struct shard_link *l);

/* ---- slab ---- */

void slab_init(uint8_t *base, uint64_t bytes);
/* A block of at least `bytes`; its unit number, 0 when the slab is full. */
uint32_t slab_take(uint64_t bytes);
void slab_give(uint32_t unit);
/* What a block for so many bytes takes from the slab. */
uint64_t slab_block_bytes(uint64_t bytes);
void *slab_at(uint32_t unit);
/* Unit of a block that starts at `ptr`, 0 if ptr is not the start of one in use. */
uint32_t slab_unit_of(const void *ptr);
uint64_t slab_used(void);
/* Gives the memory of all free blocks back to the kernel. */
void slab_trim(void);
/* Once a turn: a slice of what large blocks that were given back give back to the kernel. True if
 * there is more. */
bool slab_step(void);
/* Did a block become free since the last call? Then parked clients may find room. */
bool slab_was_given(void);

/* ---- the rest ---- */

struct proxy {
	unsigned slot;
	uint32_t generation;
	struct ev_loop *loop;
	struct settings settings;
	struct resp_limits limits;
	struct crashpage *crash;
	const struct clockpage *clock;
	const struct gossippage *gossip; /* NULL on a standalone node */
	struct proxypage *page;
	const struct proxypage *pages[BH_PROXIES_MAX]; /* by slot; own included */
	unsigned page_slot[BH_PROXIES_MAX];
	unsigned page_count;
	uint64_t horizon_max; /* of all that were stamped on requests */
	struct request_segment *requests;
	uint64_t requests_bytes;
	struct shard_link shards[BH_SHARDS_MAX];
	unsigned shard_count;
	int own_bell;
	int listeners[PROXY_LISTENERS_MAX];
	struct ev_io listener_watchers[PROXY_LISTENERS_MAX];
	unsigned listener_count;
	struct ev_timer accept_timer, cron_timer, held_timer;
	struct ev_io control_watcher, bell_watcher;
	struct ev_signal term_watcher;
	struct list clients, dirty, held, closing, readable, parked[WAITS];
	uint64_t client_count, next_client_id;
	unsigned monitors; /* MONITOR clients of this proxy */
	bool is_monitored; /* some proxy has one */
	uint64_t now_ms;   /* wall clock, which may step: for expiry and what users see as times */
	uint64_t mono_ms;  /* for intervals */
	struct control_quarantine quarantine[QUARANTINE_MAX];
	unsigned quarantine_count;
	bool is_going, is_stopping, is_orphan;
	uint64_t stop_deadline_ms;
	uint64_t turns;      /* of the loop */
	uint64_t turn_bytes; /* see proxy_worked() */
	struct buf scratch;
	struct buf spare; /* the read buffer that no client holds */
};
extern struct proxy proxy;

static inline struct proxy_stats *proxy_stats(void)
{
	return &proxy.page->stats;
}

/* main.c: sets now_ms and mono_ms. */
void proxy_read_clocks(void);

/* So many bytes were read, written or copied in this turn: all that is not small is counted, for
 * the longest turn is what other clients wait for. */
static inline void proxy_worked(size_t bytes)
{
	proxy.turn_bytes += bytes;
}

/* attach.c */
void attach_read_control(void);

/* accept.c */
void accept_start(void);
void accept_stop(void);
/* Makes a client of the connection, or closes it with an error: maxclients, protected-mode. */
void accept_admit(const struct accepted *connection);

/* shards.c */
void shards_start(void);
/* Takes all replies that are there; true if there were any. */
bool shards_drain(void);
bool shards_have_replies(void);
/* Does the shard look at our ring? Until it does it does not wait for our publications either, so
 * no multi may be sent: it would run those of others first that have larger keys. */
bool shards_is_attached(struct shard_link *l);
void shards_ring_bells(void);
/* From the cron: rings that nothing goes through give their memory back. */
void shards_cron(void);
uint64_t shards_in_flight(void);
uint64_t shards_horizon(unsigned shard);
void shards_set_state(const struct control_shard_state *state);
/* NULL if new requests may be sent to the shard, else the error to answer. */
const char *shards_refusal(unsigned shard);
/* The same for what may wait there for a slow script. */
const char *shards_absence(unsigned shard);
/* A shard that has not got its data yet, while the node starts from files; else NULL. */
const struct shard_link *shards_loading(void);
/* Where to run what any shard can: the first one, unless something long occupies it. */
unsigned shards_any(void);

/* monitor.c: tells every MONITOR client about a command that has been run or sent to its shards. */
void monitor_feed(const struct client *c, const struct command *cmd, uint32_t argc,
		  const struct arg *argv);

/* slowlog.c: an entry from a shard, for the client that asked. */
void slowlog_from_shard(const struct pending *p, const struct reply_head *head,
			const uint8_t *payload);
/* slowlog.c: all parts of p have answered. */
void slowlog_several(const struct pending *p);

/* relay.c */
void relay_message(const struct control_message *msg);
void relay_result(const struct control_message *msg);

#endif
