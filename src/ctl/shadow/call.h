/* A command of the application, from its arrival until the secondary's reply has been compared. */
#ifndef BULKHEAD_CTL_SHADOW_CALL_H
#define BULKHEAD_CTL_SHADOW_CALL_H

#include "bulkhead/base/buf.h"
#include "bulkhead/base/list.h"
#include "bulkhead/command/table.h"
#include "bulkhead/resp/parser.h"

enum call_trait {
	/* how replies are compared; the default is exactly */
	CALL_UNORDERED = 1 << 0,
	CALL_PAIRS = 1 << 1,   /* unordered pairs */
	CALL_FLOATS = 1 << 2,  /* strings may be numbers, which versions format differently */
	CALL_SECONDS = 1 << 3, /* integers are times */
	CALL_MILLISECONDS = 1 << 4,
	CALL_ANY_REPLY = 1 << 5, /* only success or failure */
	/* what the reply depends on, apart from its keys */
	CALL_KEYSPACE = 1 << 6,
	CALL_SUBSCRIBERS = 1 << 7,
	/* what it does */
	CALL_WRITES = 1 << 8,
	CALL_OVERWRITES = 1 << 9,     /* the result does not depend on the old value */
	CALL_UNPREDICTABLE = 1 << 10, /* may write different data on each server */
	CALL_BARRIER = 1 << 11,       /* affects other connections without naming keys */
	CALL_SUBSCRIBES = 1 << 12,    /* or unsubscribes; one reply per channel */
	CALL_CONNECTION = 1 << 13,    /* changes the connection's state */
	CALL_SECRET = 1 << 14,
	CALL_SKIPPED = 1 << 15, /* never mirrored */
	CALL_OPAQUE = 1 << 16,  /* replies cannot be matched to requests after it */
};

/* What a new connection needs before it can run a call. */
struct connection_state {
	int64_t db;
	bool is_resp3;
	uint32_t epoch; /* changes when a CALL_CONNECTION was not mirrored */
};

struct call {
	struct list node;
	struct list parts; /* of EXEC: the queued commands */
	struct mirror_link *link;
	uint32_t session;
	const struct command *cmd; /* NULL: Bulkhead does not know it */
	unsigned traits;
	struct connection_state state;
	uint64_t sent_tick, sent_ms; /* to the primary */
	uint64_t expires_ms;         /* when one of its keys expires; 0: unknown */
	bool is_uncertain;           /* the servers may disagree without a fault */
	bool holds_keys;             /* in the mirror's order */
	struct buf request;          /* for the secondary */
	struct buf expected;         /* the reply that it should give */
	size_t bytes;                /* of memory, without the buffers */
	uint32_t argc, key_count;
	uint64_t *keys; /* hashes */
	struct arg argv[];
};

/* Copies the arguments. */
struct call *call_create(const struct resp_arg *argv, size_t argc, uint32_t session);
/* With its parts. It must be in no list. */
void call_destroy(struct call *c);

static inline struct call *call_first(const struct list *calls)
{
	return list_empty(calls) ? NULL : list_container(calls->next, struct call, node);
}

static inline bool call_is(const struct call *c, enum command_id id)
{
	return c->cmd && c->cmd->id == id;
}

/* In any case; false if there is no such argument. */
bool call_arg_is(const struct call *c, uint32_t i, const char *word);
/* The first argument from `from` on that is this word; 0 if there is none. */
uint32_t call_find_arg(const struct call *c, uint32_t from, const char *word);

/* rules.c */
unsigned call_traits(const struct call *c);
/* Monotonic time at which the keys that it writes expire; 0 if it sets no TTL. */
uint64_t call_deadline_ms(const struct call *c);

/* rewrite.c. Given the primary's reply, fills in `request` and `expected` so that the secondary
 * ends up with the same data. False if the call is not to be mirrored. */
bool call_prepare(struct call *c, const char *reply, size_t len, bool is_queued);

#endif
