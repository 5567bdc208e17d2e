/* Private to the worker: its state and the modules it is made of.
 *
 *   main.c      start, handshake, loop
 *   attach.c    what the supervisor hands over: segments, bells, settings, deaths of proxies
 *   links.c     the request rings this worker drains, live and dead
 *   order.c     order of operations over several shards (PROTOCOLS 3)
 *   serve.c     one request: load, execute in a transaction, reply, publish
 *   reply.c     what a request writes into reply rings
 *   calls.c     what the slow log and MONITOR are told of the commands that a request runs
 *   messages.c  what is published, on its way to proxies with subscribers
 *   fence*.c    one request of several shards that is run by one of them (PROTOCOLS 4)
 *   waiters*.c  clients that wait for data
 *   script.c    what scripts need of their worker: being killed, memory that runs out
 *   ahead.c     reading the next requests, and fetching their memory, before their turn
 *   blob.c      replies too big for a ring
 *   budget.c    what is left for this shard of the node's memory
 *   usage.c     limits that the shards share
 *   eviction.c  which shard evicts
 *   log*.c      the log: its files, the thread that writes them, loading it
 *   upkeep.c    expiry, eviction, memory, statistics
 *   successor.c taking over from a dead predecessor
 *   crash.c     what the fatal-signal handler may say about the running request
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
#include "bulkhead/ipc/fence.h"
#include "bulkhead/ipc/limits.h"
#include "bulkhead/ipc/link.h"
#include "bulkhead/ipc/proxypage.h"
#include "bulkhead/store/keyspace.h"
#include "bulkhead/store/shard.h"
#include "bulkhead/store/upkeep.h"
#include "memory/defragger.h"
#include "memory/eviction.h"
#include "memory/usage.h"
#include "replication.h"
#include "request/ahead.h"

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
#define WORKER_LOST_BYTES_MAX (64ull << 20)  /* of the heap, by tx_try() */
#define WORKER_BLOB_LIMIT_TIGHT (1ull << 20) /* the first one, when the node's memory is tight */

struct blob;
struct waiters;

/* A multi, or a batch's end marker, seen in a ring and not yet run. */
struct multi_ref {
	uint64_t key;
	uint64_t position;
	bool is_batch;
};

/* A link's positions that are not shown before the log is final up to `end`. */
struct held_replies {
	uint64_t end, applied, reply_tail;
};

/* One request ring that this worker drains: a generation of a proxy. */
struct link {
	bool in_use;
	bool is_ready;  /* header seen and positions set: the proxy has started */
	bool is_dead;   /* its proxy generation has died; drain and drop */
	bool is_broken; /* broke a rule of the ring: nothing more is read from it */
	unsigned slot, index;
	uint64_t generation;
	uint64_t void_from; /* multis of a dead generation from this ticket on are void; 0: none */
	struct held_replies held[WORKER_HELD_MAX]; /* oldest first; see log.c */
	unsigned held_count;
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
	struct doorbell worker_bells[BH_SHARDS_MAX];
	int own_bell;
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
	uint64_t last_ns;           /* end of the request before: start of this one */
	unsigned shards;            /* of the node */
	const struct exec *running; /* for the crash page; NULL between requests */
	unsigned blocked_turns;
	/* The operation over several shards that is being resumed has crashed a predecessor. */
	bool is_lost;
	/* Deaths of proxies that were acknowledged in the running request, and count after it. */
	struct control_proxy_dead deaths[WORKER_LINKS_MAX];
	unsigned death_count;
	bool has_broken_links; /* whose waiters have not been dropped yet */
	bool is_going, was_started, is_stopping, is_orphan;
	void *arena_memory;
	uint64_t arena_bytes;
	struct ev_io control_watcher, bell_watcher;
	struct ev_timer upkeep_timer;
	struct ev_signal term_watcher;
	uint64_t busy_ns;    /* that requests have taken since upkeep had its share */
	uint64_t freeing_at; /* bytes of data when last something waited to be freed; 0: nothing */
	bool expire_is_behind, evict_is_behind;
	struct usage usage;
	struct eviction eviction;
	struct defragger defragger;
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
		char name[SCRIPT_NAME_MAX];
		uint32_t name_len;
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
	struct worker_log *log; /* NULL: appendonly is off */
	struct saver *saver;    /* likewise */
	struct replication replication;
};

