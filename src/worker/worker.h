/* The state that the worker's modules share. Each module declares its functions in its own header;
 * docs/ARCHITECTURE.md lists the folders.
 */
#ifndef BULKHEAD_WORKER_WORKER_H
#define BULKHEAD_WORKER_WORKER_H

#include <ev.h>
#include <stdbool.h>
#include <stdint.h>

#include "bulkhead/base/fault.h"
#include "bulkhead/base/buf.h"
#include "bulkhead/base/settings.h"
#include "bulkhead/command/exec.h"
#include "bulkhead/ipc/clockpage.h"
#include "bulkhead/ipc/control.h"
#include "bulkhead/ipc/crashpage.h"
#include "bulkhead/ipc/doorbell.h"
#include "bulkhead/ipc/limits.h"
#include "bulkhead/ipc/link.h"
#include "bulkhead/ipc/proxypage.h"
#include "bulkhead/net/ticker.h"
#include "bulkhead/store/keyspace.h"
#include "bulkhead/store/post.h"
#include "bulkhead/store/reader.h"
#include "bulkhead/store/shard.h"
#include "bulkhead/store/upkeep.h"
#include "memory/claim.h"
#include "memory/compressor.h"
#include "memory/defragger.h"
#include "memory/eviction.h"
#include "memory/usage.h"
#include "replication.h"
#include "request/ahead.h"
#include "request/hold.h"

enum {
	WORKER_LINKS_MAX = BH_LINKS_MAX,
	WORKER_BATCH = 64,         /* requests of one link before the next link gets its turn */
	WORKER_TURN_NS = 2000000,  /* or their time; after so much, timers and upkeep get theirs */
	WORKER_PUBLISH_EVERY = 16, /* requests after which replies become visible inside a batch */
	WORKER_HELD_MAX = 8,       /* syncs of the log that one link's replies may wait for apart */
	WORKER_BLOCKED_SPINS =
		200, /* turns to poll for another proxy's publication before sleeping a little */
};
/* Unread big replies of one link: over the first its singles wait; beyond the second, which only
 * multis can reach, the reply becomes an error. */
#define WORKER_BLOB_LIMIT (256ull << 20)
#define WORKER_BLOB_MAX (512ull << 20)
/* The longer of what a request may need beyond its own bytes: table growth, a copy of its value. */
#define REQUEST_ARENA_SLACK (8ull << 20)
#define WORKER_BLOB_LIMIT_TIGHT (1ull << 20) /* the first one, when the node's memory is tight */

struct waiters;

/* A multi, or a batch's end marker, seen in a ring and not yet run. */
struct multi_ref {
	uint64_t key;
	uint64_t position;
	bool is_batch;
};

/* A link's positions that are not shown before the log is final up to `end`; under strong
 * consistency, before the backlog is committed up to it. */
struct held_replies {
	uint64_t end, applied, reply_tail;
};

/* One request ring that this worker drains: a generation of a proxy. */
struct link {
	bool in_use;
	bool is_ready;   /* header seen and positions set: the proxy has started */
	bool is_dead;    /* its proxy generation has died; drain and drop */
	bool is_accused; /* the supervisor has been told of a violation */
	bool is_broken;  /* broke a rule of the ring: nothing more is read from it */
	unsigned slot, index;
	uint64_t generation;
	uint64_t void_from; /* multis of a dead generation from this ticket on are void; 0: none */
	struct held_replies held[WORKER_HELD_MAX]; /* oldest first; see log.c */
	unsigned held_count;
	uint64_t exempt_tail; /* the unpublished replies before it show only durable data */
	const struct request_segment *seg; /* mapped, `bytes` long; read only through `reader` */
	uint64_t bytes;
	struct request_reader reader; /* when is_ready */
	uint64_t published_applied, published_tail;
	uint64_t belled_applied, belled_tail; /* what the proxy was last woken for */
	/* As of the last look for blobs to free; lent_bytes: of what had been read. */
	uint64_t collected_to, loans_seen, lent_bytes;
	/* multis found so far, oldest first; scanned up to scan_position */
	struct multi_ref *multis;
	size_t multi_head, multi_count, multi_cap;
	uint64_t scan_position;
	/* How long its batch has been next without progress, and at which position. */
	uint64_t stalled_ms, stalled_at;
	struct ring_rest rest; /* of the replies */
	uint64_t alone_until;  /* no request before this position joins a run */
	/* 1 + the position of the request that has crashed a predecessor, or 0. */
	uint64_t lost_mark;
};

