#include "bulkhead/redis_cluster/topology.h"

#include <stdio.h>
#include <string.h>

#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/hash.h"

/* Under full replication, a node that is joining or leaving redirects only if another can serve. */
static void derive_sets(struct topology *t)
{
	const bool serves_orphans =
		cluster_mode(t->settings).has_all_keys && !t->routes.has_primary;
	t->primaries = (struct partset){ 0 };
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		if (t->routes.primary[p] == ROUTE_NONE && serves_orphans)
			t->routes.primary[p] = 0;
		if (t->routes.primary[p] == 0)
			partset_add(&t->primaries, p);
	}
	t->copies = t->routes.node[0].serves;
	partset_join(&t->copies, &t->primaries);
	t->served = t->routes.has_primary ? t->primaries : t->copies;
}

void topology_init(struct topology *t, const struct settings *settings,
		   const struct gossippage *page, bool expects_primary)
{
	struct route_node *self = &t->routes.node[0];
	memset(t, 0, sizeof(*t));
	t->settings = settings;
	t->page = page;
	t->routes.node_count = 1;
	t->routes.has_primary = t->routes.has_quorum = expects_primary;
	self->node_id = (uint32_t)settings->node_id;
	self->is_up = true;
	memset(t->routes.primary, ROUTE_NONE, sizeof(t->routes.primary));
	memset(t->routes.placeholder, ROUTE_NONE, sizeof(t->routes.placeholder));
	derive_sets(t);
	if (topology_is_stale(t))
		topology_update(t);
}

void topology_update(struct topology *t)
{
	struct mesh_routes routes;
	uint64_t version = gossippage_routes(t->page, &routes);
	if (version == 0 || routes.node_count == 0)
		return;
	t->version = version;
	t->routes = routes;
	derive_sets(t);
}

void topology_resign(struct topology *t)
{
	uint8_t other = 0;
	for (unsigned i = 1; i < t->routes.node_count; i++) {
		const struct route_node *node = &t->routes.node[i];
		if (node->endpoint.host[0] != '\0' && (other == 0 || node->is_up))
			other = (uint8_t)i;
	}
	t->routes.has_quorum = false;
	memset(t->routes.primary, ROUTE_NONE, sizeof(t->routes.primary));
	memset(t->routes.placeholder, other, sizeof(t->routes.placeholder));
	derive_sets(t);
}

/* ---- addresses ---- */

static bool is_loopback(const char *host)
{
	return strncmp(host, "127.", 4) == 0 || strcmp(host, "::1") == 0;
}

static bool is_wildcard(const char *host)
{
	return strchr(host, '*') != NULL || strcmp(host, "0.0.0.0") == 0 || strcmp(host, "::") == 0;
}

/* Prefers an address that other machines can reach. An optional one may not exist. */
static const char *bound_host(const struct settings_addrs *bind)
{
	const char *host = "";
	for (int i = 0; i < bind->count; i++) {
		const char *text = bind->addr[i].text;
		if (is_wildcard(text))
			return "";
		if (!bind->addr[i].is_optional &&
		    (host[0] == '\0' || (is_loopback(host) && !is_loopback(text))))
			host = text;
	}
	return host;
}

/* As in Redis, these do not concern cluster clients, and the port is the one that replicas use. */
static void apply_replica_announce(const struct settings *s, struct mesh_endpoint *e)
{
	const bool is_tls = s->tls_port != 0 && (s->port == 0 || s->tls_replication);
	if (cluster_mode(s).has_cluster_protocol)
		return;
	if (s->replica_announce_ip[0] != '\0' && s->cluster_announce_ip[0] == '\0')
		snprintf(e->host, sizeof(e->host), "%s", s->replica_announce_ip);
	if (s->replica_announce_port == 0)
		return;
	if (is_tls && s->cluster_announce_tls_port == 0)
		e->tls_port = (uint16_t)s->replica_announce_port;
	if (!is_tls && s->cluster_announce_port == 0)
		e->port = (uint16_t)s->replica_announce_port;
}

