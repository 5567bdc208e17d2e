/* The interface of src/worker/request, with a section for each file. */
#ifndef BULKHEAD_WORKER_REQUEST_REQUEST_H
#define BULKHEAD_WORKER_REQUEST_REQUEST_H

#include <stdbool.h>

#include "bulkhead/base/settings.h"
#include "bulkhead/command/exec.h"
#include "bulkhead/command/script_store.h"
#include "bulkhead/command/transaction.h"
#include "bulkhead/search/changes/source.h"
#include "bulkhead/store/catalog.h"
#include "bulkhead/store/tx.h"
#include "worker.h"

struct mesh_routes;

/* ---- blob.c ---- */

/* Replies that are too large for a ring. */

/* A reply in the arena, or a message that waits there for room in a ring (messages.c). */
struct blob {
	struct blob *next;
	union {
		uint64_t ring_end; /* reply-ring position behind the record that names this blob */
		uint64_t stamp;    /* of a message that waits */
	};
	uint64_t len;
	char bytes[];
};

/* In a transaction: stores the reply in the arena and fills the record's payload. `ring_end` is set
 * once the record is written. */
struct blob *blob_put(struct worker *w, struct link_position *pos, const struct buf *reply,
		      struct reply_blob *out);
/* Frees blobs that the proxy is done with, or all. Own transactions. */
void blob_collect(struct worker *w, struct link *l, bool all);
/* Bytes of blobs that the proxy has not seen yet, and of loans beyond what it may have. */
uint64_t blob_unread_bytes(const struct link *l, const struct link_position *pos);
/* Visits all blobs in an arena that may be corrupt, and NULL for each list of them that is. */
void blob_visit_all(const struct shard *sh, void (*visit)(const void *block, void *arg), void *arg);
/* Sets shard.reply_bytes; after a start. */
void blob_count(struct worker *w);
/* Tells the supervisor that `bytes` of the arena hold no data for a moment: blobs, or blocks that
 * a rollback may free. */
void blob_note_recent(struct worker *w, uint64_t bytes);

/* ---- calls.c ---- */

/* Reports a request's commands to the proxy, for SLOWLOG, MONITOR and ACL LOG. */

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
/* Sends the counts of dropped audit events that found the control socket full. */
void calls_report_dropped(const struct worker *w);
/* It has not happened. */
void calls_forget(struct worker *w);

/* Payload of a REPLY_SLOW. */
void calls_pack_slow(struct buf *out, const struct exec *x);

/* ---- feed_host.c ---- */

/* Connects the feed for Redis replicas (feed/writer.h) to the worker. */

/* Call it after the WAL is attached, and before the first change to the data. */
void feed_host_start(struct worker *w);
void feed_host_tick(void);

/* ---- index_args.c ---- */

/* The indexes that the arguments of an FT command name or define. */

/* Returns the index of an alias, or NULL. An alias whose index is gone counts as absent. Concurrent
 * changes on two nodes can leave one. */
const struct library *index_args_follow(const struct shard *sh, struct arg alias,
					struct catalog_entry *ret);
/* Returns the index with this name or alias, or NULL. */
const struct library *index_args_find(const struct shard *sh, struct arg name,
				      struct catalog_entry *ret);

/* An import puts _IFNX or _REPLACE after the name in FT.CREATE. With either, an index with the same
 * definition stays as it is. With _REPLACE, a different one is replaced and keeps its aliases. */
bool index_args_may_exist(const struct exec *x);
bool index_args_replaces(const struct exec *x);

/* Returns the definition in FT.CREATE, which the caller releases; or NULL and `error`. */
struct schema *index_args_parse_create(const struct exec *x, struct search_error *error);

/* ---- index_broadcast.c ---- */

/* Changes of an index that a cluster client sends to every primary (ADR 267). */

/* For an FT command that changes a definition, in its transaction. Returns true if it must be
 * answered with OK instead of being run, because a peer has just delivered the same change. */
bool index_broadcast_accept(const struct exec *x, const struct settings *s);

/* ---- index_commands.c ---- */

/* FT.CREATE, FT.ALTER, FT.DROPINDEX and the alias commands. */

/* Sets their handlers, once. The settings must stay valid. */
void index_commands_install(const struct settings *s);

/* ---- index_keys.c ---- */

/* The keys of an index, for the coordinator of a transaction on all shards. */

