/* The state that the proxy's modules share. Each module declares its functions in its own header;
 * docs/ARCHITECTURE.md lists the folders.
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
#include "bulkhead/base/panic.h"
#include "bulkhead/base/settings.h"
#include "bulkhead/command/acl.h"
#include "bulkhead/command/table.h"
#include "bulkhead/ipc/clockpage.h"
#include "bulkhead/ipc/control.h"
#include "bulkhead/ipc/crashpage.h"
#include "bulkhead/ipc/doorbell.h"
#include "bulkhead/ipc/limits.h"
#include "bulkhead/ipc/link.h"
#include "bulkhead/ipc/proxypage.h"
#include "bulkhead/ipc/shardpage.h"
#include "bulkhead/mesh/partset.h"
#include "bulkhead/resp/parser.h"
#include "bulkhead/store/reader.h"
#include "reply/output.h"
#include "util/util.h"

struct again;
struct blocked;
struct client;
struct client_hooks;
struct mesh_routes;
struct move;
struct pending;
struct pending_ops;
struct pubsub;
struct relay_hooks;
struct searchpage;
struct sentinel_channels;
struct slow_sender;
struct transaction;

enum {
	PROXY_READ_BYTES = 64 << 10,                      /* one read(2) */
	PROXY_READ_BIG = 256 << 10,                       /* one of a long argument */
	PROXY_LISTENERS_MAX = 3 * SETTINGS_ADDRS_MAX + 2, /* TCP ports and Unix sockets */
	PROXY_ACCEPTS_PER_TURN = 64,
	PROXY_FDS_RESERVED = 32,       /* descriptors that clients never get */
	PROXY_REPLIES_PER_TURN = 4096, /* of one shard, before clients get their turn */
	PROXY_TURN_BYTES = 2 << 20,    /* copied of blobs, written, or read of long arguments */
	CLIENT_NAME_MAX = 256,
	UNAUTH_OUTPUT_MAX = 4096, /* unread replies of a client that has not authenticated */
	SAMPLE_KEYS = 16,         /* directly read keys reported in one record */
	SAMPLE_EVERY = 8,         /* one direct read in so many is reported */
	RING_RESERVE_PART = 16,   /* commands leave 1/n of a request ring free */
	QUARANTINE_MAX = 64,
	CLIENT_PENDINGS_MAX = 65536,   /* requests of one client that have not been answered */
	PENDINGS_MAX = 1 << 24,        /* of all clients */
	RELAY_ANSWER_BYTES = 64 << 20, /* of one proxy's answer to another */
	/* Of uncommitted writes in strong mode: a quarter of what a replica holds for one cut. */
	STRONG_WINDOW_BYTES = 8 << 20,
};

/* What a parked client waits for: a shard (room in its ring), or one of these. */
enum {
	WAIT_FOR_CRON = 0, /* it tries the list of every shard */
	WAIT_FOR_SLAB = BH_SHARDS_MAX,
	WAIT_FOR_EVICTION,
	WAIT_FOR_INDEXING,
	WAIT_FOR_BARRIER,
	WAIT_FOR_REPLIES,
	WAIT_FOR_MOVE,
	WAIT_FOR_BLOCKED, /* clients that are served first: yield.h */
	WAIT_FOR_TURN,    /* others come first, and what it is owed is written */
	WAITS
};

/* ---- shards ---- */

