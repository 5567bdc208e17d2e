/* The interface of src/proxy/routing, with a section for each file. */
#ifndef BULKHEAD_PROXY_ROUTING_ROUTING_H
#define BULKHEAD_PROXY_ROUTING_ROUTING_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "bulkhead/base/arg.h"
#include "bulkhead/base/buf.h"
#include "bulkhead/command/arg.h"
#include "bulkhead/command/table.h"
#include "bulkhead/feed/reader.h"
#include "bulkhead/ipc/limits.h"
#include "bulkhead/ipc/link_layout.h"
#include "bulkhead/ipc/link_request.h"
#include "bulkhead/mesh/mesh.h"
#include "bulkhead/store/effect.h"
#include "bulkhead/store/keyspace.h"
#include "proxy.h"
#include "routing/batch.h"

struct arg;
struct awaited;
struct barrier_writes;
struct client;
struct keyed_call;
struct move_block;
struct peer_wait;
struct pending;
struct shardpage;

/* ---- absent.c ---- */

/* Requests that are queued for a shard which is held, or down for too long. */

/* Answers them with an error: `not_executed` if they have had no effect and will have none, and
 * else `otherwise`. */
void absent_fail_requests(struct shard_link *l, const char *not_executed, const char *otherwise);

/* ---- admit.c ---- */

/* The node-wide rules that hold or refuse a request. They can change between two attempts, so first
 * attempts (dispatch.c) and retries (again.c) both ask here. The node's role is checked by the
 * worker, on every attempt. Proxy only; nothing blocks. */

/* The rules, in the order in which they apply. */
enum admission {
	ADMIT_RUN,
	ADMIT_READ_ONLY,   /* refused: the node follows a Redis */
	ADMIT_UNSAVED,     /* refused: stop-writes-on-bgsave-error */
	ADMIT_NO_REPLICAS, /* refused: min-replicas-to-write */
	ADMIT_PAUSED,      /* held: CLIENT PAUSE, MIGRATE or a shutdown */
	ADMIT_EVICTING,    /* held: a full cache makes room first */
	ADMIT_INDEXING,    /* held: the search process catches up first */
};

typedef void (*admit_visit_fn)(const struct command *cmd, uint32_t argc, const struct arg *argv,
			       void *arg);

struct admit_request {
	/* Of all its commands (enum command_flag). CMD_MAY_REPLICATE includes scripts that may
	 * write. */
	uint32_t flags;
	bool is_of_loader;
	/* Visits its commands: itself, or those of an EXEC. */
	void (*each)(const void *source, admit_visit_fn visit, void *arg);
	const void *source;
};

/* Returns true if no rule is in force, so that the caller need not describe its request. */
bool admit_is_open(void);
/* Returns the first rule that stops the request, or ADMIT_RUN. */
enum admission admit(const struct admit_request *r);

/* ---- again.c ---- */

/* Commands that one shard runs for several (PROTOCOLS 4) and that left no trace, because one of the
 * shards died or was late: they are sent again, until that has been tried for too long. And scripts
 * that came to a key of a shard that took no part: then all shards take part. Their client waits
 * meanwhile with its next commands, so the order of its commands stays. The members of an aborted
 * group are sent again too, each when its client's earlier requests have been answered.
 */

/* Of a pop on several shards: narrow.c. */
struct narrowing {
	unsigned attempts; /* on one shard, since it was received or woken */
	uint64_t home;     /* that shard's bit, if the last attempt was one of them; else 0 */
};

/* Keeps what p's command needs to be sent again. p must own its slab blocks already, including the
 * body at head->body_unit, if there is one: they stay there. `flags` (enum command_flag) are those
 * of what it runs. */
void again_keep(struct pending *p, const struct request_head *head, uint32_t flags,
		const struct request_source *args, uint32_t argc);
/* All parts have answered and the shard that ran the command has undone it. False: it has been
 * tried for too long, or nobody waits for it and it cannot write. */
bool again_begin(struct pending *p);
/* Returns true if the reply only ends a step (TRAIT_RUNS_IN_STEPS), and prepares the next one. */
bool again_takes_step(struct pending *p, const char *reply, size_t len);
/* The attempt has needed another shard after `usec`: that of `key`, or all if it is empty. Chooses
 * the shards for again_begin(). */
void again_widen(struct pending *p, const struct arg *key, uint32_t usec);
/* The same, now, for a command that has found nothing: a first attempt of its own. p may be
 * answered at once, with an error. */
void again_now(struct pending *p);
/* p, the kept request of its client's running command, joins the open group. `is_follower`: that
 * has an earlier request of the client. */
void again_make_member(struct pending *p, bool is_follower);
/* Returns true if p is a member that is parsed again, not sent again, after an abort. */
bool again_is_speculative(const struct pending *p);
/* For a member of a group that is not published: sends it at once, or when its turn comes. */
void again_send_alone(struct pending *p);
void again_send_in_turn(struct pending *p);
/* Withdraws p's request if it is queued for that shard, and the shard has no worker. */
void again_withdraw(struct pending *p, unsigned shard);
/* The request as it was sent, and its arguments: the caller frees the array, but its bytes are
 * p's. */
