/* The interface of src/proxy/stats, with a section for each file. */
#ifndef BULKHEAD_PROXY_STATS_STATS_H
#define BULKHEAD_PROXY_STATS_STATS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/command/table.h"
#include "bulkhead/info/totals.h"
#include "bulkhead/ipc/key_samples.h"
#include "bulkhead/ipc/link_layout.h"
#include "proxy.h"

/* ---- stats.c ---- */

/* Figures: what this proxy counts. */

/* This proxy has run `cmd` itself, in `ns` nanoseconds. Returns the microseconds. */
uint64_t stats_count_command(const struct command *cmd, uint64_t ns);
/* The same for `n` calls of that duration. */
void stats_count_calls(const struct command *cmd, uint64_t ns, unsigned n);
/* The time of a command of several parts, each of which its shard has counted otherwise. */
void stats_count_latency(const struct command *cmd, uint64_t usec);
/* Latency is measured for one request of a client at a time, which in a pipeline is the last one.
 * The first is called after the client's commands have run, unless one is being timed, and the
 * second when c->timed is answered. Both use the clock of the event loop's turn. */
void stats_time_request(struct client *c);
void stats_end_request(struct client *c);
/* An error reply goes to a client; `text` is what follows the '-': "CODE words". */
void stats_count_error(const char *text, size_t len);
/* The same for `n` that commands of a transaction or script have answered. */
void stats_count_errors(const char *text, size_t len, uint64_t n);
/* "WRONGTYPE Operation against" gives WRONGTYPE; a text without a code counts as ERR. */
size_t stats_error_code(const char *text, size_t len, const char **ret);

/* CONFIG RESETSTAT: this proxy's part. The question is empty. */
void stats_answer_reset(const struct relay_question *q);

/* ---- cross_shard.c ---- */

/* Counts requests, and those that need several workers. While `bulkheadctl hotkeys` runs, it also
 * samples their keys. */

/* NULL unless keys are sampled. */
extern struct key_sampler *key_sampler;

/* Begins sampling for the hotkeys_order `id`. */
void cross_shard_start_sampling(uint64_t id);
/* Returns the samples of an enum key_stratum, which are valid until sampling stops. */
const struct key_samples *cross_shard_samples(unsigned stratum);
void cross_shard_stop_sampling(void);

/* While sampling, call these before a request runs: the first once, and the second for each of
 * its commands. */
void cross_shard_clear_keys(void);
void cross_shard_add_keys(const struct command *cmd, uint32_t argc, const struct arg *argv,
			  void *unused);
/* Adds a key that the running request is expected to use, if keys are sampled. */
void cross_shard_add_undeclared(const struct arg *key);

/* The rare part of cross_shard_count(). */
void cross_shard_note(const struct command *cmd, uint64_t shards);

/* Counts a request that was sent to `shards`, or answered by the proxy if that is 0. */
static inline void cross_shard_count(const struct command *cmd, uint64_t shards)
{
	proxy_stats()->requests += cmd->id != COMMAND_multi;
	if (__builtin_expect((shards & (shards - 1)) != 0 || key_sampler != NULL, 0))
		cross_shard_note(cmd, shards);
}

/* A request that was sent to `tried` is retried with more shards, because it needs `key`, which
 * is empty if unknown. While sampling, add its declared keys first. */
void cross_shard_count_retry(const struct command *cmd, uint64_t tried, const struct arg *key);

/* ---- latency.c ---- */

/* Latency events: times at which something took longer than latency-monitor-threshold. Every proxy
 * notes those of its own clients; the LATENCY command shows all of them together.
 */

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

/* ---- slowlog.c ---- */

/* The slow log: commands that took longer than slowlog-log-slower-than, newest last. Every proxy
 * keeps those of its own clients; SLOWLOG shows all of them as one list.
 */

struct slow_entry {
	uint64_t id;
	uint64_t time_us; /* wall clock */
	uint64_t usec;
	uint32_t max_len;        /* slowlog-max-len when it was added */
	const char *peer, *name; /* terminated */
	const uint8_t *line;
	size_t line_len;
};

/* Packs a command line, in the form of a REPLY_SLOW. */
void slow_pack(struct buf *out, uint32_t argc, const struct arg *argv);
/* Is this a packed command line? */
bool slow_is_valid(const uint8_t *line, size_t len);
/* Calls fn for each text that SLOWLOG GET shows, with Redis' "... (N more bytes)" and "... (N more
 * arguments)"; returns how many. fn may be NULL. */
uint32_t slow_texts(const uint8_t *line, size_t len, void (*fn)(void *arg, const char *, size_t),
		    void *arg);

/* Who sent a command whose client may be gone before it is answered; shared by its pendings. */
struct slow_sender *slow_sender_create(const struct client *c);
struct slow_sender *slow_sender_ref(struct slow_sender *sender);
/* The name of its user, and its address; `sender` may be NULL. */
struct arg slow_sender_user(const struct slow_sender *sender);
const char *slow_sender_peer(const struct slow_sender *sender);
void slow_sender_unref(struct slow_sender *sender);

/* A command that this proxy has run itself. It is logged if it was slow. */
void slowlog_add(const struct client *c, uint64_t usec, const struct command *cmd, uint32_t argc,
		 const struct arg *argv);

/* One that it has begun: keeps what slowlog_several() needs when others have answered. */
void slowlog_keep(struct pending *p, const struct command *cmd, uint32_t argc,
		  const struct arg *argv);

/* Reads how many entries a SLOWLOG GET asks for. Returns false if its arguments are invalid. */
bool slowlog_parse_count(uint32_t argc, const struct arg *argv, uint64_t *ret);
/* Entries of this proxy and of others' answers, newest first, at most `max`. The result and what
 * its pointers mean is valid until the next call. */
size_t slowlog_collect(const struct buf *answers, unsigned n, uint64_t max,
		       const struct slow_entry **ret);
/* Their number, given the answers to RELAY_SLOWLOG_LEN. */
uint64_t slowlog_len(const struct buf *answers, unsigned n);

/* Messages; see relay.c. The question of GET is how many there may be, a u64. */
void slowlog_answer_get(const struct relay_question *q);
void slowlog_answer_len(const struct relay_question *q);
/* The question is the sender's exec_time_us. Later entries stay. */
void slowlog_answer_reset(const struct relay_question *q);

/* An entry from a shard, for the client that asked. */
void slowlog_from_shard(const struct pending *p, const struct reply_head *head,
			const uint8_t *payload);
/* All parts of p have answered. */
void slowlog_several(const struct pending *p);

/* ---- spans.c ---- */

/* Records slow and sampled commands for otlp-endpoint (ipc/spans.h). */

void spans_consider(const struct client *c, const struct command *cmd, uint64_t usec,
		    bool is_error);

/* A command has ended after running for `usec`. `c` is NULL if its client is gone. */
static inline void spans_note(const struct client *c, const struct command *cmd, uint64_t usec,
			      bool is_error)
{
	if (proxy.settings.otlp_endpoint[0] != '\0')
		spans_consider(c, cmd, usec, is_error);
}

#endif