struct shard_link {
	unsigned index;
	enum shard_state state;
	uint64_t generation;    /* of its worker, as far as the supervisor has told */
	uint64_t down_since_ms; /* unless state is SHARD_UP */
	bool has_timed_out;     /* it has not been up for shard-timeout-ms */
	enum heartbeat_state heartbeat;
	const struct shardpage *page;
	struct arena_view view;
	const struct reply_segment *replies;
	uint64_t replies_bytes;
	bool has_reader;
	struct request_writer writer;
	struct request_head *batch_begin; /* in the ring; NULL: not in the open batch */
	struct reply_reader reader;
	uint64_t reply_position;
	uint64_t reply_limit, reply_cleared; /* routing/withheld.c */
	struct doorbell bell;
	struct ring_rest rest; /* of the requests */
	uint64_t in_flight;
	struct list loans; /* its blobs that clients are being sent, oldest first: loan.c */
	unsigned loan_count;
	uint64_t lent_bytes;
	struct buf sample; /* packed keys: u32 length, bytes */
	unsigned sample_count, sample_db, sample_skip;
	size_t quiet_sample_bytes; /* sent without waking the worker */
	uint64_t told_epoch;       /* of the dataset that has been told about subscriptions */
	uint64_t emptied_at;       /* end of the replies that may be of the dataset before */
	bool is_emptied;           /* and they have not all been taken out */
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
#define AGAIN_TOO_LONG "TRYAGAIN shard unavailable, command not executed"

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
	bool is_message;     /* no reply, but what stands between replies: push.c */
	bool is_confined;    /* a script that later commands do not wait for: route_confined() */
	bool is_multi_write; /* cross-shard: no worker refuses its parts */
	bool accepts_stale;  /* its client had sent READONLY */
	bool is_member;      /* of a group, and not yet sent alone: group.c */
	bool has_changed;    /* several shards: one that has answered may have changed data */
	bool has_write;      /* of an EXEC: it has a write command */
	uint32_t usec;       /* of the slowest part that has answered */
	uint64_t shard_mask; /* shards that still owe a part */
	size_t bytes;        /* of what it keeps, as counted in its client's pending_bytes */
	struct buf reply;    /* finished, or single, reply */

	const struct pending_ops *ops; /* set if `again` or `blocked` is */
	struct again *again;        /* of a command that may have to be sent again: what to send */
	struct blocked *blocked;    /* of one that may wait for data: blocked.c */
	struct chunk *big;          /* what follows the reply, and is long */
	struct part *parts;         /* when parts_total > 1 */
	uint8_t *key_part;          /* MERGE_BY_KEY: part of each key, in request order */
	uint32_t *slab_units;       /* blocks to give back when all parts have answered */
	uint64_t slab_bytes;        /* its share of pending_slab_bytes() */
	struct slow_sender *sender; /* for the slow log, once the client is gone */
	void (*on_done)(struct pending *p,
			void *arg); /* other users than clients (NULL: plain reply) */
	struct buf line;            /* what the slow log is to show of it, if no shard tells */
	void *on_done_arg;
	uint64_t began_ns; /* of a command of this proxy that others answer: pending_block() */
	uint32_t key_count;
	uint32_t slab_count;
};

/* ---- ACL users; acl/users.c manages the set ---- */

/* What a new set of users does to one that is there. */
enum user_fate { USER_STAYS, USER_CHANGES, USER_ENDS_LOGINS, USER_GOES };

struct user {
	struct arg name;
	struct acl_user rights;
	struct buf rules;     /* as text, passwords included: what ACL LIST shows behind the name */
	struct buf selectors; /* as text behind the name: what goes with scripts */
	bool is_unlimited;
	enum user_fate fate;
};

/* ---- clients ---- */

/* A blocked command that a handover or a reshard has taken back from its shards. */
struct suspended {
	uint64_t number;      /* it is the next command while total_commands has this value */
	uint64_t deadline_ms; /* monotonic; 0: none */
	uint64_t arrival;     /* orders it among other blocked commands */
	bool ends_with_error; /* at the deadline, which CLIENT UNBLOCK has set */
	size_t len;           /* 0: the command is in the client's input */
	char command[];       /* in RESP */
};

