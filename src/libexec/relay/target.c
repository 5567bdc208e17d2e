/* Invariant: a client that is not local never reaches the primary from a loopback address, which
 * protected mode and `enable-debug-command local` would trust. */
#include "relay-local.h"

#include <endian.h>
#include <errno.h>
#include <netdb.h>
#include <string.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/ipc/relay.h"

enum { RESOLVE_EVERY_MS = 1000 };

static const struct gossippage *gossip;
static struct mesh_endpoint own;
static struct mesh_routes routes;
static uint64_t routes_version;

static struct {
	char host[MESH_HOST_SIZE];
	struct resolution found;
	uint64_t at_ms;
} resolved;

void target_init(const struct gossippage *page, unsigned port, unsigned tls_port)
{
	gossip = page;
	own = (struct mesh_endpoint){ .port = (uint16_t)port, .tls_port = (uint16_t)tls_port };
}

static const struct route_node *primary(void)
{
	return routes.has_primary ? routes_sole_primary(&routes) : NULL;
}

unsigned target_node(void)
{
	return primary() != NULL ? primary()->node_id : 0;
}

bool target_is_up(unsigned node_id)
{
	for (unsigned i = 0; i < routes.node_count; i++) {
		if (routes.node[i].node_id == node_id)
			return routes.node[i].is_up;
	}
	return false;
}

bool target_refresh(void)
{
	static struct mesh_routes next;
	const unsigned before = target_node();
	if (atomic_load(&gossip->routes_version) == routes_version)
		return false;
	const uint64_t version = gossippage_routes(gossip, &next);
	if (version == 0)
		return false;
	routes_version = version;
	routes = next;
	return target_node() != before;
}

/* The routes cannot tell: under `writers = any` there may be none. */
const char *target_refusal(void)
{
	static struct gossip_status status;
	if (routes.has_primary || !gossippage_status(gossip, clock_mono_ms(), &status))
		return NULL;
	return status.mesh.primary.has_primary ? NULL : ERR_NO_PRIMARIES;
}

static void resolve(const char *host)
{
	const bool is_new = strcmp(resolved.host, host) != 0;
	struct resolution found;
	resolver_resolve(host, &found);
	if (found.error != 0 && is_new)
		resolver_warn("cannot resolve %s, the primary's host: %s", host,
			      gai_strerror(found.error));
	if (found.error == 0 || is_new)
		resolved.found = found;
	memcpy(resolved.host, host, sizeof(resolved.host));
	resolved.at_ms = clock_mono_ms();
}

/* Returns false if the primary's host name has no address. */
static bool find_address(const struct route_node *node, const struct origin *origin,
			 unsigned attempt, bool may_block, union address *ret)
{
	const bool is_here = node == routes.node;
	const struct mesh_endpoint *e = is_here ? &own : &node->endpoint;
	*ret = origin->reached;
	if (!is_here) {
		if (strcmp(resolved.host, e->host) != 0 ||
		    (may_block && clock_mono_ms() - resolved.at_ms >= RESOLVE_EVERY_MS))
			resolve(e->host);
		if (resolved.found.count == 0)
			return false;
		/* A remote client would find a primary on this machine at the same address. */
		const union address *announced =
			&resolved.found.address[attempt % resolved.found.count];
		if (origin->is_local || !address_is_loopback(announced))
			*ret = *announced;
	}
	address_set_port(ret, endpoint_port_for(e, origin->is_tls));
	return true;
}

/* Returns NULL, or the cause of the failure. */
static const char *check_source(int fd, const struct origin *origin)
{
	union address source;
	if (!address_of_socket(fd, &source))
		return strerror(errno);
	if (!origin->is_local && address_is_loopback(&source))
		return "the primary would take this remote client for a local one";
	return NULL;
}

int target_connect(const struct origin *origin, unsigned attempt, bool may_block,
		   const char **ret_cause)
{
	const struct route_node *node = primary();
	union address to;
	if (node == NULL || !gossippage_is_recent(gossip, clock_mono_ms())) {
		*ret_cause = "this node knows no primary; see bulkheadctl cluster status";
		return -1;
	}
	if (!find_address(node, origin, attempt, may_block, &to)) {
		*ret_cause = "its host name has no address";
		return -1;
	}
	const int fd = ports_connect(&to);
	*ret_cause = fd < 0 ? strerror(errno) : check_source(fd, origin);
	if (*ret_cause == NULL)
		return fd;
	if (fd >= 0)
		close(fd);
	return -1;
}

/* The loopback address of a client would not tell the primary which machine it is on. */
bool target_introduce(int fd, const struct origin *origin)
{
	const union address *client = &origin->client;
	struct relay_origin record = { .key = htobe64(primary()->relay_key),
				       .address = { [10] = 0xff, 0xff },
				       .port = htons((uint16_t)address_port(client)) };
	union address source;
	if (record.key == 0 || !address_of_socket(fd, &source) ||
	    (origin->is_local && !address_is_loopback(&source)))
		return true;
	memcpy(record.magic, RELAY_ORIGIN_MAGIC, sizeof(record.magic));
	if (client->any.sa_family == AF_INET)
		memcpy(record.address + 12, &client->v4.sin_addr, sizeof(client->v4.sin_addr));
	else
		memcpy(record.address, &client->v6.sin6_addr, sizeof(record.address));
	return send(fd, &record, sizeof(record), MSG_NOSIGNAL) == sizeof(record);
}