/* The requests of the open transaction before the running one: request/run.c. */
struct run {
	bool may_grow; /* the running request was taken from `ahead`, and the next one may be too */
	unsigned count;
	struct run_mark {
		size_t journal_len;
		uint64_t undo_len, used_bytes;
		size_t freed_count;
	} begin;             /* of the running request */
	uint64_t reply_tail; /* behind their replies */
	uint64_t timed_ns;   /* when the clock was last read */
	uint64_t share_ns, uncounted_ns;
	uint64_t joined; /* the sum of `count` over all committed runs */
	struct run_member {
		uint16_t command;
		bool is_error;
	} earlier[AHEAD_RECORDS];
};

/* The group that is being run: crossshard/group.c. */
struct group {
	struct link *link; /* NULL: none */
	uint64_t key;
	uint64_t position, tail; /* of the first record that has not been run; of the ring */
	uint64_t first_stamp, deadline_ns;
	struct post_stamps stamps; /* of the running command */
	unsigned member;           /* those below it are done */
	bool has_failed;
};

/* Follows each struct fence_message. In a group, the participant first runs its members below
 * `member`; if the message has no command, that is all. */
struct group_place {
	uint64_t stamp; /* the first of `stamps` that the command's Pub/Sub messages may take */
	uint32_t stamps, member;
};

/* The only calls from a lower layer to a higher one (attach.c). They serve long waits, so no
 * ordinary command goes through them. */
struct worker_hooks {
	void (*read_control)(struct worker *w);
	void (*read_control_while_loading)(struct worker *w);
	bool (*glance_at_control)(struct worker *w);
	void (*stop)(struct worker *w); /* does not return */
	void (*checkpoint_answer)(struct worker *w, struct control_message *msg);
};