const struct request_head *again_head(const struct pending *p);
struct arg *again_args(const struct pending *p, uint32_t *ret_argc);
const struct request_source *again_sources(const struct pending *p);
struct narrowing *again_narrowing(const struct pending *p);
uint64_t again_argument_bytes(const struct pending *p);
struct arg again_arg(const struct pending *p, uint32_t i);
/* If p has been slow and has no line for the slow log yet, makes one from the kept request. */
void again_keep_for_slowlog(struct pending *p);
/* An argument is another one from now on. False: there is no such argument. */
bool again_change(struct pending *p, uint32_t i, const void *bytes, uint32_t len);
/* p will take long: its arguments go to private memory, and their place in the slab is given
 * back. */
void again_leave_slab(struct pending *p);
/* Memory that is kept for p's command, without its long arguments in the slab. */
size_t again_bytes(const struct pending *p);
/* p is answered, or its client gone. */
void again_end(struct pending *p);
/* Returns true if no retry waits to be sent, except for the end of a pause. */
bool again_is_idle(void);
/* Once a turn: sends what had to wait. Returns true if a request has ended, which may be what
 * another one waits for. */
bool again_step(void);

/* ---- awaited.c ---- */

/* What all proxies know about the clients that are blocked on several shards: their keys, and
 * whether one of them is about to be served (ADR 105). Proxy only; nothing blocks. */

/* Removes what the slot's previous process has published. */
void awaited_start(void);
/* Publishes the keys of a blocked command. Never fails. */
struct awaited *awaited_create(const struct arg *argv, const struct key_ref *keys, int count);
/* The command has ended. Its keys stay published until the clients behind it have been served. */
void awaited_destroy(struct awaited *a);
/* Once a turn. */
void awaited_step(void);

/* Returns the position among the command's keys of the one with this hash_bytes(), or -1. */
int awaited_index(const struct awaited *a, uint64_t hash);

/* These return true if any proxy, or this one, has published keys. */
bool awaited_any(void);
bool awaited_any_here(void);
/* Returns true if this proxy alone seems to have published a name with this hash_bytes(). */
bool awaited_only_here(uint64_t hash);
/* Returns true if a proxy has published this name, in any database; rarely also if none has. */
bool awaited_has(const struct arg *key);
/* Returns true if each client that was made ready up to this monotonic time has had its turn, or
 * has not taken it within BH_TOLD_NS. */
bool awaited_are_served(uint64_t until_ns);

/* ---- barriers.c ---- */

/* Waiting for other members: for their writes (mesh/barrier.h), and until they have an index
 * definition or a library. Members only; nothing blocks. */

#define ERR_BEHIND_PRIMARY \
	"TRYAGAIN the latest writes of another primary have not reached this node"

/* Asks for a barrier that begins after `since_us`. Call it before barriers_have_passed(): gossip
 * then rings the doorbell for any barrier that this does not see. */
void barriers_want(uint64_t since_us);
bool barriers_have_passed(uint64_t since_us);

/* This node's writes up to now, while a request waits for the connected peers to have them. */
/* Returns NULL unless there are several primaries. */
struct barrier_writes *barriers_mark_writes(void);
bool barriers_peers_have(const struct barrier_writes *w);
/* `w` may be NULL. */
void barriers_forget_writes(struct barrier_writes *w);

/* Before a command is sent: returns true if it may change an index or a library, and its reply must
 * be held for that. */
bool barriers_concern(const struct command *cmd);
/* The client has just sent that command. Sets the on_done of its pending, which must be or call
 * barriers_on_definition(). */
void barriers_watch_reply(struct client *c, const struct command *cmd,
			  void (*on_done)(struct pending *, void *));
/* If the command has succeeded, its reply waits until the peers have the change, so that the next
 * command may go to any of them. */
void barriers_on_definition(struct pending *p, void *arg);
/* Once per iteration of the event loop. Releases the replies whose wait is over. */
void barriers_step(void);

/* ---- blocks.c ---- */

/* The slab blocks of a request that is being put together.
 *
 * A request is drafted anew for each attempt to send it, and may come out differently: its user's
 * rules may have changed, or a transaction may no longer be split. An attempt therefore reuses a
 * block of the previous one only if it asks for the same length at the same place in the sequence,
 * and the block's contents only if it also names the same source.
 */

/* All zero when empty. */
struct blocks {
	struct move_block *at;
	uint32_t count, cap;
	uint32_t used; /* by this attempt; the rest of `count` is left from the previous one */
};

/* Starts an attempt with the blocks of c's move. */
void blocks_resume(struct blocks *b, struct client *c);

/* Returns the unit of a block for `len` bytes, or 0 if the slab is full. blocks_fill() copies
 * `from` into it; with NULL the caller fills it after that. */
uint32_t blocks_take(struct blocks *b, uint32_t len, const void *from);

/* Copies the sources into their blocks. Returns false if that is too much for one event-loop
 * iteration: the blocks then belong to a move, and c must be parked. With c == NULL it copies
 * all. */
