#include "gossip/cluster_status.h"

#include <inttypes.h>
#include <string.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/mesh/page.h"

#include "admin/status.h"

enum { AGO_SIZE = 48 };

struct view {
	struct gossip_status status;
	const char *gossip_state;
	uint64_t now_ms;
};

static void read_view(const struct supervisor *sup, struct view *v)
{
	enum slot_state state = sup->gossip.policy.state;
	bool is_current = gossippage_status(sup->segments.gossip_map, clock_mono_ms(), &v->status);

	v->gossip_state = state == SLOT_UP && !is_current ? "stalled" : slot_state_name(state);
	v->now_ms = (uint64_t)clockpage_now_us(sup->segments.clock_map) / 1000;
}

static const char *ago(const struct view *v, uint64_t then_ms, char text[AGO_SIZE])
{
	char age[32];

	if (then_ms == 0)
		return "never";
	format_age((uint64_t)gossip_age_ms(then_ms, v->now_ms), age, sizeof(age));
	snprintf(text, AGO_SIZE, "%s ago", age);
	return text;
}

static void text_peer(const struct view *v, const struct mesh_peer_status *p, int address_width,
		      struct buf *out)
{
	char id[16] = "?", detail[32] = "", state[64], when[AGO_SIZE];
	const char *name = mesh_peer_state_name(p->state);

	if (p->node_id != 0)
		snprintf(id, sizeof(id), "%u", p->node_id);
	if (p->sync_total > 0)
		snprintf(detail, sizeof(detail), " %u/%u", p->sync_done, p->sync_total);
	else if (p->state == MESH_PEER_RELAYED)
		snprintf(detail, sizeof(detail), " by %u", p->relay_id);
	snprintf(state, sizeof(state), "%s%s%s", name, detail,
		 p->member_state == MEMBER_LEAVING ? ", leaving" : "");
	buf_printf(out, "%4s  %-*s  %-15s  %10" PRIu64 "  %8" PRIu64 "  %-12s  ", id, address_width,
		   p->address, state, p->lag_bytes, p->lag_ms, ago(v, p->last_contact_ms, when));
	if (p->last_error[0])
		buf_printf(out, "%s: %s\n", ago(v, p->last_error_ms, when), p->last_error);
	else
		buf_append_str(out, "-\n");
}

static const char *describe_state(enum member_state state)
{
	if (state == MEMBER_LEFT)
		return "no longer one: it has left, and refuses writes";
	if (state == MEMBER_FORGOTTEN)
		return "no longer one: it was removed, refuses writes, and can rejoin only empty";
	return member_state_name(state);
}

static void text_placement(const struct mesh_placement_status *p, struct buf *out)
{
	if (p->factor == 0)
		return;
	buf_printf(out,
		   "partitions here: %u owned, %u of them still incoming; %u outgoing\n"
		   "partitions in the cluster: %d at factor %u; %u hot, %u under-replicated, "
		   "%u unavailable\n",
		   p->owned, p->incoming, p->outgoing, BH_PARTITIONS, p->factor, p->hot,
		   p->under_replicated, p->unavailable);
}

static void text_audit(const struct view *v, const struct mesh_audit_status *a, struct buf *out)
{
	char when[AGO_SIZE];

	buf_printf(out,
		   "audit: partitions compared %" PRIu64 " (last: %s), divergent keys %" PRIu64
		   ", repaired on this node %" PRIu64 ", not repaired %" PRIu64 "\n",
		   a->audits, ago(v, a->last_ms, when), a->divergences, a->repairs, a->unrepaired);
	if (a->last_divergence[0])
		buf_printf(out, "last divergence: %s\n", a->last_divergence);
}

void cluster_status_text(const struct supervisor *sup, struct buf *out)
{
	struct view v;
	const struct mesh_status *mesh = &v.status.mesh;
	size_t width = strlen("address");

	read_view(sup, &v);
	buf_printf(out, "node %d of cluster %s: gossip %s, %u of %u peers connected\nconflicts:",
		   sup->settings.node_id, sup->settings.cluster_name, v.gossip_state,
		   gossip_status_connected(&v.status), mesh->peer_count);
	for (unsigned kind = 0; kind < CONFLICT_KINDS; kind++)
		buf_printf(out, " %s %" PRIu64 "%c", conflict_kind_name(kind),
			   v.status.totals.conflicts[kind], kind + 1 < CONFLICT_KINDS ? ',' : '\n');
	if (sup->settings.consistency == CONSISTENCY_CAUSAL)
		buf_printf(out, "consistency: causal (%s)\n", mesh_gate_name(mesh->gate));
	else
		buf_append_str(out, "consistency: eventual\n");
	buf_printf(out, "members: %u; this node is %s\n", mesh->members,
		   describe_state(mesh->member_state));
	text_placement(&mesh->placement, out);
	text_audit(&v, &mesh->audit, out);
	if (mesh->paused_partitions > 0)
		buf_printf(out, "merging is paused for %u of %d partitions: %s\n",
			   mesh->paused_partitions, BH_PARTITIONS, mesh->pause_cause);
	if (mesh->rejected > 0)
		buf_printf(out, "rejected connections: %" PRIu64 ", the last from %s\n",
			   mesh->rejected, mesh->last_rejection);
	for (unsigned i = 0; i < mesh->peer_count; i++) {
		if (strlen(mesh->peer[i].address) > width)
			width = strlen(mesh->peer[i].address);
	}
	buf_printf(out, "\n%4s  %-*s  %-15s  %10s  %8s  %-12s  %s\n", "node", (int)width, "address",
		   "state", "lag bytes", "lag ms", "last contact", "last error");
	for (unsigned i = 0; i < mesh->peer_count; i++)
		text_peer(&v, &mesh->peer[i], (int)width, out);
}

