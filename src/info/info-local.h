/* What the files of src/info share. */
#ifndef BULKHEAD_INFO_INFO_LOCAL_H
#define BULKHEAD_INFO_INFO_LOCAL_H

#include "bulkhead/command/arg.h"
#include "bulkhead/info/info.h"
#include "bulkhead/info/query.h"

/* ---- queries ---- */

/* One function for each row of QUERY_ROWS; they return as query_answer() does. */

#define DECLARE_QUERY(row) const char *query_##row(const struct query *q);
QUERY_ROWS(DECLARE_QUERY)
#undef DECLARE_QUERY

/* Returns true if COMMAND may describe `cmd`, which can be NULL. */
static inline bool query_offers(const struct query *q, const struct command *cmd)
{
	return cmd != NULL && (q->is_offered == NULL || q->is_offered(cmd));
}

/* ---- sections ---- */

/* The sections of INFO that Redis has too. */

void info_server(const struct info *info);
void info_replication(const struct info *info);
void info_modules(const struct info *info);
void info_commandstats(const struct info *info);
void info_errorstats(const struct info *info);
void info_latencystats(const struct info *info);
void info_keyspace(const struct info *info);

/* Redis replicas and their stream: under Redis' names on a standalone node, and by info_feed() on
 * every node. */
void info_redis_replicas(const struct info *i);
void info_stream(const struct info *i);
void info_feed(const struct info *i);

/* As in Redis, only what exceeds repl-backlog-size is charged to the replicas. */
struct feed_memory {
	uint64_t backlog_bytes, replica_bytes;
};
struct feed_memory info_feed_memory(const struct node_view *view);

/* The section replication of a cluster member. */
void info_member_replication(const struct info *i);

/* Sums over a member's peers; all 0 on a standalone node. */
struct peer_totals {
	struct mesh_syncs syncs;
	uint64_t connections, input_bytes, output_bytes;
};
struct peer_totals info_peer_totals(const struct node_view *node);

static inline double ratio(uint64_t a, uint64_t b)
{
	return b ? (double)a / (double)b : 0;
}

#endif
