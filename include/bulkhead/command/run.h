/* Running one command of several that are one transaction: of EXEC, or of a script. Worker, in the
 * open transaction; blocks while other shards do their part.
 *
 * With keys on several shards the whole is run by a home (exec.h). A command runs
 *
 *   here                   if its keys are this shard's, or if it writes here and reads elsewhere
 *   on another shard       if all its keys are that shard's
 *   on another shard,      if it writes there: it reads what it needs, and tells which commands on
 *   as a home itself       further shards belong to it; they are run by this one
 *   everywhere             FLUSHALL and the like: each shard's reply is a part
 */
#ifndef BULKHEAD_COMMAND_RUN_H
#define BULKHEAD_COMMAND_RUN_H

#include "bulkhead/command/exec.h"

enum { RUN_BY_KEYS = 255 };

/* Runs `y`, a command of the transaction `x`, on `shard`, or where its keys lie (RUN_BY_KEYS), and
 * appends its reply to y->reply. A command that fails in the middle of its changes is undone alone;
 * if it cannot be, y->is_aborted stays set, and all of the transaction has to be undone. A key of a
 * shard that takes no part sets y->needs_all if y->in_script, and nothing has been run; else
 * y->is_foreign. */
void command_run(struct exec *x, struct exec *y, unsigned shard);

/* Runs a command as a part of x, and discards its reply. If it fails, aborts x with its error and
 * returns false. */
bool command_run_or_abort(struct exec *x, uint16_t command, uint32_t argc, const struct arg *argv);

/* Has another shard run `y`; its reply is the reply, be it an error. False, with y->is_aborted: it
 * cannot be told what has become of it. */
bool command_ship(struct exec *y, unsigned shard, bool as_home);

/* Runs x on the other participants, and drops their replies. Returns false if x has failed. */
bool command_run_on_others(struct exec *x);

/* Counts a call of `y`, which began at `begin_ns` (monotonic). */
void command_count(struct exec *y, uint64_t begin_ns);

#endif