/* Returns a stamp above those of all keys. Storing it puts all later ones above it. */
uint64_t index_keys_next_stamp(const struct exec *x);
/* Deletes keys of the index, and returns true if none is left. Otherwise it has replied with an
 * error, or with the state for its next step (TRAIT_RUNS_IN_STEPS). The node must have all keys. */
bool index_keys_delete(struct exec *x, const struct catalog_entry *index, struct schema *schema);

/* ---- index_rights.c ---- */

/* The rights that FT commands need on the indexes that they name. */

/* Returns true if the sender may run x. Otherwise answers NOPERM, and notes that for ACL LOG. */
bool index_rights_require(struct exec *x);

/* Answers for ACL DRYRUN: shard_search_dryrun USER SELECTORS COMMAND-NAME WORD... */
void index_rights_dry_run(struct exec *x);

/* ---- link_set.c ---- */

/* The request rings that this worker drains, of live and dead proxies. */

void links_add(struct worker *w, const struct control_segment *info,
	       const struct request_segment *seg);
void links_proxy_dead(struct worker *w, const struct control_proxy_dead *dead);
/* Adopts rings whose proxy has started meanwhile, drops dead ones that are drained. */
void links_refresh(struct worker *w);
/* From the timer: rings that nothing goes through give their memory back. */
void links_tick(struct worker *w);
bool links_have_work(struct worker *w);

/* ---- links.c ---- */

/* One request ring of a live or dead proxy. */

struct link_position *link_position(struct worker *w, const struct link *l);
/* As the bits of masks of links know it. */
unsigned links_number(const struct link *l);
struct link *links_by_number(struct worker *w, unsigned number);
/* Logs the link's first violation and asks the supervisor to replace its proxy. */
void link_accuse(struct worker *w, struct link *l, const char *why);
/* The same for a ring whose records cannot be told apart or ordered: nothing more is read from
 * it. */
void link_broken(struct worker *w, struct link *l, const char *why);
/* Tells the supervisor that the live proxy in `slot` breaks a rule. What it has published stays
 * valid: what becomes of the rest is decided after its death, for all shards alike. */
void link_report(struct worker *w, unsigned slot, const char *why);

/* Adds flags to the link's replies between two positions of its ring. */
void link_flag(struct worker *w, const struct link *l, uint64_t from, uint64_t to, uint16_t flags);
/* Adds the link's positions to those that wait. Without a free place they replace the last. */
void link_hold(struct link *l, struct held_replies now);
/* Removes the oldest `count` of them and returns the last of those. False if `count` is 0. */
bool link_release(struct link *l, unsigned count, uint64_t *ret_applied, uint64_t *ret_reply_tail);

/* ---- loop.c ---- */

/* Runs what can be run now, bounded per link. Returns true if anything was done. */
bool serve_turn(struct worker *w);
/* Registers the WATCH commands that proxies may have answered already. Changes no key. */
void serve_early_watches(struct worker *w);

/* ---- messages.c ---- */

/* Delivers published messages to the proxies that have subscribers. */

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

/* ---- ownership.c ---- */

/* The worker in cluster mode: it must not touch a partition that this node does not serve, because
 * its copy may be incomplete or dropped. Proxies check the keys first. This catches the keys that
 * scripts do not declare, and requests that were delayed while a partition moved.
 *
 * Under `writers = primary` it is also the fence, in any mode: the shard changes only the
 * partitions that the routes call writable, and only while the lease lasts.
 */

/* Once, before the first request. w->checks_ownership is set while the checks are needed. */
void ownership_start(struct worker *w);
/* Between transactions: moves the shard's fence to where the routes and the lease put it. */
void ownership_refresh(void);
const struct mesh_routes *ownership_routes(void);
/* Under full replication: return true if this node may write the partition, or all of them. */
bool ownership_may_write(unsigned partition);
bool ownership_may_write_all(void);
/* With checks_ownership, before each request. Returns true if it has answered TRYAGAIN or
 * READONLY. */
bool ownership_refuses(struct exec *x);
/* Returns true if that would let any request pass, since this node is the primary of all keys. */
bool ownership_leads_all(void);
/* After ownership_refuses(). Returns true for a read that may touch a closed partition
 * (ADR 171). */
bool ownership_may_show_part(const struct exec *x, const struct request_head *head);
/* With checks_ownership, before each command of a script. Returns an error, or NULL. */
const char *ownership_script_refusal(const struct exec *x);
/* At the end of a group, or of a script or two-phase commit that writes, under `writers = primary`.
 * Returns an error if the node has lost partitions or its lease meanwhile, since another node may
 * have taken writes. */
