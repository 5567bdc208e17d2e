/* The interface of src/command/exec, with a section for each file. */
#ifndef BULKHEAD_COMMAND_EXEC_EXEC_H
#define BULKHEAD_COMMAND_EXEC_EXEC_H

#include "bulkhead/command/coordinator.h"
#include "bulkhead/command/exec.h"
#include "bulkhead/store/watch.h"

/* ---- delegation.c ---- */

/* Which multi-shard commands a coordinator leaves to a participant (command/coordinator.h). */

/* y is a multi-shard command of x that has these keys and would run on shard `runner`. Returns true
 * if a participant has run it or will, and its reply or a reference has been appended. May block,
 * and abort y. */
bool delegation_try(struct exec *x, struct exec *y, const struct key_ref *keys, int n,
		    unsigned runner);

/* The same for a command whose keys all belong to `shard`, if it is a script's tail call. */
bool delegation_try_tail_call(struct exec *y, unsigned shard);

/* Like delegation_make_way(), before x asks whether the watcher's keys have changed. */
void delegation_make_way_for_watch(struct exec *x, const struct watcher_id *id);

/* ---- handlers.c ---- */

/* One prototype per row that a shard runs, made from the rows themselves: a row without its
 * function does not link, a function without its row does not compile.
 */

/* clang-format off */
/* Each keeps its argument if rows with that placement have such a function. */
#define IF_HANDLED_RUN_PROXY(...)
#define IF_HANDLED_RUN_CONTAINER(...)
#define IF_HANDLED_RUN_ONE(...) __VA_ARGS__
#define IF_HANDLED_RUN_SPLIT(...) __VA_ARGS__
#define IF_HANDLED_RUN_ALL(...) __VA_ARGS__
#define IF_HANDLED_RUN_SCAN(...) __VA_ARGS__
#define IF_HANDLED_RUN_CHANNEL(...) __VA_ARGS__
#define IF_HANDLED_RUN_HOME(...) __VA_ARGS__
#define IF_HANDLED_RUN_HOME_ALL(...)
#define IF_HANDLED_RUN_SCRIPT(...)

#define COMMAND(number, row, name, parent, arity, where, ...) \
	IF_HANDLED_##where(void run_##row(struct exec *x);)
#include "bulkhead/command/table.def"
#undef COMMAND
/* clang-format on */

/* ---- remote.c ---- */

/* Runs a command whose keys all belong to one other participant, with as few round trips as
 * possible (ADR 48). Worker, on the coordinator; may block like command_ship(). */

/* Returns true if y's handler should run here and read the other arenas directly. */
bool remote_is_read_directly(const struct exec *y);

/* Returns true if y may create keyspace events, which must not be created out of order. */
bool remote_may_have_events(const struct exec *y);

/* Appends a reference to the reply that `shard` will send for y. */
void remote_refer(struct exec *y, unsigned shard);

/* Defers a command of EXEC to `shard`, which then counts it and sends its reply to the proxy.
 * Appends a reference to that reply. Returns false if y has to run in another way. */
bool remote_defer_queued(struct exec *y, unsigned shard);

/* Runs a client's MGET whose keys other shards may still have to change. Their values are deferred
 * like commands of EXEC. Returns false if x is no such command, and has not run. */
bool remote_run_mget(struct exec *x);

/* Defers y if its reply is unused or predictable, and otherwise sends it to `shard`. Appends the
 * reply. */
void remote_run(struct exec *y, unsigned shard);

/* ---- watch id ---- */

/* Whoever watches keys is named by the first argument of a request. */

/* False: it is none, and the proxy that has sent it breaks the rules. */
bool watch_read_id(struct exec *x, struct watcher_id *ret);

/* An argument of shard_watched in place of the watcher. Any other count is then an error. */
struct watch_guess {
	struct watcher_id id;
	int64_t count;
};

#endif