bool blocks_fill(struct blocks *b, struct client *c);

/* Both leave `b` empty. The blocks go back to the slab, or to p until it is answered. */
void blocks_give(struct blocks *b);
void blocks_hand_over(struct blocks *b, struct pending *p);

/* ---- busy.c ---- */

/* Requests that were sent to a shard before its script became slow. */

/* From the cron: answers those requests with an error. */
void busy_cron(void);

/* Returns the error `busy`, from scripts_busy(), in the form for p's command. Valid until the next
 * call. */
const char *busy_error(const struct pending *p, const char *busy);

/* ---- draft.c ---- */

/* A request that is being put together for one shard, and the room that it needs in the ring and in
 * the slab. Proxy only; nothing blocks. */

struct draft {
	unsigned shard;
	uint32_t argc;
	struct request_source *args;
	uint64_t slab_bytes; /* of the blocks for long arguments */
	uint64_t body_bytes; /* grows with the arguments; within REQUEST_BODY_MAX once secured */
	uint32_t body_unit;
	bool is_body_written; /* into body_unit, by an earlier attempt */
	/* How many of the first and of the last arguments the proxy has made for this attempt. The
	 * others are the client's, and stay where they are while it is parked. */
	uint8_t made_first, made_last;
};

void draft_arg(struct draft *d, const struct arg *a);

static inline bool draft_is_inline(const struct draft *d)
{
	return d->body_bytes <= request_inline_body_max(&proxy.shards[d->shard].writer);
}

static inline uint32_t draft_record_bytes(const struct draft *d)
{
	return request_record_bytes(draft_is_inline(d) ? (uint32_t)d->body_bytes : 0);
}

/* The last part of each ring is kept for what proxies themselves have to tell all shards, for it
 * comes before commands that have nothing to do with the shard whose ring is full. */
static inline bool draft_fits_ring(const struct draft *d, bool is_command)
{
	struct request_writer *w = &proxy.shards[d->shard].writer;
	return request_writer_leaves(w, draft_record_bytes(d),
				     is_command ? w->size / RING_RESERVE_PART : BATCH_MARKER_ROOM);
}

/* An error if the command can never be sent: what a link's reader would take for a violation, and
 * what would wait for ever, because half of the slab is the largest block. */
const char *draft_size_refusal(const struct draft *drafts, unsigned n);

/* Room for all drafts, and their large arguments in it; or nothing is taken, and c waits for the
 * shard that has no room in its ring, or something else. */
bool draft_secure(struct client *c, struct draft *drafts, unsigned n, struct blocks *t,
		  unsigned *waits_for);

/* ---- early.c ---- */

/* Sends the next attempt of a client that is blocked on several shards together with the push that
 * will make it ready (PROTOCOLS 3, "Pops"). Proxy only; nothing blocks. */

/* Remembers a command that the client is about to send, if it is such a push. */
void early_note(const struct command *cmd, uint32_t argc, const struct arg *argv, void *client);
/* Sends the attempts for those pushes. Call before the doorbells are rung. */
void early_send(void);

/* ---- group.c ---- */

/* Collects requests that share one two-phase commit (PROTOCOLS 4, "Groups"). Proxy only; nothing
 * blocks. */

/* The number of the open group. */
extern uint64_t group_number;

/* Returns true if c's latest request is in the open group. */
static inline bool group_has(const struct client *c)
{
	return c->group_number == group_number;
}

/* Returns true if c may add a request for `cmd` to the open group. */
bool group_accepts(const struct client *c, const struct command *cmd);

/* Returns true if c's running command is to become a member. It needs `shards`, and
 * `may_be_retried` tells whether c's next command would wait for it otherwise. */
bool group_wants(const struct client *c, uint64_t shards, bool may_be_retried);

/* Makes the open group one that c can join with a request for `shards`, by publishing it if need
 * be. False: c must wait for its requests in flight. */
bool group_make_way(const struct client *c, uint64_t shards);
/* Adds p, whose request again_keep() has, with `flags` (enum command_flag) for what it runs. */
void group_add(struct pending *p, uint32_t flags);

bool group_is_empty(void);
/* Sends the open group, if any. Call before ringing doorbells at the end of a turn. */
void group_publish(void);
/* The same for the event loop. The group stays open for a moment if it could not start yet. */
void group_publish_if_due(void);
/* Returns the shard that runs c's last request, which `home` would run outside a group. */
unsigned group_runner(const struct client *c, unsigned home);

/* ---- loaded.c ---- */

/* Answers SCRIPT LOAD of a text that all shards already keep. Proxy only; nothing blocks. */

/* Returns true if this proxy has loaded `text` and no script was dropped since. */
bool loaded_has(const struct arg *text);

/* Replies to c's SCRIPT LOAD of such a text. Returns false if the shards must run the command. */
bool loaded_answer(struct client *c, const struct arg *text);

/* Call after routing c's SCRIPT LOAD, with the scripts_epoch() from before it was routed.
 * Remembers the text once the shards have accepted it. */
void loaded_expect(struct client *c, const struct arg *text, uint64_t epoch);

