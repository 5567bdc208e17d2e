#include <inttypes.h>
#include <string.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/json.h"

#include "report-local.h"

enum { AGO_SIZE = 48 };

bool cluster_status_read(const struct node *node, struct figure_source *v)
{
	enum slot_state state = role_status(node, ROLE_GOSSIP, 0).state;
	bool is_current = gossippage_status(node->gossip_page, clock_mono_ms(), &v->status);

	v->status.mesh.catch_up = gossip_catch_up(node);
	v->settings = &node->settings;
	v->gossip_state = state == SLOT_UP && !is_current ? "stalled" : slot_state_name(state);
	v->now_ms = clock_real_ms();
	return is_current;
}

static const char *ago(const struct figure_source *v, uint64_t then_ms, char text[AGO_SIZE])
{
	char age[32];

	if (then_ms == 0)
		return "never";
	format_age((uint64_t)gossip_age_ms(then_ms, v->now_ms), age, sizeof(age));
	snprintf(text, AGO_SIZE, "%s ago", age);
	return text;
}

static void text_peer(const struct figure_source *v, const struct mesh_peer_status *p,
		      int address_width, struct buf *out)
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

static void text_protocol(const struct mesh_status *mesh, struct buf *out)
{
	const char *lead = "; the next begins once these are connected:";

	for (unsigned i = 0; i < mesh->peer_count; i++) {
		if (mesh->peer[i].protocol_max != 0 && mesh->peer[i].protocol_max <= mesh->protocol)
			lead = "; the next begins once these are upgraded and connected:";
	}
	buf_printf(out, "peer protocol: version %u", mesh->protocol);
	for (unsigned i = 0; i < mesh->peer_count && mesh->protocol < mesh->protocol_max; i++) {
		const struct mesh_peer_status *peer = &mesh->peer[i];

		if (peer->protocol_max > mesh->protocol && gossip_peer_is_up(peer))
			continue;
		buf_printf(out, "%s %s", lead, peer->address);
		lead = ",";
	}
	buf_append_str(out, "\n");
}

static void text_share(const struct figure_source *v, const struct primary_share *s,
		       struct buf *out)
{
	const struct mesh_primary_status *p = &v->status.mesh.primary;
	const bool is_former = cluster_mode(v->settings).has_consensus && p->heard < p->quorum;
	char when[AGO_SIZE], part[32] = "";

	if (s->partitions == 0)
		return;
	if (s->partitions < BH_PARTITIONS)
		snprintf(part, sizeof(part), " of %u partitions", s->partitions);
	buf_printf(out, "%sprimary%s: node %u%s, since %s, epoch %" PRIu64 " (%s)\n",
		   is_former ? "last " : "", part, s->node_id,
		   s->node_id == (unsigned)v->settings->node_id ? " (this node)" : "",
		   ago(v, s->since_ms, when), s->term, reason_text(s->reason));
}

static void text_voters(const struct figure_source *v, struct buf *out)
{
	static const char *const votes[] = { "has no vote", "is recovering", "votes" };
	const struct mesh_consensus_status *c = &v->status.mesh.consensus;

	if (c->voters[0])
		buf_printf(out, "voters: %s; this node %s, and hears %u of them\n", c->voters,
			   votes[c->vote <= MESH_VOTE_FULL ? c->vote : 0],
			   v->status.mesh.primary.heard);
	if (c->voters[0] && c->vote == MESH_VOTE_NONE)
		buf_append_str(out,
			       "only 3, 5 or 7 members vote, since an even number tolerates no "
			       "more failures; a new member first has to catch up\n");
	buf_printf(out, "log: cut %" PRIu64 " of epoch %" PRIu64 "\n", c->cut.index, c->cut.term);
	if (c->loss_term != 0)
		buf_printf(out,
			   "possible loss: acknowledged writes from before epoch %" PRIu64
			   " may be missing\n",
			   c->loss_term);
	if (c->warning[0])
		buf_printf(out, "warning: %s\n", c->warning);
}

static void text_primaries(const struct figure_source *v, struct buf *out)
{
	const struct mesh_status *mesh = &v->status.mesh;
	const struct mesh_primary_status *p = &mesh->primary;

	if (cluster_mode(v->settings).has_consensus)
		text_voters(v, out);
	else if (p->has_primary)
		buf_printf(out, "writers: primary; failover-quorum is %u, and this node hears %u\n",
			   p->quorum, p->heard);
	else
		buf_append_str(out, "writers: any\n");
	if (p->dissent[0])
		buf_printf(out, "warning: %s\n", p->dissent);
	text_share(v, &p->own, out);
	for (unsigned i = 0; i < mesh->peer_count; i++)
		text_share(v, &mesh->peer[i].primary, out);
	if (p->obstacle[0])
		buf_printf(out, "writes are not taken: %s\n", p->obstacle);
}

static void text_audit(const struct figure_source *v, const struct mesh_audit_status *a,
		       struct buf *out)
{
	char when[AGO_SIZE];

