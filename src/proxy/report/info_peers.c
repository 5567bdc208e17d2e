/* The fields that INFO replication has on a node with a node-id. */
#include <inttypes.h>
#include <string.h>

#include "bulkhead/mesh/page.h"
#include "proxy.h"
#include "report/info.h"
#include "routing/shards.h"

/* Clients split a value at these characters. */
static const char *without_separators(char *text)
{
	for (char *at = text; (at = strpbrk(at, ",=")) != NULL;)
		*at = *at == ',' ? ';' : ' ';
	return text;
}

static void write_peer(const struct info *i, unsigned index, struct mesh_peer_status *p)
{
	char name[16];
	snprintf(name, sizeof(name), "peer%u", index);
	info_line(i, name,
		  "node_id=%u,address=%s,state=%s,lag_bytes=%" PRIu64 ",lag_ms=%" PRIu64
		  ",sync_done=%u,sync_total=%u,bytes_sent=%" PRIu64 ",bytes_received=%" PRIu64
		  ",last_contact_ms_ago=%" PRId64 ",last_error_ms_ago=%" PRId64
		  ",last_error=%s,membership=%s",
		  p->node_id, without_separators(p->address), mesh_peer_state_name(p->state),
		  p->lag_bytes, p->lag_ms, p->sync_done, p->sync_total, p->bytes_sent,
		  p->bytes_received, gossip_age_ms(p->last_contact_ms, proxy.now_ms),
		  gossip_age_ms(p->last_error_ms, proxy.now_ms), without_separators(p->last_error),
		  mesh_peer_membership(p));
}

static void write_totals(const struct info *i)
{
	struct replica_totals totals = { 0 };
	for (unsigned s = 0; s < proxy.shard_count; s++)
		replica_totals_add(&totals, proxy.shards[s].page);
	info_number(i, "deltas_made", totals.deltas_made);
	info_number(i, "deltas_merged", totals.deltas_merged);
	info_number(i, "states_merged", totals.states_merged);
	for (unsigned kind = 0; kind < CONFLICT_KINDS; kind++) {
		char name[32];
		snprintf(name, sizeof(name), "conflicts_%s", conflict_kind_name(kind));
		info_number(i, name, totals.conflicts[kind]);
	}
}

static void write_placement(const struct info *i, const struct mesh_placement_status *p)
{
	info_number(i, "replication_factor", p->factor);
	info_number(i, "owned_partitions", p->owned);
	info_number(i, "incoming_partitions", p->incoming);
	info_number(i, "outgoing_partitions", p->outgoing);
	info_number(i, "hot_partitions", p->hot);
	info_number(i, "under_replicated_partitions", p->under_replicated);
	info_number(i, "unavailable_partitions", p->unavailable);
}

static void write_consistency(const struct info *i, const struct mesh_status *mesh)
{
	bool is_causal = proxy.settings.consistency == CONSISTENCY_CAUSAL;
	info_line(i, "consistency", "%s", is_causal ? "causal" : "eventual");
	if (!is_causal)
		return;
	info_line(i, "causal_state", "%s",
		  mesh_gate_name(shards_are_gated() ? MESH_GATE_CLOSED : mesh->gate));
	info_number(i, "causal_pending_bytes", mesh->pending_bytes);
	info_number(i, "causal_timeouts", mesh->gate_timeouts);
}

void info_peers(const struct info *i)
{
	struct gossip_status status;
	struct mesh_status *mesh = &status.mesh;
	if (proxy.gossip == NULL)
		return;
	bool is_current = gossippage_status(proxy.gossip, proxy.mono_ms, &status);
	info_line(i, "node_id", "%d", proxy.settings.node_id);
	info_line(i, "cluster_name", "%s", proxy.settings.cluster_name);
	write_consistency(i, mesh);
	info_line(i, "gossip_status", "%s", is_current ? "up" : "down");
	info_line(i, "membership", "%s", member_state_name(mesh->member_state));
	info_number(i, "members", mesh->members);
	info_number(i, "known_peers", mesh->peer_count);
	info_number(i, "connected_peers", gossip_status_connected(&status));
	for (unsigned n = 0; n < mesh->peer_count; n++)
		write_peer(i, n, &mesh->peer[n]);
	info_number(i, "rejected_peer_connections", mesh->rejected);
	info_line(i, "last_peer_rejection", "%s", without_separators(mesh->last_rejection));
	write_placement(i, &mesh->placement);
	info_number(i, "paused_partitions", mesh->paused_partitions);
	info_line(i, "pause_cause", "%s", without_separators(mesh->pause_cause));
	info_line(i, "settled_ms_ago", "%" PRId64, gossip_age_ms(mesh->settled_ms, proxy.now_ms));
	info_number(i, "audits", mesh->audit.audits);
	info_line(i, "last_audit_ms_ago", "%" PRId64,
		  gossip_age_ms(mesh->audit.last_ms, proxy.now_ms));
	info_number(i, "audit_divergences", mesh->audit.divergences);
	info_number(i, "audit_repairs", mesh->audit.repairs);
	info_number(i, "audit_unrepaired_keys", mesh->audit.unrepaired);
	write_totals(i);
}