enum client_flag {
	CLIENT_CLOSE_AFTER_REPLY = 1u << 0, /* it is ending: session/ending.c */
	CLIENT_CLOSING = 1u << 1,           /* on the way out; do not touch */
	CLIENT_MONITOR = 1u << 2,
	CLIENT_REPLY_OFF = 1u << 3,
	CLIENT_REPLY_SKIP = 1u << 4, /* the next command's reply is dropped */
	CLIENT_REPLY_SKIP_THIS = 1u << 5,
	CLIENT_NO_EVICT = 1u << 6,
	CLIENT_NO_TOUCH = 1u << 7,
	CLIENT_DIRTY = 1u << 8,       /* on the list of clients to write to */
	CLIENT_SAW_REPLICA = 1u << 9, /* it was last told that this node is one: primary.c */
	CLIENT_BARRIER = 1u << 10,    /* its next command waits for the replies before it */
	CLIENT_AUTHENTICATED = 1u << 11,
	CLIENT_HOLDS_OUTPUT = 1u << 15, /* more replies are about to come: write them together */
	/* A command of its that may have to be sent again is under way: the next one waits. */
	CLIENT_FENCED = 1u << 16,
	CLIENT_TRACKS = 1u << 18,  /* shards are to remember which keys it reads now: tracking.c */
	CLIENT_CACHING = 1u << 19, /* it has said something else than usual about that */
	/* Clients of other proxies may have their tracking messages redirected to it. */
	CLIENT_IS_TARGET = 1u << 20,
	CLIENT_RESTRICTED = 1u << 21, /* its user may not do everything: users.c */
	CLIENT_TAKES_RDB = 1u << 22,  /* after SYNC or PSYNC: export.c, feed/replicas.c */
	CLIENT_ONLY_READS = 1u << 23, /* so does the script that it waited to run: scripts_ask() */
	CLIENT_FROZEN = 1u << 24,     /* for a handover: it is neither read nor run */
	CLIENT_READS_REPLICAS = 1u << 25, /* it has sent READONLY */
	CLIENT_NAMES_SCRIPT = 1u << 26,   /* an unanswered request may name a script by its SHA-1 */
	CLIENT_CAPA_REDIRECT = 1u << 27,  /* CLIENT CAPA; only filters look at it */
	CLIENT_OVERFLOWED = 1u << 28,     /* a message found no memory: it is about to be closed */
	CLIENT_HUNG_UP = 1u << 29,        /* it does not count: client_uncount() */
	CLIENT_IN_SCRIPT = 1u << 30,      /* a confined script of its own may be running */
	CLIENT_IMPORTS = 1u << 31,        /* it has sent CRDT.IMPORT: ipc/import.h */
};

/* Why a client runs no further command. Only a running command begins a wait, so there is at most
 * one. CLIENT_BARRIER and CLIENT_FROZEN are flags, because they can be set during any of these. */
enum client_wait {
	WAIT_NONE,
	WAIT_PARKED, /* its next command needs room or its turn: see waits_for */
	WAIT_PAUSED, /* its next command is held by CLIENT PAUSE */
	WAIT_ANSWER, /* a process other than a worker has to answer its last command */
	WAIT_DATA,   /* its last command is a blocking one (blocked.c); the socket is still read */
};

/* When the running command joins the open group: group.c. */
enum grouping {
	GROUPING_NONE,
	GROUPING_SHARED,      /* if it needs a two-phase commit that others can share */
	GROUPING_PIPELINED,   /* if the command that follows it would have to wait */
	GROUPING_NEEDED,      /* always: it would have to wait itself */
	GROUPING_SPECULATIVE, /* always: it may block, or follows a member that may */
};

enum written_state { WRITTEN_SOUND, WRITTEN_LOST, WRITTEN_REPORTED };

/* The partitions that a client has written, for WAIT in cluster mode (reply/written.c). */
struct written {
	struct partset recent;      /* since its last WAIT */
	struct partset earlier;     /* before that */
	uint32_t earlier_count;     /* the reply of that WAIT */
	uint16_t state;             /* enum written_state */
	uint16_t has_scripts;       /* since its last WAIT */
	uint64_t undeclared_writes; /* of all shards, before the first of those scripts */
	uint64_t answered_us;       /* all writes had run by then; or WRITTEN_UNANSWERED */
	uint64_t reviewed_ms;       /* `state` accounts for the losses found up to then */
};

/* Why a client waits: waits.c. */
struct client_cause {
	uint8_t cause; /* enum wait_cause */
	uint8_t shard; /* with CAUSE_SHARD */
};