const char *ownership_late_refusal(void);
/* Answers a script's CLUSTER command in cluster mode. Returns false for anything else. */
bool ownership_answers(struct exec *x);

/* ---- placed.c ---- */

/* What the shards do for a proxy command between a transaction's key commands (ADR 166). */

void placed_install(struct worker *w, void (*publish_memory)(struct worker *w));
/* Makes commands follow w->settings. Call it after a request that has set placed_settings. */
void placed_use_own_settings(struct worker *w);

/* Returns the settings at the place of the running command. */
static inline const struct settings *placed_settings(const struct worker *w)
{
	return w->placed_settings ? w->placed_settings : &w->settings;
}

/* ---- publish.c ---- */

/* Makes everything committed on this link visible and wakes its proxy. */
void serve_publish(struct worker *w, struct link *l);
/* Call before a request that may never end, so that earlier replies do not wait for it. The
 * cross-shard order can run it in the middle of another link's turn. */
void serve_publish_all(struct worker *w);
/* The same, and rings for the proxy if there is something that it was not rung for. */
void serve_announce(struct worker *w, struct link *l);
/* Wakes the proxies that have not been woken for replies already published. Publishes nothing, so a
 * long request can call it inside its transaction. */
void serve_ring_for_published(struct worker *w);

/* ---- reply.c ---- */

/* Writing to reply rings. */

/* In the open transaction, whose link `l` is: appends a record (head->kind, flags, token and usec
 * are given; a long payload makes it a blob) to its reply ring. */
void reply_write(struct worker *w, struct link *l, struct reply_head *head,
		 const struct buf *payload);
/* The same for a note that precedes the reply. Returns false if the ring has no room for it. */
bool reply_note(struct worker *w, struct link *l, struct reply_head *head,
		const struct buf *payload);
/* The same for what the link's proxy does not expect now: a message, or the reply to a request that
 * was consumed long ago. It must leave room for the replies of the requests that the ring holds:
 * false if it cannot be written, and nothing has happened. True also if nobody is there any more.
 * The end of the turn publishes it. */
bool reply_tell(struct worker *w, struct link *l, struct reply_head *head,
		const struct buf *payload);

/* Could reply_tell() write a payload of `len` bytes into the ring itself now? */
bool reply_has_room(struct worker *w, const struct link *l, uint64_t len);
/* The same if the ring ended at `tail`. */
bool reply_has_room_at(struct worker *w, const struct link *l, uint64_t tail, uint64_t len);

/* ---- rules.c ---- */

/* The ACL rules that come with a request. */

/* Who the user is whose name and rules are this text, and what it may do, valid until the
 * next call. False: it is none. */
bool rules_read(struct worker *w, const void *text, uint32_t len, struct permissions *ret);

/* ---- run.c ---- */

/* A run: consecutive short requests of one ring that share a transaction, and so one commit and one
 * WAL frame. Every request begins a run; serve.c concludes the last one as it would a lone one. */

/* Before the transaction of a request that others may join. */
void run_begin(struct worker *w);
/* After a handler: returns the next request if it may join the open transaction, or NULL. */
const struct ahead_record *run_next(struct worker *w, struct link *l,
				    const struct request_head *head, const struct exec *x);
/* Writes the reply of the request that has run, and makes *x that of `next`. */
void run_advance(struct worker *w, struct link *l, const struct request_head *head,
		 const struct ahead_record *next, struct exec *x);
/* Before the last request's reply: adds the earlier replies to the transaction, and takes the
 * earlier requests' share out of the time. */
void run_close(struct worker *w, struct link *l);
/* Before the commit, for which no request is to blame if it crashes. */
void run_disown(struct worker *w);
/* After the commit. */
void run_count(struct worker *w);
/* Rolls the run back. Its requests, which end at `end`, then run one at a time. */
void run_abandon(struct worker *w, struct link *l, uint64_t end);

/* ---- script.c ---- */

/* The worker's services to the script engine. */

/* Registers the handlers of scripts; once, at the start. */
void script_host_start(struct worker *w);
/* No script of the predecessor's runs any more. */
void script_host_forget(struct worker *w);

/* ---- search_host.c ---- */

/* Connects the worker to the search process (ADR 130). */

/* Call it before the first change to the data. */
void search_host_start(struct worker *w);
/* Takes over a non-blocking socket, and closes the previous one. At any time. */
void search_host_connect(int fd);
/* Between transactions: after each iteration of the loop, and from the timer. */
void search_host_turn(struct worker *w);
void search_host_tick(struct worker *w);

