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

struct summary_load {
	double per_second, p50_s, p99_s;
};

struct summary_process {
	char role[SUMMARY_WORD_MAX], slot[SUMMARY_WORD_MAX], state[SUMMARY_WORD_MAX];
	char last_exit[SAMPLE_VALUE_MAX];
	double uptime_s, restarts, deaths, keys, bytes;
	double cpu; /* 1 is one core */
	struct summary_load load;
};

struct summary_peer {
	char address[SAMPLE_VALUE_MAX], node[SUMMARY_WORD_MAX], state[SUMMARY_WORD_MAX];
	char last_error[SAMPLE_VALUE_MAX];
	double lag_s, lag_bytes;
};

struct summary_primary {
	char node[SUMMARY_WORD_MAX], reason[SAMPLE_VALUE_MAX];
	double partitions, age_s;
};

/* The most frequent commands or error codes of the interval, in descending order. */
struct summary_ranking {
	unsigned count;
	struct summary_ranked {
		char name[SAMPLE_VALUE_MAX];
		double per_second, total;
	} row[SUMMARY_RANKED_MAX];
};

struct summary_condition {
	char name[SUMMARY_WORD_MAX], severity[SUMMARY_WORD_MAX], text[SAMPLE_VALUE_MAX];
};

/* Each is NAN if the feature is off. An age is also NAN before the first success. */
struct summary_persistence {
	double wal_unsynced_bytes;
	double checkpoint_age_s; /* of the shard with the oldest one */
	double archive_waiting_bytes, archive_age_s;
};

/* Each is NAN on a node without indexes. */
struct summary_search {
	double indexes, documents, bytes, indexed_percent, unlinked_vectors;
};

struct summary_index {
	char name[SAMPLE_VALUE_MAX], state[SUMMARY_WORD_MAX];
	double documents, failures;
};

struct summary {
	char state[SUMMARY_WORD_MAX], version[SUMMARY_WORD_MAX], role[SUMMARY_WORD_MAX];
	bool is_impaired;
	double uptime_s, clients, keys, memory_bytes, memory_limit_bytes, hit_ratio;
	double cross_shard_ratio[REQUEST_CLASSES]; /* of all requests */
	double node_id;
	unsigned condition_total,
		condition_count; /* the node's; those in the array, errors first */
	struct summary_condition condition[SUMMARY_CONDITIONS_MAX];
	struct summary_persistence persistence;
	struct summary_search search;
	struct summary_load load;
	unsigned process_count, peer_count, primary_count, index_count;
	struct summary_index index[SUMMARY_INDEXES_MAX];
	struct summary_process process[SUMMARY_PROCESSES_MAX];
	struct summary_peer peer[SUMMARY_PEERS_MAX];
	struct summary_primary primary[SUMMARY_PEERS_MAX];
	struct summary_ranking commands, errors;
};

/* Rates and percentiles are unknown if `before` is empty or from an earlier supervisor. */
void summary_make(const struct snapshot *now, const struct snapshot *before, struct summary *ret);

#endif
