/* A process' private copy of the routes, and the addresses that clients are given. Proxies and
 * workers each keep one. Nothing here blocks. */
#ifndef BULKHEAD_REDIS_CLUSTER_TOPOLOGY_H
#define BULKHEAD_REDIS_CLUSTER_TOPOLOGY_H

#include "bulkhead/base/settings.h"
#include "bulkhead/mesh/page.h"

enum { CLUSTER_SLOTS = 16384, SLOTS_PER_PARTITION = CLUSTER_SLOTS / BH_PARTITIONS };

struct topology {
	const struct settings *settings;
	const struct gossippage *page; /* NULL on a standalone node */
	uint64_t version;              /* of the routes in the page; 0: none yet */
	struct mesh_routes routes;     /* always has this node */
	struct partset served;         /* commands for these run here */
	struct partset copies;         /* reads of these may run here; includes `served` */
	struct partset primaries;      /* CLUSTER SLOTS gives these to this node */
};

/* The connection that a reply is for. */
struct caller {
	const char *local; /* the address that it reached, as "ip:port" or "[ip]:port"; or NULL */
	const char *peer;  /* its own address, likewise */
	bool is_tls;
	const char *library; /* from CLIENT SETINFO; or NULL */
};

/* Both pointers must stay valid. Until gossip publishes routes, the node appears to be alone: with
 * all slots, or with none under a replication factor or if it `expects_primary`. */
void topology_init(struct topology *t, const struct settings *settings,
		   const struct gossippage *page, bool expects_primary);

static inline bool topology_is_stale(const struct topology *t)
{
	return t->page != NULL && t->version != atomic_load(&t->page->routes_version);
}

/* Copies the current routes. If they cannot be read now, the copy stays as it is. */
void topology_update(struct topology *t);

/* Changes the copy to what a primary's routes say once it has lost the majority. */
void topology_resign(struct topology *t);

/* Returns what this node announces. Without cluster-announce-ip the host comes from `bind`, and is
 * empty if that has a wildcard. */
struct mesh_endpoint topology_own_endpoint(const struct settings *s);

/* Returns where the caller reaches the node with this index in the routes. The host is empty only
 * for a peer that has never been seen. */
struct mesh_endpoint topology_endpoint(const struct topology *t, unsigned node,
				       const struct caller *caller);

/* Returns the host by which cluster-preferred-endpoint-type names the endpoint; it may be empty. */
const char *topology_preferred_host(const struct topology *t, const struct mesh_endpoint *e);

/* Fills in the index of the node that the caller should use for each partition, or ROUTE_NONE. That
 * is the primary or its placeholder, except that client hosts are spread over the servers of a hot
 * partition. */
void topology_slot_map(const struct topology *t, const struct caller *caller,
		       uint8_t ret[BH_PARTITIONS]);

static inline unsigned caller_port(const struct caller *caller, const struct mesh_endpoint *e)
{
	return endpoint_port_for(e, caller->is_tls);
}

#endif
