/* The queue of a MULTI and what is left to do once the shards have answered its EXEC. */
#ifndef BULKHEAD_PROXY_MULTI_TRANSACTION_LOCAL_H
#define BULKHEAD_PROXY_MULTI_TRANSACTION_LOCAL_H

#include "bulkhead/base/buf.h"
#include "bulkhead/command/transaction.h"
#include "multi/transaction.h"

/* In the queue; the arguments' lengths (u32 each) and bytes follow, padded to 8. */
struct queued {
	uint16_t command;
	uint16_t db;
	uint8_t shard; /* the one that runs it, NO_SHARD: that of its keys, or REFUSED */
	uint32_t argc;
	uint64_t bytes; /* of all of it */
};

enum {
	NO_SHARD = TRANSACTION_BY_KEYS,
	REFUSED = 254, /* since it was queued: EXEC has an error in its place */
};

struct transaction {
	struct buf queue; /* struct queued … */
	uint32_t count, args;
	unsigned db;             /* that the next command is for */
	uint32_t flags;          /* of the shards' commands, without CMD_FREES */
	bool only_frees;         /* all of them that write have it */
	uint64_t channel_shards; /* of its PUBLISH and SPUBLISH commands */
	uint64_t shards;         /* whose keys they have */
	uint32_t home_votes;     /* see vote_for_home() */
	unsigned home;
	uint64_t send_bytes; /* of memory that sending them will take */
	uint32_t of_proxy;   /* commands that no shard runs */
	bool is_spoilt;
	/* transaction_reply.c */
	struct pending *answer; /* the reply of EXEC, which grows; else NULL */
	struct buf of_shards;   /* elements, up to `used` in the answer */
	size_t used;
	size_t at; /* in the queue: the next command */
};

struct transaction_item {
	const struct command *cmd;
	struct queued q;
	const struct arg *argv; /* until the next one */
};

/* Is its reply the proxy's business? */
static inline bool transaction_is_ours(const struct transaction_item *it)
{
	return it->cmd->where == RUN_PROXY || it->q.shard == REFUSED;
}

/* The command at *at, which moves on; false: there are no more. */
bool transaction_next(const struct transaction *t, size_t *at, struct transaction_item *ret);
void transaction_free(struct transaction *t);

/* Puts the reply of EXEC together, and runs what is the proxy's for it. Takes over t, and the
 * shards' reply (an array; NULL: they had nothing to do). The end of the turn begins with it. */
void transaction_answer(struct client *c, struct transaction *t, struct buf *of_shards);

#endif
