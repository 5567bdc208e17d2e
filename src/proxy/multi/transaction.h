/* MULTI: a client's queue of commands, until EXEC sends it to the shards of their keys. */
#ifndef BULKHEAD_PROXY_MULTI_TRANSACTION_H
#define BULKHEAD_PROXY_MULTI_TRANSACTION_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "bulkhead/command/table.h"
#include "bulkhead/ipc/link_layout.h"
#include "bulkhead/store/watch.h"
#include "proxy.h"

/* Runs a queued command that the proxy answers, or replies why it is now refused. */
typedef void (*transaction_run_fn)(struct client *c, const struct command *cmd, uint32_t argc,
				   const struct arg *argv, bool is_refused);

/* c has none. */
void transaction_begin(struct client *c);
/* Forgets it, if there is one. */
void transaction_end(struct client *c);
/* c is gone. */
void transaction_close(struct client *c);
/* A command was refused: EXEC will be, too. */
void transaction_spoil(struct client *c);
bool transaction_is_spoilt(const struct client *c);
typedef void (*transaction_visit_fn)(const struct command *cmd, uint32_t argc,
				     const struct arg *argv, void *arg);
/* Calls `visit` for each queued command. The client is in MULTI. */
void transaction_each(const struct client *c, transaction_visit_fn visit, void *arg);
/* Returns the flags of the queued commands together (enum command_flag). */
uint32_t transaction_flags(const struct client *c);
/* Appends the queued commands, if any, in RESP. */
void transaction_write_queue(const struct client *c, struct buf *out);
/* Does this command go to the queue of c, which has one? */
bool transaction_takes(const struct command *cmd);
/* Puts it there and answers QUEUED, or an error. */
void transaction_queue(struct client *c, const struct command *cmd, uint32_t argc,
		       const struct arg *argv);
/* Return true if c's EXEC, or its WATCH, may be a member of a group. */
bool transaction_may_be_grouped(const struct client *c);
bool transaction_watch_may_be_grouped(const struct client *c, uint32_t argc);
/* Runs the queue, except the commands that `refuse` now rejects. `name` is that of EXEC. */
enum dispatch_result transaction_exec(struct client *c, const struct arg *name, refusal_fn refuse,
				      transaction_run_fn run);
/* EXEC is dispatched again after each search that precedes the commit. This runs the next one, so
 * that the checks of the whole queue are not repeated for each. DISPATCH_NEXT: none is left. */
enum dispatch_result transaction_resume_searches(struct client *c, transaction_run_fn run);
/* Goes on with the reply of c's EXEC, which c->answering is about. */
void transaction_continue(struct client *c, transaction_run_fn run);
/* Returns true if c's EXEC has yet to send its key commands, and no pause holds them. */
bool transaction_is_about_to_send(const struct client *c);
/* Returns true if c runs a command of its EXEC whose part on the shards is in the request. */
bool transaction_runs_placed(const struct client *c);
/* Returns true if p is the request of an EXEC that keeps this record until its reply reaches the
 * record's place. That is done for the slow log, latency events and error counts. The
 * reply itself has a NULL payload. */
bool transaction_keeps_note(const struct pending *p, const struct reply_head *head,
			    const uint8_t *payload);
/* Returns true if c's EXEC takes over the statistics of this proxy command, which has run for `ns`.
 * It does so before its cut, to log the command after the earlier key commands. */
bool transaction_keeps_time(const struct client *c, const struct command *cmd, uint64_t ns);

/* Returns where to keep invalidations for c, if its EXEC has tracked reads before its CLIENT
 * TRACKING or HELLO has run. Otherwise returns NULL. */
struct buf *transaction_early_invalidations(const struct client *c);

/* What the searches of one attempt of a transaction share (command/search_place.h). */
struct search_overlays {
	uint64_t id; /* 0: none */
	struct buf bytes;
	uint64_t connection; /* on which they were sent */
	bool is_behind;      /* the transaction's read barrier has failed */
};

struct search_overlay;
/* For the search that c's EXEC is running: returns its overlay, or NULL if it has none. */
const struct search_overlay *transaction_overlay(const struct client *c);
/* Returns the bytes to which that overlay refers. */
struct search_overlays *transaction_overlays(const struct client *c);
/* Returns true if that search precedes the commit with SEARCH_VERSION_HELD. */
bool transaction_expects_held_cursor(const struct client *c);
/* Has the client queued a write command? Scripts do not count. */
bool transaction_has_write(const struct client *c);
/* What CLIENT PAUSE takes an EXEC for. */
const struct command *transaction_kind(const struct client *c);
/* Returns the shards on which the queued commands may publish messages. */
uint64_t transaction_message_shards(const struct client *c);
/* Runs MULTI, these calls of one shard, and EXEC. Their arguments follow TRANSACTION_ARGS free ones
 * in `argv`. Returns false, and answers nothing, if a command would wait or be refused. */
enum { TRANSACTION_WHOLE_MAX = 32 };
bool transaction_send_whole(struct client *c, const struct keyed_call *calls, unsigned count,
			    struct arg *argv);
/* Appends the replies to MULTI and to `count` commands after it. */
void transaction_write_queued(struct buf *out, unsigned count);
/* WATCH: asks the shards of the keys. */
enum dispatch_result transaction_watch(struct client *c, uint32_t argc, const struct arg *argv);
/* The same for a WATCH of one key in a window. Returns false if it has to wait or is refused. If no
 * input follows it, the proxy may answer it without waking the worker. */
struct route_sender;
bool transaction_send_watch(struct route_sender *s, struct client *c, const struct keyed_call *call,
			    bool is_alone);
/* c watches nothing any more. */
void transaction_unwatch(struct client *c);
/* Who watches, as shards know it. The client's id, or another number that is no client's. */
struct watcher_id transaction_watcher(uint64_t client);
/* That one watches nothing any more on these shards. */
void transaction_forget_watcher(const struct watcher_id *id, uint64_t shards);
/* Once a turn: tells shards that had no room before. */
void transaction_step(void);
/* For CLIENT LIST: commands in the queue, -1 without MULTI; and what it takes. */
int64_t transaction_length(const struct client *c);
size_t transaction_bytes(const struct client *c);

/* After a reshard: finds the shards of the queued commands again, and fails the watches. */
void transaction_reroute(struct client *c);

#endif
