/* Latency events: times at which something took longer than latency-monitor-threshold. Every proxy
 * notes those of its own clients; the LATENCY command shows all of them together.
 */
#ifndef BULKHEAD_PROXY_STATS_LATENCY_H
#define BULKHEAD_PROXY_STATS_LATENCY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/command/table.h"

struct relay_question;

enum latency_event {
	LATENCY_COMMAND,      /* a command that is not flagged fast */
	LATENCY_FAST_COMMAND, /* one that is */
	LATENCY_EVENT_COUNT,
};

enum { LATENCY_SAMPLES = 160 };

struct latency_sample {
	uint64_t second; /* wall clock; 0: none */
	uint64_t ms;     /* the longest in that second */
};

/* Oldest first. */
struct latency_series {
	uint32_t count;
	uint32_t pad;
	uint64_t max_ms; /* since the last reset */
	struct latency_sample sample[LATENCY_SAMPLES];
};

const char *latency_name(enum latency_event event);
/* Event of a name in any case, or -1. */
int latency_find(const struct arg *name);

/* Adds a sample; one of the same second as the last is merged with it. Seconds never go back. */
void latency_series_add(struct latency_series *s, uint64_t second, uint64_t ms);
/* Adds all samples of `from`: the newest LATENCY_SAMPLES seconds of both stay. */
void latency_series_merge(struct latency_series *s, const struct latency_series *from);

/* A command has run for `usec`. Cheap when it was short. */
void latency_command(const struct command *cmd, uint64_t usec);
void latency_note(enum latency_event event, uint64_t usec);

/* One event over this proxy and the answers of others. */
void latency_collect(enum latency_event event, const struct buf *answers, unsigned n,
		     struct latency_series *out);
/* Forgets the events in the mask (bits by number); returns the mask of those that had samples. */
uint32_t latency_forget(uint32_t events);

/* Messages; see relay.c. The question of RESET is a u32 mask of events, its answer a u32 mask. */
void latency_answer_events(const struct relay_question *q);
void latency_answer_reset(const struct relay_question *q);

#endif