/* ---- pop_form.c ---- */

/* Parses the commands that take elements from whichever of their keys has some: BLPOP, LMPOP,
 * LMOVE, XREADGROUP and the like. Only forms that the handlers certainly accept are recognized, so
 * every error still comes from a worker. Proxy only. */

enum { POP_ARGS_MAX = 1024 };

enum pop_kind {
	POP_FIRST,   /* uses the first key that exists */
	POP_MOVE,    /* has one source, and writes another key too */
	POP_STREAMS, /* reads all its keys; their ids follow them */
};

struct pop_form {
	enum pop_kind kind;
	uint32_t first_key, key_count; /* the arguments that name sources */
	uint32_t group_arg;            /* followed by the consumer; 0: not XREADGROUP */
	bool blocks;
	uint64_t timeout_ms; /* 0: none */
};

/* Returns false for other commands, and for unusual or long arguments. The arity is correct. */
bool pop_form_parse(const struct command *cmd, uint32_t argc, const struct arg *argv,
		    struct pop_form *ret);

/* ---- peek.c ---- */

/* Finds out by direct reads which shard, if any, has something for a pop (PROTOCOLS 3, "Pops").
 * Proxy only; nothing blocks. */

struct peek_key {
	unsigned shard, partition;
	uint64_t version; /* of its partition */
	bool exists;
	bool has_queued_push;
	bool is_unreadable;       /* such as an expired key */
	struct stream_id last_id; /* of a stream */
};

struct peek {
	struct pop_form form;
	bool is_empty; /* at one instant, no key had anything for the command */
	unsigned home; /* otherwise: the only shard that it needs */
	/* The keys that were read. Those that are not the home's had nothing. */
	uint32_t count;
	struct peek_key keys[POP_ARGS_MAX];
	uint64_t empty_shards;          /* of the keys that had nothing, without the home */
	uint32_t epochs[BH_SHARDS_MAX]; /* quiet_epoch() before the reads */
};

/* What the caller knows beyond the arenas. */
struct peek_hint {
	bool is_new;       /* the command has just been received */
	bool is_retry;     /* an attempt on one shard has failed */
	bool expects_push; /* a push to the key at position `pushed` is on its way */
	uint32_t pushed;
};

/* Reads the keys, which are on `shards`, of a command that has no earlier request of c in flight.
 * Returns NULL if it needs a two-phase commit. The result is valid until the next call. */
const struct peek *peek_keys(const struct client *c, unsigned db, const struct command *cmd,
			     uint32_t argc, const struct arg *argv, uint64_t shards,
			     struct peek_hint hint);
/* Returns true if no key of the blocking command seems to have anything. This is only a
 * prediction. */
bool peek_will_block(const struct client *c, const struct command *cmd, uint32_t argc,
		     const struct arg *argv);

/* ---- narrow.c ---- */

/* Runs a pop whose keys are on several shards without a two-phase commit: on the one shard that has
 * something for it, or on none (PROTOCOLS 3, "Pops"). Proxy only; nothing blocks. */

/* Acts on the result for p, whose request again_keep() has, and which is not in flight. p may be
 * finished on return. Returns false if the shard's ring is full. */
bool narrow_run(struct pending *p, const struct peek *pk);
/* Reads the keys again, and does the same. Returns false if p needs a two-phase commit. */
bool narrow_retry(struct pending *p);
/* Sends a REQUEST_EARLY for p, which is blocked, and whose key at position `pushed` is about to get
 * an element on `shard`. Returns false, and changes nothing, if that is not possible. */
bool narrow_send_early(struct pending *p, unsigned shard, uint32_t pushed);
/* Leaves p with nothing in flight, after a worker has returned that request. */
void narrow_reset(struct pending *p);
/* Call before p's request is forgotten. */
void narrow_end(struct pending *p);

/* ---- peer_wait.c ---- */

/* WAIT and WAITAOF: counting the peers that have applied this node's writes up to some moment, or
 * have them on disk.
 *
 * WAIT is a barrier, so the connection's earlier writes are committed when it starts. It covers
 * other connections' earlier writes too; in return, writes need no bookkeeping in the proxy.
 *
 * Under a replication factor each partition has its own peers, so the proxy notes which partitions
 * a connection has written. The count is then the smallest for any one of them.
 *
 * Peers count only for writes that are in the primary's history. If a failover has lost one of the
 * connection's, the answer is an error (reply/written.c).
 */

/* Takes the doorbell of the gossip process. */
void peer_wait_attach(int bell);
void peer_wait_ring_gossip(void);

/* While one exists, the gossip process rings this proxy's doorbell for new acknowledgements. */
struct peer_wait *peer_wait_create(struct client *c, int64_t wanted, bool is_durable);
/* NULL is allowed. */
void peer_wait_destroy(struct peer_wait *w);

/* Always 0 on a standalone node. */
unsigned peer_wait_count(struct peer_wait *w);
int64_t peer_wait_wanted(const struct peer_wait *w);
bool peer_wait_is_over(struct peer_wait *w);
/* Returns the error that replaces the count if a write is lost, or NULL. The caller sends it. */
const char *peer_wait_error(struct peer_wait *w);