/* attach.c */
/* Handles every message that is waiting; at end of file the worker is to stop. */
void worker_read_control(struct worker *w);
/* In the middle of a request that takes long: takes the messages without which no proxy could be
 * replaced. True: the worker is to stop. */
bool worker_glance_at_control(struct worker *w);
void worker_apply_settings(struct worker *w);

/* successor.c */
void worker_take_over(struct worker *w);
/* An empty dataset over whatever the arena holds. Nothing is attached to the shard yet. */
void worker_format(struct worker *w);

/* log.c: the shard's log, if there is one; else all of these do nothing. */
/* Before the sandbox: begins the thread that writes. */
void log_prepare(struct worker *w);
void log_apply_settings(struct worker *w);
/* Before the page is touched: waits until nobody else writes the log. */
void log_lock(struct worker *w);
/* A successor whose arena is in order goes on with its predecessor's files. */
void log_resume(struct worker *w);
/* Fills the empty arena. False: there is no log, or a new one that has not got this shard's data
 * yet. */
bool log_load(struct worker *w);
/* Could the shard be loaded from its log? */
bool log_has_data(const struct worker *w);
/* From here on what transactions change is logged. */
void log_attach(struct worker *w);
/* Between transactions, at least once a turn: what was committed is handed over. */
void log_turn(struct worker *w);
/* Before an operation over several shards begins: with appendfsync always it may wait for the disk,
 * for its reply would wait longer. */
void log_make_room_for_part(struct worker *w);
/* The open transaction is the shard's part in this one: its frame says so, even if it is empty. */
void log_note_part(struct worker *w, const struct request_head *head);
/* Which of the link's positions may be shown. False: none that has not been. */
bool log_shows(struct worker *w, struct link *l, uint64_t *applied, uint64_t *reply_tail);
/* Instead of sleeping: naps until a sync ends, if one is under way, and returns true. */
bool log_nap(struct worker *w);
/* Before sleeping: may more be shown than in the last turn? */
bool log_has_news(struct worker *w);
/* Everything is on the disk afterwards, unless that refuses for long. */
void log_stop(struct worker *w);
/* Has the log synced soon, also where nobody else asks for it. */
void log_hurry(struct worker *w);
/* Has the log go on in a new file, so that a checkpoint whose cut lies there covers all before. */
void log_leave_file(struct worker *w);
/* False: it does, or it cannot be written. */
bool log_leaves_file(const struct worker *w);
/* log_files.c: an answer of the supervisor; takes the descriptor. */
void log_told(struct worker *w, struct control_message *msg);

/* saver.c: checkpoints, if there is a log; else all of these do nothing. */
/* Before the sandbox: begins the thread that writes them. */
void saver_prepare(struct worker *w);
/* Between transactions, once a turn: goes on with the checkpoint under way, for a fraction of a
 * millisecond at most. False: there is nothing to do now. */
bool saver_turn(struct worker *w);
/* Before sleeping: has its thread done something? */
bool saver_has_news(const struct worker *w);
/* Called by the timer: does the log need a checkpoint, or do others wait for this shard's log? */
void saver_tick(struct worker *w);
/* The worker leaves in order. */
void saver_stop(struct worker *w);
/* An answer of the supervisor; takes the descriptor. */
void saver_told(struct worker *w, struct control_message *msg);

/* links.c */
void links_add(struct worker *w, const struct control_segment *info,
	       const struct request_segment *seg);
