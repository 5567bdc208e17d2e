/* Why this proxy holds its clients back (ADR 151). Each purpose has one row, which says what it
 * stops and until when; the rows add up, and ending one leaves the others. drain.h tells when the
 * work that began before a hold has ended. Proxy only; nothing blocks. */
#ifndef BULKHEAD_PROXY_HOLDS_H
#define BULKHEAD_PROXY_HOLDS_H

#include <stdbool.h>
#include <stdint.h>

enum hold_purpose {
	HOLD_CLIENT_PAUSE,
	HOLD_MIGRATE,  /* its keys keep changing */
	HOLD_SHUTDOWN, /* peers are catching up */
	HOLD_FAILOVER, /* the node hands over its role as primary */
	HOLD_RESHARD,
	HOLD_EXIT, /* this process stops */
	HOLD_PURPOSES
};

/* In the order in which a command meets them. */
enum held {
	HELD_INPUT = 1u << 0,      /* sockets are not read */
	HELD_NEW = 1u << 1,        /* no new command is parsed */
	HELD_TAKEN_BACK = 1u << 2, /* nor one that was taken back from its shards */
	HELD_FOR_SHARDS = 1u << 3, /* valid commands wait if they use a shard, */
	HELD_WRITES = 1u << 4,     /* if they may write, */
	HELD_READS = 1u << 5,      /* or if they do not */
	HELD_RINGS = 1u << 6,      /* every request ring counts as full */
};

#define HOLD_UNTIL_ENDED UINT64_MAX

struct hold {
	unsigned held;     /* enum held; 0: the hold is off */
	uint64_t until_ms; /* monotonic; 0 while it is off */
};

/* Only holds.c writes it. */
extern struct holds {
	unsigned held; /* by any purpose */
	struct hold of[HOLD_PURPOSES];
} holds;

/* Returns true if some hold stops any of `held`. */
static inline bool holds_stop(unsigned held)
{
	return (holds.held & held) != 0;
}

static inline bool hold_is_on(enum hold_purpose purpose)
{
	return holds.of[purpose].held != 0;
}

/* Replaces the purpose's row. With nothing held, or a time that has passed, the hold ends. */
void hold_set(enum hold_purpose purpose, unsigned held, uint64_t until_ms);
/* Sets the function that is called after each change of a row. */
void holds_watch(void (*on_change)(void));

#endif
