/* Builds the routes for clients from what this node and its peers serve.
 *
 * Invariant: the first node is this one, and a partition's primary serves that partition. Under
 * `writers = primary` it is the node in the partition's record instead.
 */
#include "placement/placement-local.h"

#include <stdlib.h>

#include "bulkhead/base/mem.h"
#include "membership/membership.h"
#include "primary/primary.h"
#include "state/lookup.h"
#include "transport/transport.h"
#include "util/util.h"

/* How long a new mesh waits for its peers, and for its workers, before it replaces the previous
 * routes. */
enum { START_US = 1500 * 1000, WORKERS_START_US = 10000 * 1000 };

const struct mesh_routes *mesh_routes(const struct mesh *m)
{
	return m->routing.version != 0 ? &m->routing.routes : NULL;
}

uint64_t mesh_routes_version(const struct mesh *m)
{
	return m->routing.version;
}

unsigned routes_primary(const struct mesh *m, unsigned p)
{
	const struct mesh_routes *routes = mesh_routes(m);
	return routes != NULL && routes->primary[p] != ROUTE_NONE
		       ? routes->node[routes->primary[p]].node_id
		       : 0;
}

static const struct route_node *find_node(const struct mesh_routes *routes, unsigned node_id)
{
	for (unsigned i = 0; i < routes->node_count; i++) {
		if (routes->node[i].node_id == node_id)
			return &routes->node[i];
	}
	return NULL;
}

static void set_preferences(struct route_node *node, const struct mesh_preferences *preferences)
{
	node->priority = mesh_replica_priority(preferences);
	node->is_hidden = preferences->is_hidden;
}

/* A primary stays one while its gossip restarts, and while only other members hear it. */
static bool is_up(const struct mesh *m, unsigned node_id)
{
	const struct peer *peer = members_peer(m, node_id);
	const struct route_node *known = find_node(&m->routing.routes, node_id);
	return ownership_is_up(m, link_of_node(m, node_id)) ||
	       (m->primary.is_on && peer != NULL && !peer->primary.has_failed && known != NULL &&
		known->endpoint.host[0] != '\0');
}

static void add_peer(const struct mesh *m, struct mesh_routes *routes, unsigned node_id)
{
	if (routes->node_count == ROUTE_NODES_MAX || find_node(routes, node_id) != NULL)
		return;
	const struct peer_link *l = link_of_node(m, node_id);
	const struct route_node *known = find_node(&m->routing.routes, node_id);
	struct route_node *node = &routes->node[routes->node_count++];
	node->node_id = node_id;
	node->is_up = is_up(m, node_id);
	const struct peer *peer = members_peer(m, node_id);
	if (peer != NULL)
		set_preferences(node, &peer->primary.preferences);
	if (!ownership_is_up(m, l)) {
		if (known != NULL)
			node->endpoint = known->endpoint;
		return;
	}
	node->serves = l->ownership.serves;
	node->receives = l->ownership.wants;
	node->endpoint = l->ownership.endpoint;
	node->relay_key =
		l->stream->protocol_max >= PEER_VERSION_5 ? l->stream->remote.instance : 0;
	node->endpoint.sentinel_port = l->primary.stance.sentinel_port;
	if (node->endpoint.host[0] == '\0')
		printable_copy_host(node->endpoint.host, MESH_HOST_SIZE, l->peer->address);
}

static int by_id(const void *a, const void *b)
{
	return (int)((const struct route_node *)a)->node_id -
	       (int)((const struct route_node *)b)->node_id;
}

static void choose_primaries(const struct mesh *m, struct mesh_routes *routes)
{
	uint32_t best[BH_PARTITIONS] = { 0 };
	memset(routes->primary, ROUTE_NONE, sizeof(routes->primary));
	for (unsigned i = 0; i < routes->node_count; i++) {
		const struct route_node *node = &routes->node[i];
		PARTSET_EACH (p, &node->serves) {
			uint32_t priority =
				placement_priority(&m->ownership.placement, p, node->node_id);
			if (priority > best[p]) {
				best[p] = priority;
				routes->primary[p] = (uint8_t)i;
			}
		}
	}
}

static bool was_listed(const struct mesh *m, unsigned p)
{
	const struct mesh_routes *before = mesh_routes(m);
	return before != NULL &&
	       (before->primary[p] != ROUTE_NONE || before->placeholder[p] != ROUTE_NONE);
}

static bool hears_this_node(const struct mesh *m, const struct peer_link *l)
{
	return l != NULL && l->primary.echo_us != 0 &&
	       elapsed_us(m, l->primary.echo_us) < GRANT_TRUSTED_US;
}

/* In strong mode one node stands in for all partitions: this one while it hears a majority.
 * Otherwise the majority is among the nodes that do not hear it, and any of them redirects clients.
 * The one that was heard last is the least likely to be dead. */
