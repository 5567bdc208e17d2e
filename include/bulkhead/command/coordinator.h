/* The coordinator of a two-phase commit, as the commands that it runs see it (PROTOCOLS 4,
 * "Delegation"). Worker, in the open transaction.
 *
 * A multi-shard command that writes on a participant runs there. The coordinator *delegates* it if
 * it need not wait for the reply: the command is deferred, although it reads or changes keys of the
 * coordinator. Until delegation_finish(), no other command may use those keys.
 */
#ifndef BULKHEAD_COMMAND_COORDINATOR_H
#define BULKHEAD_COMMAND_COORDINATOR_H

#include "bulkhead/command/exec.h"

struct coordinator {
	struct exec_home home;
	/* Like home.put_off, for y as a command that may name this shard's keys. */
	bool (*delegate)(struct exec *y, unsigned shard);
	/* Runs the commands that delegated ones have returned for this shard. Returns false if one
	 * has failed; the transaction is then retried. */
	bool (*run_returned)(struct exec *x);
	bool may_delegate, has_delegated;
	bool may_refer; /* the proxy takes the running command's reply from a participant */
	/* The running command ends a script that returns its reply. It is deferred on the guess
	 * that it succeeds, and the script's reply is a reference. */
	bool is_tail_call;
	/* A guess is a deferred command that fails in normal use, which causes a retry. */
	bool may_guess, has_guessed;
};

/* Returns NULL if x runs on a single shard or on a participant. */
static inline struct coordinator *coordinator_of(const struct exec *x)
{
	return x->home && x->home->put_off ? (struct coordinator *)(void *)x->home : NULL;
}

/* Runs all deferred commands, and those that they return. Blocks. Call it only between commands,
 * because it changes this shard's keys. If it fails, x is aborted. */
void delegation_finish(struct exec *x);

/* Before y runs or is deferred: calls delegation_finish() if y may use a key of this shard that a
 * delegated command uses. */
void delegation_make_way(struct exec *y);

#endif