struct mesh_endpoint topology_own_endpoint(const struct settings *s)
{
	struct mesh_endpoint endpoint = {
		.port = (uint16_t)(s->cluster_announce_port ? s->cluster_announce_port : s->port),
		.tls_port = (uint16_t)(s->cluster_announce_tls_port ? s->cluster_announce_tls_port
								    : s->tls_port),
		.peer_port = cluster_mode(s).is_member ? (uint16_t)s->peer_port : 0,
		.sentinel_port = (uint16_t)(s->sentinel_port && s->cluster_announce_sentinel_port
						    ? s->cluster_announce_sentinel_port
						    : s->sentinel_port),
	};
	snprintf(endpoint.host, sizeof(endpoint.host), "%s",
		 s->cluster_announce_ip[0] != '\0' ? s->cluster_announce_ip : bound_host(&s->bind));
	snprintf(endpoint.hostname, sizeof(endpoint.hostname), "%s", s->cluster_announce_hostname);
	apply_replica_announce(s, &endpoint);
	return endpoint;
}

static void host_reached(const struct caller *caller, char host[MESH_HOST_SIZE])
{
	const char *local = caller->local != NULL ? caller->local : "127.0.0.1:0";
	bool is_ipv6 = local[0] == '[';
	local += is_ipv6;
	snprintf(host, MESH_HOST_SIZE, "%.*s", (int)strcspn(local, is_ipv6 ? "]" : ":"), local);
}

struct mesh_endpoint topology_endpoint(const struct topology *t, unsigned node,
				       const struct caller *caller)
{
	const struct mesh_endpoint own = topology_own_endpoint(t->settings);
	struct mesh_endpoint endpoint = node == 0 ? own : t->routes.node[node].endpoint;
	char reached[MESH_HOST_SIZE];
	if (own.host[0] != '\0')
		return endpoint;
	/* A peer that is connected over loopback is on the machine that the caller has reached. */
	host_reached(caller, reached);
	if (node == 0 || (is_loopback(endpoint.host) && !is_loopback(reached)))
		memcpy(endpoint.host, reached, sizeof(reached));
	return endpoint;
}

/* Redis gives "?" for a node without a host name, which no client can reach. */
const char *topology_preferred_host(const struct topology *t, const struct mesh_endpoint *e)
{
	int type = t->settings->cluster_preferred_endpoint_type;
	if (type == ENDPOINT_UNKNOWN)
		return "";
	return type == ENDPOINT_HOSTNAME && e->hostname[0] != '\0' ? e->hostname : e->host;
}

/* By rendezvous, so that a host keeps its node while others come and go. */
static uint8_t choose_server(const struct mesh_routes *routes, unsigned p, uint64_t host)
{
	uint8_t chosen = routes->primary[p];
	uint64_t best = 0;
	for (unsigned i = 0; i < routes->node_count; i++) {
		const uint64_t fields[] = { host, p, routes->node[i].node_id };
		uint64_t score = hash_xxh3(fields, sizeof(fields));
		if (partset_has(&routes->node[i].serves, p) && score > best) {
			best = score;
			chosen = (uint8_t)i;
		}
	}
	return chosen;
}

void topology_slot_map(const struct topology *t, const struct caller *caller,
		       uint8_t ret[BH_PARTITIONS])
{
	const char *colon = caller->peer != NULL ? strrchr(caller->peer, ':') : NULL;
	memcpy(ret, t->routes.primary, BH_PARTITIONS);
	if (colon != NULL) {
		uint64_t host = hash_xxh3(caller->peer, (size_t)(colon - caller->peer));
		PARTSET_EACH (p, &t->routes.hot)
			ret[p] = choose_server(&t->routes, p, host);
	}
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		if (ret[p] == ROUTE_NONE)
			ret[p] = t->routes.placeholder[p];
	}
}
