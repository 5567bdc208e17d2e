/* Figures: what this proxy counts, and the sums over all proxies and shards that INFO prints. */
#ifndef BULKHEAD_PROXY_STATS_H
#define BULKHEAD_PROXY_STATS_H

#include <stddef.h>
#include <stdint.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/ipc/proxypage.h"
#include "bulkhead/ipc/shardpage.h"

struct command;

/* The members of struct shard_stats that add up. */
/* clang-format off */
#define SHARD_TOTALS(X) \
	X(commands_processed) \
	X(keyspace_hits) \
	X(keyspace_misses) \
	X(expired_keys) \
	X(expired_fields) \
	X(evicted_keys) \
	X(expire_cycle_cpu_us) \
	X(expired_time_cap_reached) \
	X(lazyfreed_objects) \
	X(lazyfree_pending) \
	X(defrag_hits) \
	X(defrag_misses) \
	X(defrag_key_hits) \
	X(defrag_key_misses) \
	X(waiters) \
	X(awaited_keys) \
	X(awaited_group_keys) \
	X(rollbacks) \
	X(error_replies) \
	X(cold_starts) \
	X(warm_starts) \
	X(worker_lost_replies) \
	X(used_memory) \
	X(used_memory_peak) \
	X(used_memory_dataset) \
	X(reply_bytes) \
	X(active_bytes) \
	X(resident_bytes) \
	X(cpu_user_us) \
	X(cpu_sys_us) \
	X(eval_lua_bytes) \
	X(function_lua_bytes) \
	X(script_bytes) \
	X(library_bytes) \
	X(loop_turns) \
	X(bells)
/* clang-format on */

struct shard_totals {
#define X(member) uint64_t member;
	SHARD_TOTALS(X)
#undef X
};

struct totals {
	struct proxy_stats proxy; /* sums over all proxies */
	struct shard_totals shard;
	uint64_t keys[BH_DBS], expires[BH_DBS], subexpires[BH_DBS];
	uint64_t used_memory, used_memory_peak, active_bytes, resident_bytes;
	unsigned shards_loading;
};

void stats_totals(struct totals *out);
uint64_t stats_keys(unsigned db);

/* Per second, over the last 1.6 seconds, of all proxies. */
struct stats_rates {
	uint64_t commands;
	double input_kb, output_kb;
};
void stats_rates(struct stats_rates *out);

/* One command's counters over all processes. A command that several shards ran counts once. */
void stats_command(unsigned id, struct command_counter *out);
void stats_latency(unsigned id, uint64_t buckets[LATENCY_BUCKETS]);

/* This proxy has run `cmd` itself, in `ns` nanoseconds. Returns the microseconds. */
uint64_t stats_count_command(const struct command *cmd, uint64_t ns);
/* The time of a command of several parts, each of which its shard has counted otherwise. */
void stats_count_latency(const struct command *cmd, uint64_t usec);
/* An error reply goes to a client; `text` is what follows the '-': "CODE words". */
void stats_count_error(const char *text, size_t len);
/* The same for `n` that commands of a transaction or script have answered. */
void stats_count_errors(const char *text, size_t len, uint64_t n);
/* Errors by code over all proxies; returns how many there are in `out`. */
size_t stats_errors(struct error_counter *out, size_t max);

/* Samples and own figures, ten times per second. */
void stats_start(void);
void stats_cron(void);

/* CONFIG RESETSTAT: this proxy's part. The question is empty. */
void stats_reset(void);
void stats_answer_reset(unsigned from, const uint8_t *question, size_t len, struct buf *out);

#endif