/* ---- search_places.c ---- */

/* Checks that each search of an EXEC is answered as of its place (command/search_place.h). */

void search_places_install(void);
/* Frees what a failed transaction has left. Call it between transactions. */
void search_places_forget(void);

/* ---- serve.c ---- */

/* Executes requests, each in a transaction. */

/* Returns true for a WATCH that its proxy may have answered already (PROTOCOLS 3, "WATCH"). */
static inline bool serve_is_early_watch(const struct request_head *head)
{
	return head->command == COMMAND_shard_watch && (head->flags & REQUEST_QUIET);
}

/* Runs the record at the link's applied position, whose head is `head`; is_void skips the
 * execution. */
void serve_request(struct worker *w, struct link *l, const struct request_head *head,
		   uint64_t position, bool is_void);
/* The same for the single that ahead_next() has returned from w->ahead, and for the short ones that
 * follow it there. Returns how many it has taken. */
unsigned serve_run(struct worker *w, struct link *l, const struct request_head *head,
		   uint64_t position);
/* Answers the request that has crashed a predecessor with an error, without running it. */
void serve_lose(struct worker *w, struct link *l, const struct request_head *head,
		uint64_t position, const char *text);

/* Loads the record's arguments, from `ahead` if they are there, and fills *x. False: the record is
 * invalid. */
bool serve_open(struct worker *w, struct ahead *ahead, struct link *l,
		const struct request_head *head, uint64_t position, struct exec *x);
/* Returns true if the request may run, given w->room. Otherwise the refusal is its reply. */
bool serve_admits(struct worker *w, struct exec *x, const struct request_head *head);
/* Undoes what an invalid record has done so far, answers it with an error and reports its proxy.
 * The ring is read on, because other shards commit their parts of the transactions that follow in
 * it. */
void serve_reject(struct worker *w, struct link *l, const struct request_head *head,
		  uint64_t position, const char *why);

/* ---- steps.c ---- */

/* Ends the open transaction's bookkeeping for the record at `position`. */
static inline void settle(struct worker *w, struct link_position *pos,
			  const struct request_head *head, uint64_t position)
{
	pos->applied = position + head->bytes;
	if (request_is_sequenced(head)) {
		uint64_t done = atomic_load_explicit(&w->page->done, memory_order_relaxed);
		if (head->order <= done)
			return; /* of a proxy that uses a key of the past */
		tx_touch(&w->shard, &w->page->done, sizeof(w->page->done));
		atomic_store_explicit(&w->page->done, head->order, memory_order_relaxed);
	}
}

/* Import mode shows expired keys to the follower, whose master may have extended their TTLs. Its
 * clients must neither see nor remove them. A write gets here only if it is retried. */
static inline bool is_replica_read(const struct exec *x)
{
	return x->may.is_read_only && !(exec_flags(x) & CMD_WRITE);
}

/* What keeps this command from running for want of memory, given w->room, or NULL. Only the
 * node's and the arena's limits count if `is_hard`. */
const char *serve_memory_refusal(struct worker *w, const struct exec *x, bool is_hard);
/* Returns true if expired keys stay in place, unseen, while this command runs. */
bool serve_keeps_expired(const struct worker *w, const struct exec *x);
/* What the next transaction changes, it changes in this request. */
void serve_set_origin(struct worker *w, const struct request_head *head);
/* From here on a crash is this request's. */
void serve_mark_open(struct worker *w, const struct link *l, uint64_t position, struct exec *x);
/* In the open transaction: writes w->reply as the record's reply, with `flags` (enum reply_flag),
 * and moves the positions behind it. Returns the time that it took, in us. */
uint32_t serve_record(struct worker *w, struct link *l, const struct request_head *head,
		      uint64_t position, const struct exec *x, uint16_t flags);
/* After the handler: if it found nothing and waits, makes what the proxy is to know of it the reply
 * and returns the record's flag, else 0. `here`: it is to wait in this shard's table. */
uint16_t serve_note_waiting(struct worker *w, struct exec *x, bool here);
/* No request is running any more; its memory is freed. */
void serve_forget(struct worker *w);
/* What INFO counts of a request. */
struct tally {
	uint16_t command;
	bool is_single, has_run, is_error;
	uint32_t usec;
};
void serve_count(struct worker *w, const struct tally *t);
/* After the commit: counts it, and forgets what is open. */
void serve_close(struct worker *w, const struct request_head *head, const struct exec *x,
		 bool has_run, uint32_t usec);

#endif