/* True if a wait exists and acknowledgements have changed since this last returned true. */
bool peer_wait_has_news(void);

/* ---- quarantine ---- */

/* The requests that are refused because they have crashed a process. */

static inline bool is_in_quarantine(uint64_t fp)
{
	for (unsigned i = 0; i < proxy.quarantine_count; i++) {
		if (proxy.quarantine[i].fingerprint == fp &&
		    proxy.quarantine[i].until_ms > proxy.mono_ms)
			return true;
	}
	return false;
}

/* ---- queued.c ---- */

/* The writes that this proxy has accepted and that their workers may not have run yet. A later
 * command of any connection must not pass one that has the same key (ADR 150). Answers err only
 * towards "queued". Proxy only; nothing blocks. */

enum queued_kind {
	QUEUED_WRITE, /* any write, or a message on the channel of that name */
	QUEUED_PUSH,  /* a write that may give a pop something to take */
	QUEUED_KINDS
};

/* Forgets everything. Call it when the request rings are new. */
void queued_reset(void);

/* Records the write to one key that has just been put into the shard's ring. Returns true if it
 * may also write keys that it does not name. */
bool queued_note_key(const struct command *cmd, unsigned shard, const struct key *key);
/* The same for a declared key of a script that may write. */
void queued_note_script(unsigned shard, const struct key *key);
/* For any other request: collects what each of its commands writes. An admit_visit_fn. */
void queued_collect(const struct command *cmd, uint32_t argc, const struct arg *argv, void *unused);
/* Records what was collected as written by a request to `shards`, which is in their rings or in the
 * open group. With no shards, discards it. */
void queued_commit(uint64_t shards, bool is_in_group);
/* Records that the request just put into the shard's ring may write keys that have no mark. */
void queued_note_unnamed(unsigned shard);
/* Call when the open group has been put into the rings of `shards`. */
void queued_note_group_sent(uint64_t shards);

/* Returns true if such a write to the key, which is on `shard`, is queued. */
bool queued_has(enum queued_kind kind, unsigned shard, const struct key *k);
/* Returns true if a queued request may write a key for which queued_has() is false. */
bool queued_has_unnamed(unsigned shard);
/* Returns true if any write is queued for the shard. */
bool queued_has_any(unsigned shard);
/* Returns true if the open group has a write. */
bool queued_has_group(void);
/* Sets the bool at `meets` if the command uses a key that the open group writes. An
 * admit_visit_fn. */
void queued_check_group(const struct command *cmd, uint32_t argc, const struct arg *argv,
			void *meets);

/* ---- quiet.c ---- */

/* Requests that are queued without waking their worker (REQUEST_QUIET), because they matter only to
 * its later requests. It runs them first when something else wakes it. Proxy only; nothing blocks.
 */

/* Publishes the quiet record just written. Wakes the worker only if much is queued. */
void quiet_submit(struct shard_link *l);
/* Call after l->in_flight has decreased. */
void quiet_note_reply(const struct shard_link *l);
/* Returns how many of the requests in flight are not expected to be answered soon. */
uint64_t quiet_in_flight(void);

/* Returns a number that changes whenever the shard's worker wakes up or goes to sleep. */
uint32_t quiet_epoch(unsigned shard);
/* Call after submitting a record that rests on data read after quiet_epoch(). If that data has
 * changed, the worker will run the record before it sleeps. */
void quiet_confirm(unsigned shard, uint32_t epoch);
/* Returns a number other than 0 if the shard's worker rests, and has no request of this proxy. */
uint32_t quiet_resting(unsigned shard);
/* Call with that number after submitting a record. If it returns true, the worker will run the
 * record before it changes any key. Otherwise the worker is woken. */
bool quiet_is_resting(unsigned shard, uint32_t resting);
/* These wake workers in this turn: one; or those that have quiet requests of any proxy. */
void quiet_wake(unsigned shard);
void quiet_wake_all(void);

/* ---- route.c ---- */

/* Sends commands to the request rings of their shards. */

enum dispatch_result route(struct client *c, const struct command *cmd, uint32_t argc,
			   const struct arg *argv);
/* One request to one shard, outside the order over shards, answered through `p` (one part). The
 * head's command, db, resp, client and flags are given. */
bool route_head(struct pending *p, unsigned shard, const struct request_head *head, uint32_t argc,
		const struct arg *argv);
/* The same for no client. The caller may set on_done of the result. NULL: there is no room now. */
struct pending *route_to_shard(unsigned shard, const struct request_head *head, uint32_t argc,
			       const struct arg *argv);
/* Sends a request again: to one shard, or to several with a home. False: not now, or never, if
 * *refusal says why. Unless it is 0, first->body_unit is a block of p that holds the body for these
 * arguments. */
bool route_again(struct pending *p, const struct request_head *first, uint32_t flags,
		 const struct request_source *args, uint32_t argc, const char **refusal);