void links_proxy_dead(struct worker *w, const struct control_proxy_dead *dead);
/* Adopts rings whose proxy has started meanwhile, drops dead ones that are drained. */
void links_refresh(struct worker *w);
struct link_position *link_position(struct worker *w, const struct link *l);
/* As the bits of masks of links know it. */
unsigned links_number(const struct link *l);
struct link *links_by_number(struct worker *w, unsigned number);
/* From the timer: rings that nothing goes through give their memory back. */
void links_tick(struct worker *w);
bool links_have_work(struct worker *w);
void link_broken(struct worker *w, struct link *l, const char *why);
/* Tells the supervisor that the live proxy in `slot` breaks a rule. What it has published stays
 * valid: what becomes of the rest is decided after its death, for all shards alike. */
void link_report(struct worker *w, unsigned slot, const char *why);

/* order.c */
enum advance_result { ADVANCE_DONE, ADVANCE_BLOCKED, ADVANCE_AT_BATCH };
/* Runs every multi with a key up to `key` that involves this shard, in key order. Stops at
 * a batch, which its link's own turn runs. */
enum advance_result order_advance(struct worker *w, uint64_t key);
/* After ADVANCE_AT_BATCH: processes the marker at the head of l if its batch is next. Returns false
 * if it is not. */
bool order_take_marker(struct worker *w, struct link *l, const struct request_head *head,
		       uint64_t position);
/* Reports proxies that stay in the middle of a publication for worker-stall-ms while somebody waits
 * for them. Called by the timer, `elapsed_ms` after the last time. */
void order_watch(struct worker *w, unsigned elapsed_ms);

/* serve.c */
/* Runs what can be run now, bounded per link. Returns true if anything was done. */
bool serve_turn(struct worker *w);
/* Reads the time and the pause that requests are judged by. To be called when the requests have
 * been seen: this process may lose its CPU at any moment, and a key whose time was over when a
 * client asked for it must not be found. */
void serve_look_around(struct worker *w);
/* Runs the record at the link's applied position, whose head is `head`; is_void skips the
 * execution. */
void serve_request(struct worker *w, struct link *l, const struct request_head *head,
		   uint64_t position, bool is_void);
/* Makes everything committed on this link visible and wakes its proxy. */
void serve_publish(struct worker *w, struct link *l);
/* The same, and rings for the proxy if there is something that it was not rung for. */
void serve_announce(struct worker *w, struct link *l);
/* Answers the record at `position` with an error without running it. */
void serve_refuse(struct worker *w, struct link *l, const struct request_head *head,
		  uint64_t position, const char *text);

/* What keeps this command from running for want of memory, or NULL; `room` is what came of making
 * some, and only the node's and the arena's limits count if `is_hard`. */
const char *serve_memory_refusal(const struct worker *w, const struct exec *x,
				 enum evict_result room, bool is_hard);

/* The steps of it, for fence.c. */
/* Loads the record's arguments and fills *x. False: the link is broken. */
bool serve_open(struct worker *w, struct link *l, const struct request_head *head,
		uint64_t position, struct exec *x);
/* Scripts may write unless their command says otherwise. */
bool serve_may_write(const struct exec *x);
/* Returns true if expired keys stay in place, unseen, while this command runs. */
bool serve_keeps_expired(const struct worker *w, const struct exec *x);
/* What the next transaction changes, it changes in this request. */
void serve_set_origin(struct worker *w, const struct request_head *head);
/* From here on a crash is this request's. */
void serve_mark_open(struct worker *w, const struct link *l, uint64_t position,
		     const struct exec *x);
/* In the open transaction: writes w->reply as the record's reply, with `flags` (enum reply_flag),
 * and moves the positions behind it. Returns the time that it took, in us. */
uint32_t serve_record(struct worker *w, struct link *l, const struct request_head *head,
		      uint64_t position, const struct exec *x, uint16_t flags);
/* After the handler: if it found nothing and waits, makes what the proxy is to know of it the reply
 * and returns the record's flag, else 0. `here`: it is to wait in this shard's table. */
uint16_t serve_note_waiting(struct worker *w, struct exec *x, bool here);
/* After the commit: counts it, and forgets what is open. */
void serve_close(struct worker *w, const struct request_head *head, const struct exec *x,
		 bool has_run, uint32_t usec);
