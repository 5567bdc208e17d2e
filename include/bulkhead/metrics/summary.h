/* What `bulkheadctl top` and the status page show: the node now, with rates and percentiles since
 * an earlier snapshot. A figure that is not known is NAN. Any process; never blocks. */
#ifndef BULKHEAD_METRICS_SUMMARY_H
#define BULKHEAD_METRICS_SUMMARY_H

#include "bulkhead/ipc/limits.h"
#include "bulkhead/ipc/request_class.h"
#include "bulkhead/metrics/snapshot.h"

enum {
	SUMMARY_WORD_MAX = 48,
	SUMMARY_PROCESSES_MAX = BH_PROXIES_MAX + BH_SHARDS_MAX + 2,
	SUMMARY_PEERS_MAX = 160,
	SUMMARY_RANKED_MAX = 8,
	SUMMARY_CONDITIONS_MAX = 32,
	SUMMARY_INDEXES_MAX = 32,
};

/* The members that come straight from a metric. Each has the same name in the status page's JSON.
 *
 *   WORD(member, metric, label)     the value of a label; TEXT is the same for a long one
 *   NUMBER(member, reader, metric)  the reader is a function of summary.c
 */
/* clang-format off */
#define SUMMARY_NODE(WORD, TEXT, NUMBER) \
	WORD(state, "state_info", "state") \
	WORD(role, "role_info", "role") \
	WORD(version, "build_info", "version") \
	NUMBER(node_id, value, "cluster_node_id") \
	NUMBER(uptime_s, value, "uptime_seconds") \
	NUMBER(clients, value, "connected_clients") \
	NUMBER(keys, sum, "shard_keys") \
	NUMBER(memory_bytes, value, "node_memory_used_bytes") \
	NUMBER(memory_limit_bytes, value, "node_memory_limit_bytes") \
	NUMBER(wal_unsynced_bytes, sum, "shard_wal_unsynced_bytes") \
	NUMBER(checkpoint_age_s, oldest_age, "shard_checkpoint_timestamp_seconds") \
	NUMBER(archive_waiting_bytes, value, "archive_waiting_bytes") \
	NUMBER(archive_age_s, oldest_age, "archive_reached_timestamp_seconds")

#define SUMMARY_CONDITION(WORD, TEXT, NUMBER) \
	WORD(condition, "health_condition_info", "condition") \
	WORD(severity, "health_condition_info", "severity") \
	TEXT(text, "health_condition_info", "text")

#define SUMMARY_PROCESS(WORD, TEXT, NUMBER) \
	WORD(role, "process_up", "role") \
	WORD(slot, "process_up", "slot") \
	WORD(state, "process_state_info", "state") \
	TEXT(last_exit, "process_last_exit_info", "reason") \
	NUMBER(uptime_s, value, "process_uptime_seconds") \
	NUMBER(restarts, value, "process_restarts_total") \
	NUMBER(deaths, value, "process_deaths_total") \
	NUMBER(bytes, value, "process_memory_bytes") \
	NUMBER(cpu, rate, "process_cpu_seconds_total") /* 1 is one core */

#define SUMMARY_PEER(WORD, TEXT, NUMBER) \
	TEXT(address, "peer_up", "peer") \
	WORD(node, "peer_state_info", "node") \
	WORD(state, "peer_state_info", "state") \
	TEXT(last_error, "peer_last_error_info", "error") \
	NUMBER(lag_s, value, "peer_lag_seconds") \
	NUMBER(lag_bytes, value, "peer_lag_bytes")

#define SUMMARY_PRIMARY(WORD, TEXT, NUMBER) \
	WORD(node, "cluster_primary_info", "node") \
	TEXT(reason, "cluster_primary_info", "reason") \
	NUMBER(partitions, value, "cluster_primary_partitions") \
	NUMBER(age_s, value, "cluster_primary_age_seconds")

#define SUMMARY_SEARCH(WORD, TEXT, NUMBER) \
	NUMBER(indexes, value, "search_indexes") \
	NUMBER(documents, value, "search_documents") \
	NUMBER(bytes, value, "search_index_bytes") \
	NUMBER(indexed_percent, value, "search_indexed_percent") \
	NUMBER(unlinked_vectors, value, "search_vectors_unlinked")

#define SUMMARY_INDEX(WORD, TEXT, NUMBER) \
	TEXT(name, "index_state_info", "index") \
	WORD(state, "index_state_info", "state") \
	NUMBER(documents, value, "index_documents") \
	NUMBER(failures, value, "index_failures")

#define SUMMARY_WORD_MEMBER(member, ...) char member[SUMMARY_WORD_MAX];
#define SUMMARY_TEXT_MEMBER(member, ...) char member[SAMPLE_VALUE_MAX];
#define SUMMARY_NUMBER_MEMBER(member, ...) double member;
#define SUMMARY_MEMBERS(rows) rows(SUMMARY_WORD_MEMBER, SUMMARY_TEXT_MEMBER, SUMMARY_NUMBER_MEMBER)

struct summary_condition { SUMMARY_MEMBERS(SUMMARY_CONDITION) };
struct summary_peer { SUMMARY_MEMBERS(SUMMARY_PEER) };
struct summary_primary { SUMMARY_MEMBERS(SUMMARY_PRIMARY) };
struct summary_search { SUMMARY_MEMBERS(SUMMARY_SEARCH) };
struct summary_index { SUMMARY_MEMBERS(SUMMARY_INDEX) };
/* clang-format on */

struct summary_load {
	double per_second, p50_s, p99_s;
};

struct summary_process {
	SUMMARY_MEMBERS(SUMMARY_PROCESS)
	double keys;
	struct summary_load load;
};

/* The counters of a metric that have grown the most in the interval, in descending order. */
struct summary_ranking {
	unsigned count;
	struct summary_ranked {
		char name[SAMPLE_VALUE_MAX];
		double per_second, total;
	} row[SUMMARY_RANKED_MAX];
};

struct summary {
	SUMMARY_MEMBERS(SUMMARY_NODE)
	bool is_impaired;
	double hit_ratio;
	double cross_shard_ratio[REQUEST_CLASSES]; /* of all requests */
	unsigned condition_total,
		condition_count; /* the node's; those in the array, errors first */
	struct summary_condition condition[SUMMARY_CONDITIONS_MAX];
	struct summary_search search;
	struct summary_load load;
	unsigned process_count, peer_count, primary_count, index_count;
	struct summary_index index[SUMMARY_INDEXES_MAX];
	struct summary_process process[SUMMARY_PROCESSES_MAX];
	struct summary_peer peer[SUMMARY_PEERS_MAX];
	struct summary_primary primary[SUMMARY_PEERS_MAX];
	struct summary_ranking commands, errors;
	struct summary_load requests; /* with all waits; `per_second` is not set */
	/* In seconds: the time in each command, and clients' waits by cause and by busy shard. */
	struct summary_ranking command_time, waits, shard_waits;
};

/* Rates and percentiles are unknown if `before` is empty or from an earlier supervisor. */
void summary_make(const struct snapshot *now, const struct snapshot *before, struct summary *ret);

#endif
