/* The fields that INFO replication has on a node with a node-id. */
#include "proxy.h"
#include "report/info.h"
#include "routing/shards.h"

void info_peers(const struct info *i)
{
	if (proxy.gossip == NULL)
		return;
	struct figure_source source = { .settings = &proxy.settings, .now_ms = proxy.now_ms };
	struct gossip_status *status = &source.status;
	bool is_current = gossippage_status(proxy.gossip, proxy.mono_ms, status);
	source.gossip_state = is_current ? "up" : "down";
	/* The shards' own pages are more recent than gossip's copy. */
	if (shards_are_gated())
		status->mesh.gate = MESH_GATE_CLOSED;
	status->mesh.catch_up = shards_catch_up();
	status->totals = (struct replica_totals){ 0 };
	for (unsigned s = 0; s < proxy.shard_count; s++)
		replica_totals_add(&status->totals, proxy.shards[s].page);
	struct figures figures;
	figures_of_cluster(&source, &figures);
	figures_write_lines(&figures, INFO_REPLICATION, i->out);
	for (unsigned n = 0; n < status->mesh.peer_count; n++) {
		figures_of_peer(&source, &status->mesh.peer[n], &figures);
		buf_printf(i->out, "peer%u:", n);
		figures_write_pairs(&figures, i->out);
		buf_append_str(i->out, "\r\n");
	}
}