struct worker {
	unsigned index;
	uint32_t generation;
	struct ev_loop *loop;
	struct settings settings;
	struct shard shard;
	struct shardpage *page;
	struct crashpage *crash;
	const struct clockpage *clock;
	bool checks_ownership;           /* request/ownership.c */
	const struct gossippage *gossip; /* NULL on a standalone node */
	const struct searchpage *search_page;
	struct reply_segment *replies;
	const struct proxypage *proxypages[BH_PROXIES_MAX]; /* by slot, proxy_count of them */
	unsigned proxy_count;
	uint64_t live_proxies; /* bit per slot: a live generation is attached, its intent counts */
	struct {
		uint64_t key; /* first one that this slot's intent held up, 0: none */
		uint64_t ms;  /* for how long */
	} held[BH_PROXIES_MAX];
	uint64_t last_tick_ms; /* of the timer */
	struct doorbell proxy_bells[BH_PROXIES_MAX];
	/* The other shards, read only: arena, page and index are set. Entry `index` is unused. */
	struct shard peers[BH_SHARDS_MAX];
	struct arena_view views[BH_SHARDS_MAX]; /* the same memory, while they are not paused */
	struct doorbell worker_bells[BH_SHARDS_MAX];
	int own_bell;
	bool is_bell_unread; /* poll(2) may find a ring that the event loop has handled */
	struct link links[WORKER_LINKS_MAX];
	unsigned links_used;         /* links[0..links_used) may be in use */
	unsigned next_link;          /* round robin */
	uint64_t behind;             /* links with messages that wait for room, a bit each */
	uint64_t unpublished;        /* links with new messages in their rings, a bit each */
	struct buf reply;            /* reply of the running request */
	struct buf copies;           /* arguments of the running request, see CMD_COPIES_ARGS */
	struct exec_waiting waiting; /* of the running request */
	struct waiters *waiters;     /* NULL: nobody has waited yet */
	struct request_body body;    /* of the running request, unless it was read ahead */
	struct ahead ahead;
	struct run run;
	unsigned served; /* records since the worker last waited */
	struct group group;
	uint64_t last_ns;     /* end of the request before: start of this one */
	uint64_t started_us;  /* monotonic */
	unsigned shards;      /* of the node */
	struct exec *running; /* for the crash page; NULL between requests */
	unsigned blocked_turns;
	/* The operation over several shards that is being resumed has crashed a predecessor. */
	bool is_lost;
	/* request/placed.c */
	const struct settings *placed_settings; /* NULL: none */
	bool follows_placed_reset;              /* while a placed report runs */
	/* Deaths of proxies that were acknowledged in the running request, and count after it. */
	struct control_proxy_dead deaths[WORKER_LINKS_MAX];
	unsigned death_count;
	bool has_broken_links; /* whose waiters have not been dropped yet */
	bool is_going, was_started, is_stopping, is_orphan, is_upgrading;
	void *arena_memory;
	uint64_t arena_bytes;
	struct ev_io control_watcher, bell_watcher;
	struct ticker ticker;
	struct ev_signal term_watcher;
	uint64_t busy_ns;    /* that requests have taken since upkeep had its share */
	uint64_t freeing_at; /* bytes of data when last something waited to be freed; 0: nothing */
	bool expire_is_behind, evict_is_behind;
	struct usage usage;
	struct claim claim;
	struct eviction eviction;
	struct defragger defragger;
	struct compressor compressor;
	uint64_t overhead_bytes; /* of the allocator, as of the last tick */
	uint64_t budget_sample;  /* the measurement that the limits follow from */
	bool is_tight, is_full;  /* the node was over 90 %, over 97 % of its memory */
	bool is_paused;          /* CLIENT PAUSE, or the log's disk refuses: nothing expires */
	struct control_go go;
	enum evict_result room; /* what came of making room for the running request */
	struct {
		uint64_t begin_ns; /* 0: none runs */
		uint64_t looked_ns;
		uint64_t shards; /* that wait for it */
		const struct exec *x;
		const char *name;
		bool is_function, is_slow;
		bool is_watched; /* by MONITOR clients */
	} script;
	struct buf notes;     /* of the running request: calls.c */
	size_t last_error_at; /* in these, if there is one */
	unsigned denials;     /* of them */
	/* The rules that came with a request last, as text and as they are judged by: rules.c. */
	struct buf rules_text;
	struct acl_user rules;
	struct exec_host host;
	struct worker_log *log;    /* NULL: appendonly is off */
	uint64_t freed_long_frame; /* end of the last one whose memory the log has given back */
	struct saver *saver;       /* likewise */
	struct replication replication;
	struct hold hold;
	struct worker_hooks hooks;
};

static inline uint64_t args_bytes(uint32_t argc, const struct arg *argv)
{
	uint64_t bytes = 0;
	for (uint32_t i = 0; i < argc; i++)
		bytes += argv[i].len;
	return bytes;
}

static inline const struct shardpage *worker_page_of(const struct worker *w, unsigned shard)
{
	return shard == w->index ? w->page : w->peers[shard].page;
}

/* Wakes the other workers among `shards`. */
static inline void fence_ring(struct worker *w, uint64_t shards)
{
	shards &= ~(1ull << w->index);
	for (; shards != 0; shards &= shards - 1) {
		unsigned shard = (unsigned)__builtin_ctzll(shards);
		if (shard < w->shards)
			doorbell_ring(&w->worker_bells[shard]);
	}
}

/* For a timer that only wakes the main loop, which then takes the next step of some work. */
static inline void worker_on_wakeup(struct ev_loop *loop, struct ev_timer *timer, int events)
{
	(void)loop;
	(void)timer;
	(void)events;
}

/* A sign of life during long work, as a callback whose argument is the worker. */
static inline void worker_beat(void *arg)
{
	crashpage_beat(((struct worker *)arg)->crash);
}

#endif
