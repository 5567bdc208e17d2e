/* A master's offsets come from the shards and the acknowledgements, not from the periodic status.
 * So they include every write that has been answered, and are equal as soon as WAIT returns. */
#include "bulkhead/info/replication.h"

#include <sys/param.h>

#include "bulkhead/base/clock.h"

static unsigned find_route(const struct mesh_routes *routes, unsigned node_id)
{
	for (unsigned i = 1; routes != NULL && i < routes->node_count; i++) {
		if (routes->node[i].node_id == node_id)
			return i;
	}
	return 0;
}

/* Under a replication factor, a node that serves some partitions is in service. */
static bool is_serving(const struct node_view *node, const struct route_node *n)
{
	return !partset_is_empty(&n->serves) && (!cluster_mode(node->settings).has_all_keys ||
						 partset_includes(&n->serves, &n->receives));
}

static uint64_t unacked_bytes(const struct node_view *node, const struct mesh_peer_status *peer)
{
	uint64_t acked[BH_SHARDS_MAX], bytes = 0;
	gossippage_acked_by(node->gossip, peer->node_id, node->shard_count, acked);
	for (unsigned s = 0; s < node->shard_count; s++) {
		const uint64_t end = node->shards[s]->replica.committed_own;
		if (acked[s] == 0 && end != 0) /* the link is new */
			return MAX(peer->lag_bytes, 1);
		bytes += end - MIN(end, acked[s]);
	}
	return bytes;
}

static void add_replica(const struct node_view *node, const struct mesh_peer_status *peer,
			struct member_replication *r)
{
	const uint64_t lag_bytes = unacked_bytes(node, peer);
	struct replica_row row = {
		.node = find_route(node->routes, peer->node_id),
		.host = peer->client_host,
		.port = peer->client_port,
		.is_online = !peer->needs_state || lag_bytes == 0,
		.offset = r->offset - MIN(r->offset, lag_bytes),
		.lag_ms = lag_bytes != 0 ? MAX(peer->lag_ms, peer->silent_ms) : peer->silent_ms,
	};
	if (row.node != 0) {
		const struct route_node *n = &node->routes->node[row.node];
		row.host = n->endpoint.host;
		row.port = endpoint_port(&n->endpoint);
		if (!is_serving(node, n)) { /* it may lack the writes of other nodes too */
			row.is_online = false;
			row.offset = 0;
		}
	}
	if (row.host[0] != '\0')
		r->replica[r->count++] = row;
}

/* Returns the fewest replicas that any partition of this primary has. */
static unsigned count_copies(const struct mesh_routes *routes, const struct member_replication *r)
{
	unsigned least = UINT32_MAX;
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		unsigned copies = 0;
		if (routes->primary[p] != 0)
			continue;
		for (const struct replica_row *row = r->replica; row < r->replica + r->count; row++)
			copies +=
				row->node != 0 && partset_has(&routes->node[row->node].receives, p);
		least = MIN(least, copies);
	}
	return least != UINT32_MAX ? least : 0;
}

/* Drops the most advanced replicas. Redisson waits for as many as are listed, and under a
 * replication factor a write reaches only some of the peers. */
static void keep_slowest(struct member_replication *r, unsigned count)
{
	while (r->count > count) {
		unsigned best = 0;
		for (unsigned i = 1; i < r->count; i++)
			best = r->replica[i].offset >= r->replica[best].offset ? i : best;
		r->replica[best] = r->replica[--r->count];
	}
}

static void describe_master(const struct node_view *node, struct member_replication *r)
{
	const struct mesh_status *mesh = &r->status.mesh;
	uint64_t offset = mesh->offset.base;
	for (unsigned s = 0; s < node->shard_count; s++)
		offset += node->shards[s]->replica.committed;
	if ((int64_t)(offset - r->offset) > 0)
		r->offset = offset;
	for (unsigned i = 0; i < mesh->peer_count; i++) {
		const struct mesh_peer_status *peer = &mesh->peer[i];
		/* A member with two addresses has two rows. */
		if (gossip_peer_is_connected(peer) &&
		    gossip_status_member(&r->status, peer->node_id) == peer)
			add_replica(node, peer, r);
	}
	if (!cluster_mode(node->settings).has_all_keys && node->routes != NULL)
		keep_slowest(r, count_copies(node->routes, r));
}

static void describe_replica(const struct node_view *node, struct member_replication *r)
{
	r->master = routes_sole_primary(node->routes);
	const struct mesh_peer_status *peer =
		r->master != NULL ? gossip_status_member(&r->status, r->master->node_id) : NULL;
	r->link = MASTER_LINK_DOWN;
	if (peer == NULL || !gossip_peer_is_connected(peer))
		return;
	r->link = is_serving(node, node->routes->node) ? MASTER_LINK_UP : MASTER_LINK_SYNCING;
	r->silent_ms = peer->silent_ms;
}

const struct member_replication *member_replication(const struct node_view *node)
{
	static struct member_replication r;
	(void)gossippage_status(node->gossip, clock_mono_ms(), &r.status);
	r.offset = r.status.mesh.offset.value;
	r.is_replica = node_view_roles(node) != NULL && node->routes->primary[0] != 0;
	r.count = 0;
	if (r.is_replica)
		describe_replica(node, &r);
	else
		describe_master(node, &r);
	return &r;
}
