/* What the files of the waiters share. */
#ifndef BULKHEAD_WORKER_BLOCKING_WAITERS_LOCAL_H
#define BULKHEAD_WORKER_BLOCKING_WAITERS_LOCAL_H

#include "bulkhead/base/list.h"
#include "bulkhead/store/effect.h"
#include "worker.h"

enum { WAITERS_BUCKETS = 8192 };

/* A key that somebody waits for. */
struct awaited {
	struct awaited *next; /* in its bucket */
	struct list waits;    /* struct wait.of_key, in the order of arrival */
	struct list *joined;  /* the one that was added last; NULL: it has left */
	struct list ready;    /* in waiters.ready, if something has happened to it */
	uint64_t told_ns;     /* of a waiter that has left its turn to the next ones; 0: none has */
	uint32_t groups;      /* waits of kind AWAIT_GROUP: what is missing wakes them too */
	bool is_served;       /* just now: it stays, also without waits */
	uint16_t db;
	struct key key; /* over `bytes` */
	uint8_t bytes[];
};

struct waiter;

struct wait {
	struct list of_key;
	struct waiter *waiter;
	struct awaited *awaited;
	uint32_t arg; /* that names the key */
};

/* A proxy that watches keys for a command of several shards is told once, and tells when it wants
 * to be told again. Meanwhile it keeps its place, and an element of each of its keys counts as its;
 * but not for long, for it may have been stopped. */
enum waiter_state { WAITER_WAITS, WAITER_TOLD, WAITER_LATE };

struct waiter {
	struct waiter *next;   /* in its bucket */
	struct list told;      /* in waiters.told, in state WAITER_TOLD */
	struct list claiming;  /* in waiters.claiming, if claim_due_ms is not 0 */
	uint64_t claim_due_ms; /* as in struct exec_waiting */
	struct link *link;
	uint64_t client, token;
	uint64_t arrival_us; /* at its proxy */
	uint64_t told_ns;    /* monotonic time of the write that it was told of */
	const struct command *cmd;
	struct arg *argv; /* over the bytes behind `waits` */
	uint32_t argc;
	uint32_t wait_count;
	enum exec_awaited kind;
	enum waiter_state state;
	uint16_t db;
	uint8_t resp;
	bool no_touch;
	struct wait waits[];
};

struct waiters {
	struct effect_tap tap; /* attached while there are waiters */
	struct worker *w;
	uint64_t count, keys, group_keys; /* the last: with groups */
	struct list ready;                /* struct awaited */
	struct list told;                 /* struct waiter, by told_ns */
	struct list claiming;             /* struct waiter, of XREADGROUP CLAIM */
	bool is_stuck;                    /* a reply found no room: the next turn goes on */
	struct awaited *by_key[WAITERS_BUCKETS];
	struct waiter *by_client[WAITERS_BUCKETS];
};

static inline bool waiter_only_watches(const struct waiter *wt)
{
	return wt->cmd->id == COMMAND_shard_await;
}

void waiters_mark_ready(struct waiters *t, struct awaited *a);
void waiters_remove(struct waiters *t, struct waiter *wt);
/* Updates the shardpage's told_ns, and wakes the proxies that wait for that. */
void waiters_publish_told(struct waiters *t);
/* Forgets the key, if nobody waits for it any more. */
void waiters_drop_unused(struct waiters *t, struct awaited *a);

#endif
