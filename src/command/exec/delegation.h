/* Which multi-shard commands a coordinator leaves to a participant (command/coordinator.h). */
#ifndef BULKHEAD_COMMAND_EXEC_DELEGATION_H
#define BULKHEAD_COMMAND_EXEC_DELEGATION_H

#include "bulkhead/command/coordinator.h"
#include "bulkhead/store/watch.h"

/* y is a multi-shard command of x that has these keys and would run on shard `runner`. Returns true
 * if a participant has run it or will, and its reply or a reference has been appended. May block,
 * and abort y. */
bool delegation_try(struct exec *x, struct exec *y, const struct key_ref *keys, int n,
		    unsigned runner);

/* The same for a command whose keys all belong to `shard`, if it is a script's tail call. */
bool delegation_try_tail_call(struct exec *y, unsigned shard);

/* Like delegation_make_way(), before x asks whether the watcher's keys have changed. */
void delegation_make_way_for_watch(struct exec *x, const struct watcher_id *id);

#endif