/* Undoes what the record has done so far; nothing more is read from its ring. */
void serve_abandon(struct worker *w, struct link *l, const char *why);

/* reply.c */
/* In the open transaction, whose link `l` is: appends a record (head->kind, flags, token and usec
 * are given; a long payload makes it a blob) to its reply ring. */
void reply_write(struct worker *w, struct link *l, struct reply_head *head,
		 const struct buf *payload);
/* The same for what the link's proxy does not expect now: a message, or the reply to a request that
 * was consumed long ago. It must leave room for the replies of the requests that the ring holds:
 * false if it cannot be written, and nothing has happened. True also if nobody is there any more.
 * The end of the turn publishes it. */
bool reply_tell(struct worker *w, struct link *l, struct reply_head *head,
		const struct buf *payload);

/* Could reply_tell() write a payload of `len` bytes into the ring itself now? */
bool reply_has_room(struct worker *w, const struct link *l, uint64_t len);

/* messages.c */
/* The shard's post goes to the links' rings from now on, and what a predecessor left waiting
 * too. */
void messages_start(struct worker *w);
/* Once a turn: messages that waited for room. Own transactions. */
void messages_step(struct worker *w);
/* Between transactions: makes new messages visible, because proxies hold back other shards'
 * messages until then. */
void messages_publish(struct worker *w);
/* In a transaction: sets the link's shardpage.message_stamp. */
void messages_set_stamp(struct worker *w, const struct link *l, uint64_t stamp);
/* Would messages_step() do anything? */
bool messages_have_room(struct worker *w);
/* Nobody will read what waits for the link. Own transactions. */
void messages_drop(struct worker *w, struct link *l);

/* fence.c */
/* Waits until `is_there` or until `deadline_ns` (monotonic). */
bool fence_wait(struct worker *w, bool (*is_there)(const void *arg), const void *arg,
		uint64_t deadline_ns);
/* The worker has done with operation `key`; wakes the others, who may wait to hear it. */
void fence_leave(struct worker *w, uint64_t key);
void fence_ring(struct worker *w, uint64_t shards);
uint8_t *fence_outbox(const struct shardpage *page);
/* Gives back what is more than a little of the outbox' first `bytes`. */
void fence_trim_outbox(struct worker *w, uint64_t bytes);
/* fence_home.c: has a shard that takes part in x, which runs here, gone? Then x is to end as soon
 * as it can: it is undone and sent again. */
bool fence_has_lost_one(const struct exec *x);
/* Runs the record, whose home this shard is. */
void fence_lead(struct worker *w, struct link *l, const struct request_head *head,
		uint64_t position, struct exec *x);
/* fence_part.c: takes part in the record's operation. */
void fence_take_part(struct worker *w, struct link *l, const struct request_head *head,
		     uint64_t position);
/* fence_recover.c: a successor, before it touches the arena. True: the open transaction is one that
 * the others have committed, and this shard has it still, in its arena or in its log. Waits for
 * them if its predecessor has promised to do as they do. */
bool fence_recover(struct worker *w, bool keeps_arena);
/* After the arena is usable and the links are there: finishes the operation that the predecessor
 * was in, before anything else is run. */
void fence_resume(struct worker *w, bool was_rolled_back);
/* What the running request that crashed its worker is answered. */
#define WORKERLOST "WORKERLOST the shard crashed while it ran this command: its outcome is unknown"

/* waiters.c */
/* NULL, or why the request, which found nothing, cannot wait. */
const char *waiters_refusal(struct worker *w, const struct exec *x);
/* After the commit of a record that says that it waits: takes it into the table. */
void waiters_add(struct worker *w, struct link *l, const struct request_head *head,
		 const struct exec *x);