/* A shard_exec request (command/transaction.h) whose keys are of `shards`, home included; `flags`
 * (enum command_flag) are those of its commands, which the caller has passed to
 * queued_collect(). */
enum dispatch_result route_transaction(struct client *c, uint32_t flags, unsigned home,
				       uint64_t shards, uint32_t argc, const struct arg *argv);
/* An internal command of rows RUN_ALL in front of c's next one, without a reply; the arguments are
 * copied. False: there is no room for it now. */
bool route_silently(struct client *c, const struct command *cmd, uint32_t argc,
		    const struct arg *argv);
/* The same for no client, also of rows RUN_SPLIT, whose keys are of database `db`: the caller sets
 * on_done of what it returns, and gets the merged reply. NULL: there is no room for it now. */
struct pending *route_for_nobody(const struct command *cmd, unsigned db, uint32_t argc,
				 const struct arg *argv);
/* Like route_for_nobody(), for a command of rows RUN_ALL that only these shards run. */
struct pending *route_to_some(const struct command *cmd, uint64_t shards, uint32_t argc,
			      const struct arg *argv);
unsigned route_shard_of(const void *key, size_t len);
uint64_t route_shards_of(const struct arg *argv, const struct key_ref *keys, int n);
uint64_t route_all_shards(void);

/* Like route(), for a script that cannot leave `shard` (scripts_confined_shard()). The client's
 * next command does not wait for it. */
enum dispatch_result route_confined(struct client *c, const struct command *cmd, unsigned shard,
				    uint32_t argc, const struct arg *argv);

/* ---- saving.c ---- */

/* What WAITAOF waits for: that each shard's WAL is durable up to where it ends now, which covers
 * every write answered before. A shard that is down counts only if the connection wrote to it. */

struct saving {
	uint64_t end[BH_SHARDS_MAX];
	uint64_t written_shards;
	bool wants_local;
	struct peer_wait *peers;
};

void saving_begin(struct saving *s, struct client *c, bool wants_local, int64_t replicas);
/* Sets only the positions, which is enough for saving_is_done(). */
void saving_mark(struct saving *s);
void saving_end(struct saving *s);
/* Without a log: never. */
bool saving_is_done(const struct saving *s);
/* Is there nothing more to wait for? */
bool saving_is_over(const struct saving *s);
/* How many logs of a node, and how many replicas, have it. `c` is NULL if it is gone. */
void saving_write(const struct saving *s, struct client *c, struct buf *reply);
/* Has the WALs that the client waits for synced at once, here and on the peers. */
void saving_start_syncs(const struct saving *s);
/* The same for all that this node's WALs hold now. */
void saving_sync_shards(void);
/* Returns true if more of some WAL has become durable since the last call. */
bool saving_has_news(void);

/* ---- scripts.c ---- */

/* What a proxy knows of scripts: which texts all shards know, which scripts stay on one, and
 * which shards are occupied by a slow one. */

/* A worker has proved `reach` (enum script_reach, not ANY) for the script of p's request. */
void scripts_note_reach(const struct pending *p, unsigned reach);
/* Returns the shard of an EVAL or EVALSHA that provably needs no other shard and publishes nothing.
 * Returns -1 for all other commands. The arity must have been checked. */
int scripts_confined_shard(const struct command *cmd, uint32_t argc, const struct arg *argv);
/* The same question for a call whose declared keys are on one shard. */
bool scripts_is_confined(const struct keyed_call *call);

/* Changes whenever a shard drops a script, and as texts of EVAL accumulate (scripts_put()).
 * It also changes when a skipped shard returns, and with scripts_expect_flush(). */
uint64_t scripts_epoch(void);
/* Before a reshard replaces the shards: keeps that from repeating an earlier value. */
void scripts_forget_shards(void);

/* Sends a shard_script_put to all shards that are available. NULL: there is no room for it now. */
struct pending *scripts_tell_shards(const char *verb, const struct arg *a);
/* The shards that are to run a SCRIPT LOAD: those that are available, or all if none is. */
uint64_t scripts_load_shards(void);

/* Returns true for an EVAL whose text may be unknown to some shard. The arity must have been
 * checked. */
bool scripts_is_new(const struct command *cmd, const struct arg *argv);
/* Call after sending or queueing SCRIPT FLUSH. An EVAL behind it must store its text again, even
 * before a shard has run the flush. */
void scripts_expect_flush(void);
/* Before an EVAL: makes its text known to all shards, if it is not. False: there is no room for
 * that now. Before an EVALSHA: reports the use (used.c). */
bool scripts_announce(const struct command *cmd, const struct arg *text);

/* May the command write, as far as its line tells? For CLIENT PAUSE. */
bool scripts_may_write(const struct command *cmd, uint32_t argc, const struct arg *argv);

/* c is held because its EVALSHA or FCALL may write: asks a shard whether it does, and lets it go on
 * if not. */
void scripts_ask(struct client *c, const struct command *cmd, const struct arg *argv);

