/* What blocked.c, blocked_acks.c and suspended.c share. */
#ifndef BULKHEAD_PROXY_ROUTING_BLOCKED_LOCAL_H
#define BULKHEAD_PROXY_ROUTING_BLOCKED_LOCAL_H

#include "routing/blocked.h"

#define UNBLOCKED "UNBLOCKED client unblocked via CLIENT UNBLOCK"

enum ending {
	NOT_ENDING,
	ENDS_BY_TIMEOUT,
	ENDS_BY_ERROR,
	ENDS_BY_DENIAL,
	ENDS_BY_HANDOVER,
	ENDS_BY_CLOSE,
};

struct blocked {
	struct pending *pending;
	uint64_t client;
	struct ev_timer timer;
	uint64_t arrival;     /* monotonic, in ns */
	uint64_t deadline_ms; /* monotonic; 0: none, or not known yet */
	enum ending ending;
	bool is_counted; /* it waits, as far as anybody can see */
	bool has_timeout;
	bool is_of_one;    /* shard */
	bool is_trying;    /* of several shards: the command is under way */
	bool is_early;     /* that attempt is a REQUEST_EARLY */
	bool is_cancelled; /* of one shard: a cancellation is under way */
	unsigned count;    /* of errands */
	struct errand *errands;
	struct awaited *awaited; /* of several shards, once it has errands */
	struct saving *saving;   /* of WAITAOF */
	struct peer_wait *peers; /* of WAIT */
	struct list acks_link;   /* with either: in a list of blocked_acks.c */
	char *denial;            /* the error, with ENDS_BY_DENIAL */
};

/* Blocks p's client without a request to a shard. A timeout of 0 is none. */
void blocked_begin_timer(struct pending *p, uint64_t timeout_ms);
/* Answers a command that no shard has served, and frees b. */
void blocked_finish(struct blocked *b);

/* Once a turn: answers each WAIT whose peers have acknowledged. */
void blocked_acks_step(void);
/* Frees the state of a WAIT or WAITAOF, if b is one. */
void blocked_acks_end(struct blocked *b);

#endif