struct client {
	uint64_t id; /* names this proxy's slot, so it changes when the client moves */
	int fd;
	uint32_t flags;
	struct tls_session *tls; /* NULL: a plain connection */
	const struct user *user; /* "default" until AUTH */
	struct table_node by_id;
	struct list all;      /* proxy.clients */
	struct list dirty;    /* proxy.dirty, when CLIENT_DIRTY */
	struct list held;     /* proxy.held, when CLIENT_HOLDS_OUTPUT */
	struct list readable; /* proxy.readable, when its socket is */
	struct list woken;    /* proxy.woken, after client_wake() */
	struct list
		/* proxy.parked[waits_for], with WAIT_PARKED; pause.c's, with WAIT_PAUSED */
		waiting;
	struct list monitor; /* monitor.c's, when CLIENT_MONITOR */
	struct list hung_up; /* session.c's, when CLIENT_HUNG_UP */
	struct ev_io reader, writer;
	struct resp_parser parser;
	struct move *move;               /* of the waiting command: move.c */
	struct transaction *transaction; /* after MULTI */
	struct transaction *answering;   /* after EXEC, while the proxy does its part */
	uint64_t exec_time_us;           /* when its request was sent, for the slow log; or 0 */
	struct pubsub *pubsub;           /* after SUBSCRIBE and the like; see pubsub.h */
	struct suspended *suspended;     /* a blocked command across a handover; see blocked.h */
	struct {
		uint64_t shards;    /* on which it may watch keys */
		int64_t keys;       /* that it watches there */
		int64_t named;      /* keys in its WATCH commands; known before their replies */
		uint64_t bytes;     /* that they take in the workers */
		uint64_t key_bytes; /* of each key of the last WATCH, on average */
		bool has_failed;    /* a WATCH was refused, so EXEC must not run */
		uint8_t times;      /* it has sent WATCH; saturates */
		uintptr_t ended;    /* how often it has stopped to */
		struct watch_hold *hold; /* NULL, unless a request that may be retried uses them */
	} watch;
	struct {
		uint32_t options;         /* enum tracking_option */
		uint64_t redirect;        /* id of the client that gets the messages, 0: itself */
		uint64_t public_redirect; /* its public_id */
	} tracking;
	struct buf *capture; /* where the reply of a command of its transaction goes, else NULL */
	struct buf in;
	size_t big_private; /* bytes that the parser holds for large arguments outside the slab */
	size_t big_missing; /* bytes of its last large argument that have not arrived */
	size_t in_at;       /* bytes of `in` that are done with */
	struct output out;
	struct pending *first, *last;
	struct pending *pushed_last; /* a message among these that PUSH_IN_ORDER may not overtake */
	struct pending *timed;       /* the one whose latency is measured: stats_time_request() */
	uint64_t timed_ns;           /* when that request arrived; 0: there is none */
	struct client_cause in_ring; /* of its oldest request; set only within waits_sample() */
	uint64_t *push_marks;        /* by enum push_place and shard: reply/pending.c */
	uint32_t pending_count;
	size_t pending_bytes; /* replies that are finished but not at their turn */
	size_t reply_bytes;   /* what its next reply may be expected to take */
	size_t last_reply_bytes;
	bool is_multiplexed;   /* its last input came before the replies to the earlier one */
	bool has_sent_all;     /* its input has ended */
	bool is_unreachable;   /* its socket has failed: its input still runs, without replies */
	bool is_muted;         /* it gets no more replies, and is about to end: reply/outage.c */
	bool is_dismissed;     /* client_dismiss() */
	bool is_in_hangup_set; /* session/consumers.c */
	bool has_left_unread;  /* it has hung up while its socket was not read */
	uint64_t present_ns;   /* its input counts as received at this monotonic time */
	enum client_wait wait;
	unsigned waits_for;      /* of the last attempt to run its next command */
	uint64_t busy_shards;    /* shards that may have something of this connection in flight */
	uint64_t written_shards; /* it may have written there since its last successful WAITAOF */
	uint64_t message_shards; /* those of them on which it may publish messages */
	uint64_t syncing_shards; /* appendfsync always: its writes there may not be durable yet */
	uint64_t last_shards;    /* of its latest request; 0 when nothing is in flight */
	uint64_t write_shards;   /* the same for its latest write */
	bool is_last_ordered;    /* a sequence number covers that request: batch.h */
	enum grouping grouping;
	uint64_t group_number; /* of the latest group that it has joined */
	unsigned group_member; /* its latest request there */
	struct {
		bool is_active;   /* it has speculative members, whose bytes stay in `in` */
		bool has_failed;  /* their group has aborted */
		uint16_t skips;   /* blocking commands that go alone before the next attempt */
		uint16_t backoff; /* `skips` after the last failure */
	} speculation;            /* pipeline.c */
	struct {
		uint64_t since_ns; /* its next command follows the writes up to then; 0: not set */
		bool has_pushed;   /* a request in flight may make a blocked client ready */
	} yield;
	uint8_t times_blocked; /* saturates; see blocked_is_consumer() */
	uint32_t request_usec; /* that its latest request has taken */
	unsigned db;
	int resp;
	uint32_t replconf;    /* what it has said of itself: sync_commands.c */
	char *announced_host; /* by REPLCONF ip-address, or NULL */
	char name[CLIENT_NAME_MAX], lib_name[64], lib_ver[64];
	char peer[64], local[64];
	uint64_t public_id;             /* its first id, which is the one that users see */
	struct table_node by_public_id; /* if that differs from its id */
	uint64_t created_ms, active_ms, written_ms, ending_since_ms;
	uint64_t soft_limit_since_ms;
	const struct command *last_command;
	uint64_t total_in, total_out, total_commands;
	bool is_unix;
	bool is_local;    /* by its socket, which is the relay's if `peer` is a relayed client */
	bool is_pinned;   /* a tracking redirect has its id, so it does not move */
	bool is_sentinel; /* it has connected to sentinel-port */
	bool is_holding;  /* the parser's complete command has not been run yet */
	struct sentinel_channels *sentinel_channels; /* NULL: it has subscribed to none there */
	/* With proxy.may_redirect. */
	struct written written;
	struct partset watched;
	bool has_lost_watch;    /* one of `watched` has moved away */
	uint64_t asked_command; /* total_commands after its last ASKING; 0: none */
	struct {
		uint64_t since_us, command; /* which is its total_commands then */
	} barrier; /* the read barrier that it last waited for: search/drop.c */
};