	buf_printf(out,
		   "audit: partitions compared %" PRIu64 " (last: %s), divergent keys %" PRIu64
		   ", repaired on this node %" PRIu64 ", not repaired %" PRIu64 "\n",
		   a->audits, ago(v, a->last_ms, when), a->divergences, a->repairs, a->unrepaired);
	if (a->last_divergence[0])
		buf_printf(out, "last divergence: %s\n", a->last_divergence);
}

static void text_history(const struct figure_source *v, struct buf *out)
{
	const struct replica_totals *t = &v->status.totals;
	char when[AGO_SIZE];

	if (t->dropping_shards > 0)
		buf_printf(out,
			   "history: %" PRIu64 " shards no longer keep it for absent members\n",
			   t->dropping_shards);
	if (t->late_writes > 0)
		buf_printf(out,
			   "late writes: %" PRIu64 " were lost or merged out of order (last: %s); "
			   "CRDT.CONFLICTS names the keys\n",
			   t->late_writes, ago(v, t->late_write_ms, when));
}

void cluster_status_text(const struct node *node, struct buf *out)
{
	struct figure_source v;
	const struct mesh_status *mesh = &v.status.mesh;
	size_t width = strlen("address");

	(void)cluster_status_read(node, &v);
	buf_printf(out, "node %d of cluster %s: gossip %s, %u of %u peers connected\nconflicts:",
		   node->settings.node_id, node->settings.cluster_name, v.gossip_state,
		   gossip_status_connected(&v.status), mesh->peer_count);
	for (unsigned kind = 0; kind < CONFLICT_KINDS; kind++)
		buf_printf(out, " %s %" PRIu64 "%c", conflict_kind_name(kind),
			   v.status.totals.conflicts[kind], kind + 1 < CONFLICT_KINDS ? ',' : '\n');
	if (cluster_mode(&node->settings).merges_causally)
		buf_printf(out, "consistency: causal (%s)\n", mesh_gate_name(mesh->gate));
	else
		buf_printf(out, "consistency: %s\n",
			   cluster_mode(&node->settings).consistency_name);
	buf_printf(out, "members: %u; this node is %s\n", mesh->members,
		   describe_state(mesh->member_state));
	text_protocol(mesh, out);
	buf_printf(out, "cluster id: %s\n", mesh->cluster_id[0] ? mesh->cluster_id : "none yet");
	if (mesh->awaits_cluster)
		buf_append_str(out, AWAITS_CLUSTER_TEXT "; " AWAITS_CLUSTER_ADVICE "\n");
	else if (mesh->catch_up != MESH_CAUGHT_UP)
		buf_printf(out, "catching up: %u of %d partitions left, clients %s\n",
			   mesh->missing_partitions, BH_PARTITIONS,
			   mesh->catch_up == MESH_SYNCING ? "wait" : "may read old data");
	text_primaries(&v, out);
	text_placement(&mesh->placement, out);
	text_audit(&v, &mesh->audit, out);
	text_history(&v, out);
	if (mesh->paused_partitions > 0)
		buf_printf(out, "merging is paused for %u of %d partitions: %s\n",
			   mesh->paused_partitions, BH_PARTITIONS, mesh->pause_cause);
	if (mesh->rejected > 0)
		buf_printf(out, "rejected connections: %" PRIu64 ", the last from %s\n",
			   mesh->rejected, mesh->last_rejection);
	for (unsigned i = 0; i < mesh->peer_count; i++) {
		if (mesh->peer[i].lag_cause[0])
			buf_printf(out, "lag: %s\n", mesh->peer[i].lag_cause);
		if (strlen(mesh->peer[i].address) > width)
			width = strlen(mesh->peer[i].address);
	}
	buf_printf(out, "\n%4s  %-*s  %-15s  %10s  %8s  %-12s  %s\n", "node", (int)width, "address",
		   "state", "lag bytes", "lag ms", "last contact", "last error");
	for (unsigned i = 0; i < mesh->peer_count; i++)
		text_peer(&v, &mesh->peer[i], (int)width, out);
}

void cluster_status_json(const struct node *node, struct buf *out)
{
	struct figure_source v;
	struct figures figures;

	(void)cluster_status_read(node, &v);
	json_begin_object(out, NULL);
	figures_of_cluster(&v, &figures);
	figures_write_json(&figures, NULL, out);
	if (v.status.mesh.primary.has_primary)
		figures_write_object(&figures, "primary", out);
	figures_write_object(&figures, "audit", out);
	figures_write_object(&figures, "conflicts", out);
	json_begin_array(out, "peers");
	for (unsigned i = 0; i < v.status.mesh.peer_count; i++) {
		json_begin_row(out);
		figures_of_peer(&v, &v.status.mesh.peer[i], &figures);
		figures_write_json(&figures, NULL, out);
		json_end_object(out);
	}
	json_end_rows(out);
	json_end_document(out);
}
