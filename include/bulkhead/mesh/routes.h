/* Which node serves which partition, as one node sees it: what CLUSTER SLOTS and MOVED are made
 * from. Plain data, fit for shared memory.
 *
 * Under `writers = primary` there are routes without cluster mode too, and they say who is primary.
 * Proxies and workers have them in their topology (redis_cluster/topology.h); any other process
 * calls gossippage_routes() and gossippage_has_lease() (mesh/page.h).
 */
#ifndef BULKHEAD_MESH_ROUTES_H
#define BULKHEAD_MESH_ROUTES_H

#include "bulkhead/mesh/mesh.h"
#include "bulkhead/mesh/partset.h"

enum { ROUTE_NODES_MAX = MESH_PEERS_MAX + 1, ROUTE_NONE = 0xff };
_Static_assert((int)ROUTE_NODES_MAX <= ROUTE_NONE, "a byte holds a node's index");

struct route_node {
	uint32_t node_id;
	uint32_t is_up; /* 0: its sets are empty, and its endpoint is the last known one, if any */
	/* The host is empty for this node unless it announces one. For a peer that announces none
	 * it is that of its peer connection. */
	struct mesh_endpoint endpoint;
	struct partset serves;   /* it takes clients' commands for these */
	struct partset receives; /* it is sent the writes to these; includes `serves` */
	uint32_t priority;       /* replica-priority */
	uint32_t is_hidden;      /* from Sentinel clients */
	uint64_t relay_key;      /* ipc/relay.h; 0: it takes no struct relay_origin */
};

struct mesh_routes {
	uint32_t node_count; /* 0: no routes yet */
	/* Index of the node that clients should prefer, among those that are up and serve the
	 * partition; else ROUTE_NONE. Nodes that see the same cluster choose the same one.
	 * With `has_primary` it is the one node that takes its writes, or is about to. */
	uint8_t primary[BH_PARTITIONS];
	/* Without a primary, the node to list the partition under, since clients refuse a slot map
	 * with holes. ROUTE_NONE while a new cluster has yet to serve it. */
	uint8_t placeholder[BH_PARTITIONS];
	struct partset hot;                      /* these have extra replicas */
	struct route_node node[ROUTE_NODES_MAX]; /* this node, then the others by id */

	/* The rest is 0 under `writers = any`. */
	uint32_t has_primary;
	uint32_t has_quorum; /* 0: this node has lacked it for a second, and names no primary */
	/* Proxies must hold new commands, and store the version of these routes in their
	 * `routes_drained` once the shards have answered all earlier ones. */
	uint32_t is_draining;
	uint32_t handover;        /* enum handover_kind, with this node as the old primary */
	uint64_t failover_orders; /* the sum of the proxies' `failover_order`, as last seen */
	/* A bit per crashed shard that a handover does not wait for. Nor do its requests. */
	uint64_t abandoned_shards;
	struct partset writable;             /* by this node's workers, while the lease lasts */
	uint64_t arena_epoch[BH_SHARDS_MAX]; /* a shard that has another one must not write */
	uint64_t term[BH_PARTITIONS];
};

/* With `has_primary` and without cluster mode: returns the primary of all keys, or NULL if there is
 * none at the moment. It is this node if it is routes->node; routes->term[0] is its term. */
static inline const struct route_node *routes_sole_primary(const struct mesh_routes *routes)
{
	return routes->primary[0] != ROUTE_NONE ? &routes->node[routes->primary[0]] : NULL;
}

static inline unsigned endpoint_port(const struct mesh_endpoint *e)
{
	return e->port != 0 ? e->port : e->tls_port;
}

/* Returns the port for a client with or without TLS, or the only one that is open. */
static inline unsigned endpoint_port_for(const struct mesh_endpoint *e, bool is_tls)
{
	return is_tls && e->tls_port != 0 ? e->tls_port : endpoint_port(e);
}

/* For a client that asks for the primary while `has_primary` is 0. */
#define ERR_NO_PRIMARIES \
	"ERR this cluster has writers = any, so it has no primary; set writers = primary"

/* Returns NULL until a new mesh knows enough to replace its predecessor's routes. The result is
 * valid until the next mesh_step(). */
const struct mesh_routes *mesh_routes(const struct mesh *m);
/* Returns a number that changes whenever the routes do. */
uint64_t mesh_routes_version(const struct mesh *m);
/* Returns the partitions that mesh_acked() speaks for in the slot. */
struct partset mesh_slot_partitions(const struct mesh *m, unsigned slot);

/* Passes how many commands this node's clients have sent to each partition so far. About once a
 * second; a count that goes back is taken to have started over. */
void mesh_set_load(struct mesh *m, const uint64_t commands[BH_PARTITIONS]);

#endif
