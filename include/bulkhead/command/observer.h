/* Lets a layer above the commands see everything that an EXEC runs, also through its scripts.
 * Worker only. A transaction that runs out of space leaves any of these calls by longjmp(). */
#ifndef BULKHEAD_COMMAND_OBSERVER_H
#define BULKHEAD_COMMAND_OBSERVER_H

#include "bulkhead/command/exec.h"

struct exec_observer {
	/* Returns true to observe x, a valid shard_exec. */
	bool (*begin)(struct exec *x);
	/* Takes the place of command_run(). */
	void (*run)(struct exec *x, struct exec *y, unsigned shard);
	/* Follows the last command, unless x has failed. It may abort x. */
	void (*end)(struct exec *x);
	/* On each shard of x, when end() asks for it. */
	void (*open_snapshot)(uint64_t id, bool keeps_large);
};

/* Call it once, before the first command. */
void command_set_observer(const struct exec_observer *o);
/* Returns the observer if it observes x, which lasts until the transaction ends; else NULL. */
const struct exec_observer *command_begin_observing(struct exec *x);
/* Does the work of command_run(), for the observer. */
void command_run_unobserved(struct exec *x, struct exec *y, unsigned shard);
void command_open_snapshot(uint64_t id, bool keeps_large);

#endif
