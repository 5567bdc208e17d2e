/* A subscription or MIGRATE is *overtaken* if it runs after the key commands that follow it in its
 * transaction (ADR 166). The shards undo the transaction if that changes a result.
 *
 * The request has a shard_overtaken at each such command's place, and one at its end. The argument
 * is a list of struct overtaken_step, each followed by its name.
 */
#ifndef BULKHEAD_COMMAND_OVERTAKEN_H
#define BULKHEAD_COMMAND_OVERTAKEN_H

#include "bulkhead/command/exec.h"

#define ERR_NO_PLACE \
	"EXECABORT Transaction discarded: '%s' cannot run at its place%s%s; send it before MULTI " \
	"or after EXEC"

enum overtaken_action {
	OVERTAKEN_BEGIN,      /* the request's first step */
	OVERTAKEN_SUBSCRIBED, /* before EXEC */
	OVERTAKEN_SUBSCRIBE,
	OVERTAKEN_UNSUBSCRIBE,
	OVERTAKEN_UNSUBSCRIBE_ALL,
	OVERTAKEN_MOVE, /* a key of the entry's database */
	OVERTAKEN_COPY,
	OVERTAKEN_END, /* the name is that of the command that keeps them from running first */
};

struct overtaken_step {
	uint16_t action; /* enum overtaken_action */
	uint16_t kind;   /* enum channel_kind */
	uint32_t len;
};

/* The rest is for workers. Call the others only while this is set. */
extern bool overtaken_is_watching;

/* The handler of shard_overtaken. Its error is that of the whole transaction. */
void overtaken_run(struct exec *x);
/* After the request. */
void overtaken_forget(void);

/* On the coordinator, before each command of the transaction or its scripts. */
void overtaken_note_command(const struct exec *y);
/* A command reads the number of subscribers to that name. */
void overtaken_note_count(enum channel_kind kind, const struct arg *name);
/* A command lists or counts this shard's names. `pattern` may be NULL. */
void overtaken_note_listing(const struct exec *x, enum channel_kind kind,
			    const struct arg *pattern);

#endif