/* False: the client does not wait here. */
bool waiters_cancel(struct worker *w, const struct link *l, uint64_t client);
/* The link is gone. */
void waiters_remove_link(struct worker *w, const struct link *l);
/* waiters_serve.c */
/* Has something happened to a key that somebody waits for? */
bool waiters_are_ready(const struct worker *w);
/* Looks at all such keys. No transaction is open. */
void waiters_serve_ready(struct worker *w);
/* Did the last call find a reply ring full? */
bool waiters_are_stuck(const struct worker *w);
/* Called by the timer: what was kept for proxies that are late is others'. */
void waiters_tick(struct worker *w);
/* calls.c */
/* x, a command of the running request, took `usec`. */
void calls_note(void *arg, const struct exec *x, uint64_t usec);
/* struct exec_host's `denied`. */
void calls_note_denied(void *arg, const struct exec *x, enum acl_verdict verdict, uint32_t index);
/* struct exec_host's `failed`. */
void calls_note_error(void *arg, const char *text, size_t len);
/* Is somebody shown what scripts call? */
bool calls_are_watched(const struct worker *w);
/* Writes what was noted, in front of the reply. */
void calls_tell(struct worker *w, struct link *l, uint64_t token);
/* It has not happened. */
void calls_forget(struct worker *w);
/* rules.c: who the user is whose name and rules are this text, and what it may do, valid until the
 * next call. False: it is none. */
bool rules_read(struct worker *w, const void *text, uint32_t len, struct permissions *ret);

/* Payload of a REPLY_SLOW. */
void calls_pack_slow(struct buf *out, const struct exec *x);

/* script.c */
/* Registers the handlers of scripts; once, at the start. */
void script_host_start(struct worker *w);
/* The settings have changed. */
void script_host_apply_settings(struct worker *w);
/* No script of the predecessor's runs any more. */
void script_host_forget(struct worker *w);

/* stop.c: everything committed is published; what is open is rolled back by the successor. */
_Noreturn void worker_stop(struct worker *w);

/* blob.c */
/* In a transaction: stores the reply in the arena and fills the record's payload. `ring_end` is set
 * once the record is written. */
struct blob *blob_put(struct worker *w, struct link_position *pos, const struct buf *reply,
		      struct reply_blob *out);
void blob_set_end(struct blob *b, uint64_t ring_end);
/* Frees blobs that the proxy is done with, or all. Own transactions. */
void blob_collect(struct worker *w, struct link *l, bool all);
/* Bytes of blobs that the proxy has not seen yet, and of loans beyond what it may have. */
uint64_t blob_unread_bytes(const struct link *l, const struct link_position *pos);
/* Sets shard.reply_bytes; after a start. */
void blob_count(struct worker *w);

/* budget.c */
/* Follows the supervisor's last measurement; cheap if there is none since the last call. */
FAULT_FUNCTION void budget_look(struct worker *w);
/* Clears is_full before the next sample if the arena has released its part of the excess. */
void budget_note_release(struct worker *w);
/* Unread big replies of one link from which on its singles wait. */
uint64_t budget_blob_limit(const struct worker *w);

/* upkeep.c */
void upkeep_start(struct worker *w);
/* Sees whether CLIENT PAUSE has begun or ended. */
void upkeep_look_at_pause(struct worker *w);
/* Over a memory limit? Then evicts for a moment, unless CLIENT PAUSE lasts, and keeps the
 * pressure word true. */
enum evict_result upkeep_make_room(struct worker *w);
/* Room of the arena that only parts of multis may use, because they cannot be refused. */
uint64_t upkeep_arena_reserve(const struct worker *w);
/* The share of a turn under load that eviction and the allocator's reserve of pages need, or they
 * would never catch up. */
void upkeep_busy_step(struct worker *w);
/* Steps as when idle, for a part of the time that requests have taken. */
void upkeep_take_share(struct worker *w);
/* Small background step between turns; true if there is more to do right now. */
bool upkeep_idle_step(struct worker *w);
/* Memory figures as of now; the allocator's overhead as of the last tick. After each batch. */
void upkeep_publish_memory(struct worker *w);

/* crash.c */
void crash_watch(struct worker *w);

#endif