/* Before commands are run: looks which shards are occupied. */
void scripts_look(void);
/* The error that commands for one of `shards` get while a slow script occupies it, or NULL. */
const char *scripts_busy(uint64_t shards);
/* Returns true if a script has occupied the shard for SCRIPT_LONG_MS. */
bool scripts_may_become_busy(unsigned shard);
/* The page of a shard that runs a slow script for others and itself, from *at on, which is moved
 * behind it; NULL: there are no more. */
const struct shardpage *scripts_slow(unsigned *at);

/* Has shards that start anew, with nothing, given the scripts and functions of the others. Whenever
 * a shard is up, and from the timer, for it may not be possible at once. */
void scripts_restore(void);

/* ---- shards.c ---- */

/* The links to the shards: their state and doorbells. */

#define SHARD_IS_HELD "WORKERLOST shard is held because it cannot start, command not executed"
#define SHARD_IS_HELD_IN_FLIGHT \
	"WORKERLOST shard is held because it cannot start, command may still take effect"
/* Clients retry after LOADING, so it is only for commands that have no effect. */
#define SHARD_TIMED_OUT "LOADING shard unavailable, command not executed"
#define SHARD_TIMED_OUT_IN_FLIGHT "WORKERLOST shard unavailable, command may still take effect"

void shards_start(void);
/* Fails the requests for shards that are down and no longer waited for. */
void shards_check_deadlines(void);
/* Returns true once l->reader is usable. */
bool shards_has_reader(struct shard_link *l);
/* Returns the shards that have unread replies or are not attached yet. */
uint64_t shards_to_read(void);
bool shards_have_replies(void);
/* A request to this shard is no longer in flight. */
void shards_note_reply(struct shard_link *l);
/* Does the shard look at our ring? Until it does it does not wait for our publications either, so
 * no multi may be sent: it would run those of others first that have larger keys. */
bool shards_is_attached(struct shard_link *l);
void shards_ring_bells(void);
/* From the cron: applies shard-timeout-ms, and frees the memory of idle rings. */
void shards_cron(void);
/* The set of shards that are not up. */
uint64_t shards_absent(void);
uint64_t shards_in_flight(void);
uint64_t shards_horizon(unsigned shard);
/* Returns the horizon for a request that is sent in this turn. */
uint64_t shards_stamp(unsigned shard);
/* Call between requests. Tells the other proxies if this one has none in flight. */
void shards_note_idle(void);
/* Returns true if no unfinished batch, cross-shard command or round can change a key that has no
 * queued write (PROTOCOLS 3, "Direct reads"). Call it after loading the keys' sequence locks. */
bool shards_is_readable(unsigned shard);
/* Is the shard available, and yet to finish a cross-shard request, batch or round that has begun?
 * Its key counters may then lag behind what a client has seen on another shard. */
bool shards_is_behind(unsigned shard);
/* Returns the position in the request ring before which all requests have run. */
uint64_t shards_applied(const struct shard_link *l);
/* Returns the end of the shard's replies, including those that it holds for the disk or a majority;
 * and whether all up to such a mark have been taken. */
uint64_t shards_written_tail(const struct shard_link *l);
bool shards_has_read_to(const struct shard_link *l, uint64_t mark);
/* NULL if new requests may be sent to the shard, else the error to answer. */
const char *shards_refusal(unsigned shard);
/* That of the first of these shards that has one. */
const char *shards_first_refusal(uint64_t shards);
/* Like shards_refusal(), for what may wait there for a slow script. */
const char *shards_absence(unsigned shard);
/* Returns true if some of these shards refuse requests, and only because the node hands over after
 * their crash. Blocking commands then wait for the handover to end them. */
bool shards_await_handover(uint64_t shards);
/* For saves and exports, which need every shard. Returns an error that names the first shard that
 * is held or past shard-timeout-ms, or NULL. The text is valid until the next call. */
const char *shards_outage(void);
/* A shard that has not got its data yet, while the node starts from files; else NULL. */
const struct shard_link *shards_loading(void);
/* In causal mode: is the node catching up, so that clients must not use its data? */
bool shards_are_gated(void);
/* Returns whether the shards have what the peers had when this node started or joined. */
enum mesh_catch_up shards_catch_up(void);
/* The shards that are up and not BUSY. */
uint64_t shards_serving(void);
/* Does a request keep the shard from running others for longer than one should take? */
bool shards_is_occupied(const struct shardpage *page);
/* Where to run what any shard can: the first one, unless something long occupies it. */
unsigned shards_any(void);

/* Returns the pages of the present shards and proxies, for reading the feed of Redis replicas.
 * Valid until the end of the turn. */
const struct feed_node *feed_node(void);

/* ---- single.c ---- */

/* Sends what most commands are: a short record for one shard, which takes it now. Nothing here
 * waits or answers an error; route.c does that. */

/* What consecutive plain commands of one client share. It lasts while nothing else is sent. */
struct route_sender {
	struct request_head head;
	uint64_t open_shards; /* they take requests, and have their horizon below */
	uint64_t horizons[BH_SHARDS_MAX];
};

void route_locate(struct read_lookup *ret, const struct arg *key);
/* Returns true for a command whose row gives its keys, from the first argument on, and that needs
 * nothing else. */
