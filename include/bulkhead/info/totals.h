/* Sums of the counters of all proxies and shards. Any process; nothing here blocks. */
#ifndef BULKHEAD_INFO_TOTALS_H
#define BULKHEAD_INFO_TOTALS_H

#include "bulkhead/info/view.h"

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
	X(compressed_values) \
	X(compressed_plain_bytes) \
	X(compressed_stored_bytes) \
	X(dictionaries) \
	X(trainings) \
	X(compress_us) \
	X(expand_us) \
	X(expansions) \
	X(waiters) \
	X(awaited_keys) \
	X(awaited_group_keys) \
	X(rollbacks) \
	X(round_trips) \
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
	X(used_memory_startup) \
	X(watched_keys) \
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
	uint64_t used_memory, used_memory_peak, active_bytes, resident_bytes;
	/* The rings of recent writes: their capacity, their records, and the memory in use. */
	uint64_t backlog_size, backlog_record_bytes;
	unsigned dbs; /* how many elements of the next arrays are set; they must come last */
	uint64_t keys[BH_DBS], expires[BH_DBS], subexpires[BH_DBS];
};

void totals_sum(const struct node_view *node, struct totals *out);
/* One command's counters. A command that several shards ran counts once. */
void totals_command(const struct node_view *node, unsigned id, struct command_counter *out);
void totals_latency(const struct node_view *node, unsigned id, uint64_t buckets[LATENCY_BUCKETS]);
/* Errors by code; returns how many there are in `out`. */
size_t totals_errors(const struct node_view *node, struct error_counter *out, size_t max);
/* Finds or adds the counter of the `n`-byte code. Returns NULL if no place is left for it. */
struct error_counter *totals_error_counter(struct error_counter *table, size_t max,
					   const char *code, size_t n);

#endif
