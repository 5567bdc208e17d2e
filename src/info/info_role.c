/* Redis' fields about replication, on a cluster member. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "bulkhead/base/hash.h"
#include "bulkhead/base/num.h"
#include "bulkhead/info/replication.h"
#include "info-local.h"

static void write_replicas(const struct info *i, const struct member_replication *r)
{
	char name[16];
	info_number(i, "connected_slaves", r->count);
	for (unsigned n = 0; n < r->count; n++) {
		const struct replica_row *row = &r->replica[n];
		snprintf(name, sizeof(name), "slave%u", n);
		info_line(i, name, "ip=%s,port=%u,state=%s,offset=%" PRIu64 ",lag=%" PRIu64,
			  row->host, row->port, row->is_online ? "online" : "send_bulk",
			  row->offset, row->lag_ms / 1000);
	}
	if (settings_min_replicas(i->node->settings) != 0)
		info_number(i, "min_slaves_good_slaves", i->node->good_peers);
}

static void write_master_link(const struct info *i, const struct member_replication *r)
{
	info_line(i, "master_host", "%s", r->master ? r->master->endpoint.host : "?");
	info_number(i, "master_port", r->master ? endpoint_port(&r->master->endpoint) : 0);
	info_line(i, "master_link_status", r->link == MASTER_LINK_UP ? "up" : "down");
	info_line(i, "master_last_io_seconds_ago", "%" PRId64,
		  r->link != MASTER_LINK_DOWN ? (int64_t)(r->silent_ms / 1000) : -1);
	info_number(i, "master_sync_in_progress", r->link == MASTER_LINK_SYNCING);
	info_number(i, "slave_read_repl_offset", r->offset);
	info_number(i, "slave_repl_offset", r->offset);
	if (r->link != MASTER_LINK_UP)
		info_number(i, "master_link_down_since_seconds",
			    r->status.mesh.primary.unreachable_ms / 1000);
	info_line(i, "slave_priority", "%d", i->node->settings->replica_priority);
	info_number(i, "slave_read_only", 1);
	info_number(i, "replica_announced", i->node->settings->replica_announced);
}

/* Nodes have the same id if their offsets can be compared. */
static void write_id(const struct info *i, const char *cluster_id)
{
	uint8_t digest[HASH_SHA1_SIZE];
	char shared[2 * HASH_SHA1_SIZE + 1] = "";
	const bool is_shared = node_view_roles(i->node) != NULL && cluster_id[0] != '\0';
	hash_sha1(cluster_id, strlen(cluster_id), digest);
	num_format_hex(shared, digest, sizeof(digest));
	info_line(i, "master_replid", "%.40s",
		  is_shared ? shared : (const char *)i->node->clock->run_id);
	info_line(i, "master_replid2", "%040d", 0);
}

void info_member_replication(const struct info *i)
{
	const struct member_replication *r = member_replication(i->node);
	const uint64_t history_bytes = i->t->backlog_record_bytes;
	const bool is_failing_over =
		node_view_roles(i->node) != NULL &&
		routes_show_failover(i->node->routes, i->node->proxies, i->node->proxy_count);
	info_line(i, "role", r->is_replica ? "slave" : "master");
	if (r->is_replica)
		write_master_link(i, r);
	write_replicas(i, r);
	info_line(i, "master_failover_state", is_failing_over ? "waiting-for-sync" : "no-failover");
	write_id(i, r->status.mesh.cluster_id);
	info_number(i, "master_repl_offset", r->offset);
	info_line(i, "second_repl_offset", "-1");
	info_number(i, "repl_backlog_active", i->t->backlog_size != 0);
	info_number(i, "repl_backlog_size", i->t->backlog_size);
	info_number(i, "repl_backlog_first_byte_offset",
		    r->offset - MIN(r->offset, history_bytes) + 1);
	info_number(i, "repl_backlog_histlen", history_bytes);
}

struct peer_totals info_peer_totals(const struct node_view *node)
{
	struct peer_totals totals = { 0 };
	if (node->gossip == NULL)
		return totals;
	const struct gossip_status *status = &member_replication(node)->status;
	totals.syncs = status->mesh.syncs;
	totals.connections = gossip_status_connected(status);
	for (unsigned n = 0; n < status->mesh.peer_count; n++) {
		totals.input_bytes += status->mesh.peer[n].bytes_received;
		totals.output_bytes += status->mesh.peer[n].bytes_sent;
	}
	return totals;
}