static void json_number(struct buf *out, const char *name, uint64_t value)
{
	buf_printf(out, "\"%s\":%" PRIu64 ",", name, value);
}

static void json_peer(const struct view *v, const struct mesh_peer_status *p, struct buf *out)
{
	json_number(out, "node_id", p->node_id);
	json_string(out, "address", p->address);
	buf_printf(out, ",\"state\":\"%s\",\"configured\":%s,", mesh_peer_state_name(p->state),
		   p->is_configured ? "true" : "false");
	buf_printf(out, "\"membership\":\"%s\",", mesh_peer_membership(p));
	json_number(out, "relay_node_id", p->relay_id);
	json_number(out, "lag_bytes", p->lag_bytes);
	json_number(out, "lag_ms", p->lag_ms);
	json_number(out, "sync_done", p->sync_done);
	json_number(out, "sync_total", p->sync_total);
	json_number(out, "bytes_sent", p->bytes_sent);
	json_number(out, "bytes_received", p->bytes_received);
	json_number(out, "states_sent", p->states_sent);
	json_number(out, "states_received", p->states_received);
	buf_printf(out, "\"last_contact_ms_ago\":%" PRId64 ",\"last_error_ms_ago\":%" PRId64 ",",
		   gossip_age_ms(p->last_contact_ms, v->now_ms),
		   gossip_age_ms(p->last_error_ms, v->now_ms));
	json_string(out, "last_error", p->last_error);
}

static void json_placement(const struct mesh_placement_status *p, struct buf *out)
{
	json_number(out, "replication_factor", p->factor);
	json_number(out, "owned_partitions", p->owned);
	json_number(out, "incoming_partitions", p->incoming);
	json_number(out, "outgoing_partitions", p->outgoing);
	json_number(out, "hot_partitions", p->hot);
	json_number(out, "under_replicated_partitions", p->under_replicated);
	json_number(out, "unavailable_partitions", p->unavailable);
}

static void json_consistency(const struct supervisor *sup, const struct mesh_status *mesh,
			     struct buf *out)
{
	if (sup->settings.consistency != CONSISTENCY_CAUSAL) {
		buf_append_str(out, "\"consistency\":\"eventual\",");
		return;
	}
	buf_printf(out, "\"consistency\":\"causal\",\"causal_state\":\"%s\",",
		   mesh_gate_name(mesh->gate));
	json_number(out, "causal_pending_bytes", mesh->pending_bytes);
	json_number(out, "causal_timeouts", mesh->gate_timeouts);
}

static void json_audit(const struct view *v, const struct mesh_audit_status *a, struct buf *out)
{
	buf_append_str(out, "\"audit\":{");
	json_number(out, "audits", a->audits);
	json_number(out, "divergences", a->divergences);
	json_number(out, "repairs", a->repairs);
	json_number(out, "unrepaired", a->unrepaired);
	buf_printf(out, "\"last_ms_ago\":%" PRId64 ",", gossip_age_ms(a->last_ms, v->now_ms));
	json_string(out, "last_divergence", a->last_divergence);
	buf_append_str(out, "},");
}

void cluster_status_json(const struct supervisor *sup, struct buf *out)
{
	struct view v;
	const struct mesh_status *mesh = &v.status.mesh;
	const struct replica_totals *totals = &v.status.totals;

	read_view(sup, &v);
	buf_printf(out, "{\"node_id\":%d,", sup->settings.node_id);
	json_string(out, "cluster_name", sup->settings.cluster_name);
	buf_printf(out, ",\"gossip\":\"%s\",\"settled_ms_ago\":%" PRId64 ",", v.gossip_state,
		   gossip_age_ms(mesh->settled_ms, v.now_ms));
	json_consistency(sup, mesh, out);
	buf_printf(out, "\"membership\":\"%s\",", member_state_name(mesh->member_state));
	json_number(out, "members", mesh->members);
	json_number(out, "connected_peers", gossip_status_connected(&v.status));
	json_number(out, "deltas_made", totals->deltas_made);
	json_number(out, "deltas_merged", totals->deltas_merged);
	json_number(out, "states_merged", totals->states_merged);
	json_placement(&mesh->placement, out);
	json_audit(&v, &mesh->audit, out);
	json_number(out, "paused_partitions", mesh->paused_partitions);
	json_string(out, "pause_cause", mesh->pause_cause);
	buf_printf(out, ",\"rejected_connections\":%" PRIu64 ",", mesh->rejected);
	json_string(out, "last_rejection", mesh->last_rejection);
	buf_append_str(out, ",\"conflicts\":{");
	for (unsigned kind = 0; kind < CONFLICT_KINDS; kind++)
		buf_printf(out, "%s\"%s\":%" PRIu64, kind > 0 ? "," : "", conflict_kind_name(kind),
			   totals->conflicts[kind]);
	buf_append_str(out, "},\"peers\":[");
	for (unsigned i = 0; i < mesh->peer_count; i++) {
		buf_append_str(out, i > 0 ? ",\n{" : "\n{");
		json_peer(&v, &mesh->peer[i], out);
		buf_append_str(out, "}");
	}
	buf_append_str(out, "\n]}\n");
}
