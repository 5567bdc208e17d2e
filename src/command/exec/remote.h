/* Runs a command whose keys all belong to one other participant, with as few round trips as
 * possible (ADR 48). Worker, on the coordinator; may block like command_ship(). */
#ifndef BULKHEAD_COMMAND_EXEC_REMOTE_H
#define BULKHEAD_COMMAND_EXEC_REMOTE_H

#include "bulkhead/command/exec.h"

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

#endif