bool route_is_plain(const struct command *cmd);
void route_begin(struct route_sender *s, const struct client *c);
/* Sends such a command, or a PUBLISH. Returns false if it has to wait or is refused, which route()
 * deals with. */
bool route_plain(struct route_sender *s, struct client *c, const struct keyed_call *call);
/* The same for a script that is proved to stay on the shard of its keys. A connection's first
 * request is left to route(), which keeps it for a retry, and so is one that needs ACL rules. */
bool route_plain_script(struct route_sender *s, struct client *c, const struct keyed_call *call);
/* Like route_plain(), outside a window. Returns false also if it is not such a command. */
bool route_plain_alone(struct client *c, const struct command *cmd, uint32_t argc,
		       const struct arg *argv);

/* The steps of route_plain(). After route_prepare() has returned true, the others cannot fail. */
static inline uint32_t route_body_bytes(uint32_t argc, const struct arg *argv)
{
	uint32_t bytes = argc * (uint32_t)sizeof(struct request_arg);
	for (uint32_t i = 0; i < argc; i++)
		bytes += argv[i].len;
	return bytes;
}
bool route_prepare(struct route_sender *s, struct client *c, const struct command *cmd,
		   unsigned shard, uint32_t body_bytes);
/* Returns true if the request need not wait for a cross-shard transaction. */
bool route_is_unordered(const struct route_sender *s, unsigned shard);
void route_write(struct route_sender *s, struct client *c, const struct command *cmd,
		 unsigned shard, uint32_t argc, const struct arg *argv, uint32_t body_bytes,
		 bool is_quiet);
void route_note_writes(const struct keyed_call *call);

/* Returns the flags (enum request_flag) that all requests of c have. */
uint16_t single_flags(const struct client *c);
/* Begins a request of c for one shard, whose record is written next. */
struct pending *single_begin(struct client *c, const struct command *cmd, unsigned shard);

/* ---- sources.c ---- */

/* The keys that a command waits for while it is blocked on several shards. Proxy only; nothing
 * blocks. */

/* Publishes the keys of p's command to all proxies, and finds the shards that have to watch. */
struct awaited *sources_publish(const struct pending *p, uint64_t *ret_shards);
/* Asks the shard, without waking it, to answer q when one of p's keys may have something. `head` is
 * that of p's request. Returns false if there is no room for it now. */
bool sources_watch(const struct pending *p, unsigned shard, struct request_head head,
		   struct pending *q);

/* ---- throttle.c ---- */

/* Slows writes to indexed keys down to the speed of the search process, so that searches finish
 * during a bulk load (ADR 130). The workers decide that for all indexes together, and the search
 * process for each one. Proxy only; nothing blocks. */

/* Once per iteration of the event loop. Returns true if held clients should be tried again. */
bool throttle_step(void);
bool throttle_is_on(void);
/* Returns true if the command writes a document that is too large to index in the free memory. */
bool throttle_refuses(const struct client *c, const struct command *cmd, uint32_t argc,
		      const struct arg *argv);
/* Returns true if the request has to wait. */
bool throttle_holds(const struct admit_request *r);
/* Returns true if the command should wait for the client's earlier replies, which show how much
 * memory is left for the indexes. */
bool throttle_limits_pipeline(const struct client *c, const struct command *cmd);

/* ---- undeclared.c ---- */

/* Chooses the shards for scripts that use keys which they do not declare (ADR 14). A wrong choice
 * only costs a retry. Proxy; nothing blocks. `argv` is an EVAL, EVALSHA or FCALL. */

/* An attempt that was rolled back because it needed another shard. */
struct undeclared_miss {
	struct arg key;  /* empty if it is unknown */
	uint64_t tried;  /* the shards of the attempt */
	uint64_t needed; /* those of the retry */
	uint32_t usec;
	bool has_aborted_group;
};

/* Returns the shards for a call whose declared keys are on `declared`. 0: any one will do. */
uint64_t undeclared_shards(uint32_t argc, const struct arg *argv, uint64_t declared);

void undeclared_note_miss(uint32_t argc, const struct arg *argv, const struct undeclared_miss *m);

/* After a reshard, the earlier misses say nothing about the shards. */
void undeclared_forget(void);

/* ---- used.c ---- */

/* Keeps a script that EVALSHA uses from being evicted on any shard. Proxy only; nothing blocks. */

/* Call before a script command is sent or queued. `script` is its first argument. */
void used_note(const struct command *cmd, const struct arg *script);
/* Returns true if used_note() would do nothing. */
bool used_is_reported(const struct command *cmd, const struct arg *script);

/* Call after sending a text to all shards. */
void used_note_stored(const struct arg *text);

/* ---- withheld.c ---- */

/* Withholds replies that the death of all processes could undo. Proxy only; nothing blocks. */

/* Sets reply_limit in the links of these shards: their reply rings may be read up to there. If that
 * withholds something, a doorbell or a timer will wake the proxy. */
void withheld_look(uint64_t shards);
/* Returns the shards of which the last look has withheld replies. */
uint64_t withheld_shards(void);

#endif