static uint8_t choose_stand_in(const struct mesh *m, const struct mesh_routes *routes)
{
	uint8_t chosen = 0;
	uint64_t latest_ms = 0;
	for (unsigned i = 1; i < routes->node_count && !routes->has_quorum; i++) {
		const struct route_node *node = &routes->node[i];
		const struct peer *peer = members_peer(m, node->node_id);
		if (peer == NULL || node->endpoint.host[0] == '\0' ||
		    hears_this_node(m, peer->link) || peer->contact.wall_ms <= latest_ms)
			continue;
		chosen = (uint8_t)i;
		latest_ms = peer->contact.wall_ms;
	}
	return chosen;
}

/* The first owner stands in. If its address is unknown this node does, and answers CLUSTERDOWN. */
static void choose_placeholders(const struct mesh *m, struct mesh_routes *routes)
{
	memset(routes->placeholder, ROUTE_NONE, sizeof(routes->placeholder));
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		if (routes->primary[p] != ROUTE_NONE)
			continue;
		const struct route_node *owner =
			find_node(routes, m->ownership.placement.rank[p][0]);
		bool is_new = owner != NULL && owner->is_up && !was_listed(m, p) &&
			      m->ownership.state[p] != COPY_RETURNING;
		bool has_address = owner != NULL && owner->endpoint.host[0] != '\0';
		if (!is_new && m->consensus != NULL)
			routes->placeholder[p] = choose_stand_in(m, routes);
		else if (!is_new)
			routes->placeholder[p] = has_address ? (uint8_t)(owner - routes->node) : 0;
	}
}

static void follow_records(const struct mesh *m, struct mesh_routes *routes)
{
	const struct primary *pr = &m->primary;
	routes->has_primary = true;
	routes->has_quorum = !pr->stance.has_resigned;
	routes->is_draining = pr->switching_us != 0 || pr->handover.stage == HANDOVER_DRAINING ||
			      pr->holds_clients || m->culprits.hold_until_us != 0;
	routes->abandoned_shards = m->crashes.abandoned_shards;
	routes->handover = pr->handover_kind;
	routes->failover_orders = pr->host.failover_orders;
	routes->writable = pr->writable;
	/* It keeps its lease, or the reads of READONLY clients would delay the handover. */
	if (m->consensus != NULL &&
	    (m->consensus->is_interim || m->consensus->suspension == SUSPENSION_DRAINED))
		routes->writable = (struct partset){ 0 };
	for (unsigned i = 0; i < m->self.shards; i++)
		routes->arena_epoch[i] = m->channel[i].arena_epoch;
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		const struct leadership_record *record = leader_for_clients(m, p);
		const struct route_node *node = find_node(routes, record->node_id);
		bool is_led = node != NULL && node->is_up && routes->has_quorum &&
			      !partset_has(&pr->vacant, p);
		routes->primary[p] = is_led ? (uint8_t)(node - routes->node) : ROUTE_NONE;
		routes->term[p] = record->term;
	}
}

/* A node that is leaving is listed while it still holds something. */
static void build(const struct mesh *m, struct mesh_routes *routes)
{
	const struct ownership *h = &m->ownership;
	routes->node[routes->node_count++] = (struct route_node){
		.node_id = m->self.node_id,
		.is_up = true,
		.endpoint = h->endpoint,
		.serves = h->serves,
		.receives = h->wants,
		.relay_key = m->self.instance,
	};
	set_preferences(routes->node, &m->primary.preferences);
	for (unsigned i = 0; i < m->links; i++) {
		const struct peer_link *l = m->link[i];
		if (ownership_is_up(m, l) && !partset_is_empty(&l->ownership.serves))
			add_peer(m, routes, l->peer->node_id);
	}
	for (unsigned i = 0; i < h->placement.count; i++)
		add_peer(m, routes, h->placement.id[i]);
	for (unsigned p = 0; p < BH_PARTITIONS && m->primary.is_on; p++) {
		const unsigned node_id = leader_for_clients(m, p)->node_id;
		if (!partset_has(&m->primary.vacant, p) && node_id != 0)
			add_peer(m, routes, node_id);
	}
	qsort(routes->node + 1, routes->node_count - 1, sizeof(*routes->node), by_id);
	if (m->primary.is_on) {
		follow_records(m, routes);
		return;
	}
	choose_primaries(m, routes);
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		if (m->load.extra[p] > 0)
			partset_add(&routes->hot, p);
	}
}