static inline void client_begin_wait(struct client *c, enum client_wait wait)
{
	BH_ASSERT(c->wait == WAIT_NONE || c->wait == wait);
	c->wait = wait;
}

/* Does nothing if the client waits for something else by now. */
static inline void client_end_wait(struct client *c, enum client_wait wait)
{
	if (c->wait == wait)
		c->wait = WAIT_NONE;
}

/* A connection that is not a client yet. */
struct accepted {
	uint64_t id, public_id; /* after a handover; 0: a new one */
	int fd;
	struct tls_session *tls;
	bool is_unix, is_local, is_sentinel;
	bool may_be_plain; /* its first byte decides whether it uses TLS */
	char peer[64], local[64];
};

/* ---- running commands ---- */

/* A command whose keys have been hashed. All its arguments are short. */
struct keyed_call {
	const struct command *cmd;
	const struct arg *argv;
	uint32_t argc, key_count;
	const struct read_lookup *keys; /* those of consecutive calls are consecutive */
	bool is_spread;                 /* they are on several shards */
};
enum { KEYED_KEYS_MAX = 128 }; /* of all calls that are passed together */

/* Returns the error for a command that the client may not run, or NULL. */
typedef const char *(*refusal_fn)(struct client *c, const struct command *cmd, uint32_t argc,
				  const struct arg *argv);

enum dispatch_result {
	DISPATCH_DONE, /* answered or on its way */
	DISPATCH_PARK, /* no room: the same command again later */
	DISPATCH_WAIT, /* barrier: the same command again when nothing is in flight */
	DISPATCH_HELD, /* CLIENT PAUSE: the same command again when it is over */
	DISPATCH_NEXT, /* only between the stages of dispatch(): the command goes on */
};

