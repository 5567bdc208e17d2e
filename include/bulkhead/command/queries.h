/* The rows of the command table that info/query.h answers. */
#ifndef BULKHEAD_COMMAND_QUERIES_H
#define BULKHEAD_COMMAND_QUERIES_H

#include "bulkhead/command/table.h"

/* clang-format off */
#define QUERY_ROWS(ROW) \
	ROW(command) ROW(command_count) ROW(command_docs) ROW(command_getkeys) \
	ROW(command_getkeysandflags) ROW(command_info) ROW(command_list) ROW(lolwut) \
	ROW(memory_doctor) ROW(memory_malloc_stats) ROW(memory_stats) ROW(acl_help) \
	ROW(client_help) ROW(command_help) ROW(config_help) ROW(debug_help) ROW(function_help) \
	ROW(latency_help) ROW(memory_help) ROW(module_help) ROW(object_help) ROW(pubsub_help) \
	ROW(script_help) ROW(slowlog_help) ROW(xgroup_help) ROW(xinfo_help) ROW(json_debug_help) \
	ROW(latency_histogram)

/* Clients probe for this error. */
#define ERR_CLUSTER_DISABLED "ERR This instance has cluster support disabled"

/* These get that error, except in cluster mode: redis_cluster/replies.h. */
#define CLUSTER_ROWS(ROW) \
	ROW(asking) ROW(readonly) ROW(readwrite) \
	ROW(cluster_addslots) ROW(cluster_addslotsrange) ROW(cluster_bumpepoch) \
	ROW(cluster_count_failure_reports) ROW(cluster_delslots) \
	ROW(cluster_delslotsrange) ROW(cluster_failover) ROW(cluster_flushslots) \
	ROW(cluster_forget) ROW(cluster_help) ROW(cluster_info) \
	ROW(cluster_keyslot) ROW(cluster_links) ROW(cluster_meet) ROW(cluster_myid) \
	ROW(cluster_myshardid) ROW(cluster_nodes) ROW(cluster_replicas) ROW(cluster_replicate) \
	ROW(cluster_reset) ROW(cluster_saveconfig) ROW(cluster_set_config_epoch) \
	ROW(cluster_setslot) ROW(cluster_shards) ROW(cluster_slaves) ROW(cluster_slots)

#define QUERY_CASE(row) case COMMAND_##row:
static inline bool command_is_cluster_query(enum command_id id)
{
	switch (id) {
	CLUSTER_ROWS(QUERY_CASE)
		return true;
	default:
		return false;
	}
}

static inline bool command_is_query(const struct command *cmd)
{
	switch (cmd->id) {
	QUERY_ROWS(QUERY_CASE)
		return true;
	default:
		return command_is_cluster_query(cmd->id);
	}
}
#undef QUERY_CASE
/* clang-format on */

#endif