/* A node that has left has no peers. Until it is stopped it sends its clients to those it knew. */
static void build_farewell(const struct mesh *m, struct mesh_routes *routes)
{
	*routes = m->routing.routes;
	routes->has_primary = m->primary.is_on;
	routes->node[0] = (struct route_node){ .node_id = m->self.node_id,
					       .is_up = true,
					       .endpoint = m->ownership.endpoint };
	if (routes->node_count == 0)
		routes->node_count = 1;
	if (!routes->has_primary)
		choose_primaries(m, routes);
	routes->writable = (struct partset){ 0 };
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		if (routes->primary[p] == 0)
			routes->primary[p] = ROUTE_NONE;
	}
}

static bool is_informed(const struct mesh *m)
{
	uint64_t patience_us = channels_have_reported(m) ? START_US : WORKERS_START_US;
	if (m->routing.version != 0 || elapsed_us(m, m->created_us) > patience_us)
		return true;
	/* The workers go on under the previous lease while this process confirms its records. */
	if (m->primary.is_on && !partset_is_empty(&m->primary.unfenced))
		return elapsed_us(m, m->created_us) > LEASE_US && channels_have_reported(m);
	if (!partset_is_empty(&m->primary.active))
		return true;
	for (unsigned i = 0; i < m->links; i++) {
		if (!m->link[i]->ownership.has_arrived)
			return false;
	}
	return channels_have_reported(m) && members_hash(m) != 0 &&
	       !partset_is_empty(&m->ownership.serves);
}

static bool has_liveness_changed(const struct mesh *m)
{
	const struct mesh_routes *routes = &m->routing.routes;
	for (unsigned i = 1; i < routes->node_count; i++) {
		const struct route_node *node = &routes->node[i];
		if (node->is_up != is_up(m, node->node_id))
			return true;
	}
	for (unsigned i = 0; i < m->links; i++) {
		const struct peer_link *l = m->link[i];
		if (ownership_is_up(m, l) && !partset_is_empty(&l->ownership.serves) &&
		    find_node(routes, l->peer->node_id) == NULL)
			return true;
	}
	return false;
}

void routes_tick(struct mesh *m)
{
	struct routing *routing = &m->routing;
	if (!is_informed(m) || (routing->is_current && !has_liveness_changed(m)))
		return;
	struct mesh_routes *routes = mem_calloc(1, sizeof(*routes));
	if (members_self(m)->state >= MEMBER_LEFT)
		build_farewell(m, routes);
	else
		build(m, routes);
	choose_placeholders(m, routes);
	/* NOLINTNEXTLINE(bugprone-suspicious-memory-comparison): at worst a needless version */
	if (memcmp(routes, &routing->routes, sizeof(*routes)) != 0) {
		memcpy(&routing->routes, routes, sizeof(*routes));
		routing->version++;
	}
	routing->is_current = true;
	mem_free(routes);
}

/* Counts the nodes that are up and serve each partition, without one. The routes can still list a
 * peer whose connection has closed since the last tick. */
static void count_servers(const struct mesh *m, unsigned except, unsigned ret[BH_PARTITIONS])
{
	const struct mesh_routes *routes = &m->routing.routes;
	memset(ret, 0, BH_PARTITIONS * sizeof(*ret));
	for (unsigned i = 0; i < routes->node_count; i++) {
		const struct route_node *node = &routes->node[i];
		if (node->node_id == except ||
		    (i > 0 && !ownership_is_up(m, link_of_node(m, node->node_id))))
			continue;
		PARTSET_EACH (p, &node->serves)
			ret[p]++;
	}
}

unsigned routes_held_only_by(const struct mesh *m, unsigned node_id)
{
	const struct placement *pl = &m->ownership.placement;
	unsigned count = 0, servers[BH_PARTITIONS];
	count_servers(m, node_id, servers);
	for (unsigned p = 0; p < BH_PARTITIONS && m->ownership.factor != 0; p++) {
		bool may_hold = placement_owns(pl, p, ownership_copies(m, p), node_id) ||
				!placement_has(pl, node_id);
		count += may_hold && servers[p] == 0;
	}
	return count;
}

void routes_status(const struct mesh *m, struct mesh_placement_status *ret)
{
	const struct ownership *h = &m->ownership;
	unsigned servers[BH_PARTITIONS];
	count_servers(m, 0, servers);
	*ret = (struct mesh_placement_status){ .factor = h->factor };
	for (unsigned p = 0; p < BH_PARTITIONS && h->factor != 0; p++) {
		bool is_owned = ownership_is_owner(m, p);
		ret->owned += is_owned;
		ret->incoming += is_owned && h->state[p] != COPY_SERVING;
		ret->outgoing += !is_owned && h->state[p] != COPY_NONE;
		ret->hot += m->load.extra[p] > 0;
		ret->under_replicated += servers[p] < num_min(h->factor, h->placement.count);
		ret->unavailable += servers[p] == 0;
	}
}