static inline enum dispatch_result dispatch_park(struct client *c, unsigned waits_for)
{
	c->waits_for = waits_for;
	return DISPATCH_PARK;
}

/* ---- the rest ---- */

/* What another proxy asks this one (control/relay.h). The bytes must be validated. */
struct relay_question {
	unsigned from; /* its slot */
	const uint8_t *bytes;
	size_t len;
	struct buf *answer; /* is appended here */
};

struct proxy {
	unsigned slot;
	uint32_t generation;
	uint32_t link_generation; /* of its rings: an earlier process's after a handover */
	struct ev_loop *loop;
	struct settings settings;
	struct resp_limits limits;
	struct crashpage *crash;
	const struct clockpage *clock;
	const struct gossippage *gossip;  /* NULL on a standalone node */
	const struct mesh_routes *routes; /* a copy, at most a turn old */
	const struct searchpage *search;
	struct proxypage *page;
	const struct proxypage *pages[BH_PROXIES_MAX]; /* by slot; own included */
	unsigned page_count;
	uint64_t horizon_max; /* of all that were stamped on requests */
	struct request_segment *requests;
	uint64_t requests_bytes;
	struct shard_link shards[BH_SHARDS_MAX];
	unsigned shard_count;
	int own_bell;
	int listeners[PROXY_LISTENERS_MAX];
	unsigned listener_count;
	struct ev_timer held_timer;
	struct ev_io control_watcher, bell_watcher;
	struct ev_signal term_watcher;
	struct list clients, dirty, held, closing, readable, woken, parked[WAITS];
	unsigned writers; /* clients that are owed more than the last write took */
	uint64_t client_count, tls_clients;
	uint64_t bells_due; /* shards that were sent something since their doorbell rang */
	uint64_t in_flight; /* the sum over all shards */
	uint64_t big_private, big_missing; /* the sums over all clients */
	unsigned monitors;                 /* MONITOR clients of this proxy */
	bool is_crowded;   /* clients have filled the node, as of this turn; see budget.h */
	bool is_monitored; /* some proxy has one */
	uint64_t now_ms;   /* wall clock, which may step: for expiry and what users see as times */
	uint64_t mono_ms;  /* for intervals */
	uint64_t mono_ns;
	struct control_quarantine quarantine[QUARANTINE_MAX];
	unsigned quarantine_count;
	bool may_redirect;  /* a member of a cluster, in cluster mode */
	bool has_primary;   /* the cluster has `writers = primary` */
	bool has_successor; /* it is expected to take over from this primary if the WAL fails */
	bool is_open;       /* under the routes of the last turn no command is held or refused */
	bool is_going, is_stopping, is_orphan;
	uint64_t turns;      /* of the loop */
	uint64_t turn_bytes; /* see proxy_worked() */
	struct buf scratch;
	struct buf spare; /* the read buffer that no client holds */
	const struct client_hooks *client_hooks;
	const struct relay_hooks *relay_hooks;
	int64_t tls_expiry_s; /* of the server certificate, as Unix time */
	uint8_t tls_serial[PROXY_SERIAL_BYTES];
};
extern struct proxy proxy;

static inline struct proxy_stats *proxy_stats(void)
{
	return &proxy.page->stats;
}

/* Which of its slot's rings this process uses. */
static inline unsigned proxy_ring_index(void)
{
	return proxy.link_generation % BH_RING_GENERATIONS;
}

/* Returns the number of proxies that share a limit of the node. With packed connections, those
 * are this one and the others that have clients. */
unsigned proxy_count_in_use(void);

/* The callback of a timer that only starts another turn of the event loop. */
void proxy_only_wake(struct ev_loop *loop, struct ev_timer *timer, int events);

/* Sets now_ms, mono_ms and mono_ns. */
void proxy_read_clocks(void);

/* So many bytes were read, written or copied in this turn: all that is not small is counted, for
 * the longest turn is what other clients wait for. */
static inline void proxy_worked(size_t bytes)
{
	proxy.turn_bytes += bytes;
}

#endif
