/* The first fields of INFO replication under `writers = primary` without cluster mode. Bulkhead has
 * no replication offsets, so they are 0. */
#include <stdio.h>

#include "sections.h"

static void info_replicas(const struct info *i, const struct mesh_routes *routes)
{
	unsigned count = 0;
	char name[16];
	for (unsigned n = 1; n < routes->node_count; n++)
		count += routes->node[n].is_up != 0;
	info_number(i, "connected_slaves", count);
	count = 0;
	for (const struct route_node *n = routes->node + 1; n < routes->node + routes->node_count;
	     n++) {
		if (!n->is_up)
			continue;
		snprintf(name, sizeof(name), "slave%u", count++);
		info_line(i, name, "ip=%s,port=%u,state=%s,offset=0,lag=0", n->endpoint.host,
			  endpoint_port(&n->endpoint),
			  partset_is_empty(&n->serves) ? "send_bulk" : "online");
	}
}

void info_role(const struct info *i, const struct mesh_routes *routes)
{
	const struct route_node *primary = routes_sole_primary(routes);
	const bool is_syncing = partset_is_empty(&routes->node[0].serves);
	info_line(i, "role", primary == routes->node ? "master" : "slave");
	if (primary == routes->node) {
		info_replicas(i, routes);
		return;
	}
	info_line(i, "master_host", "%s", primary ? primary->endpoint.host : "?");
	info_number(i, "master_port", primary ? endpoint_port(&primary->endpoint) : 0);
	info_line(i, "master_link_status", primary && !is_syncing ? "up" : "down");
	info_line(i, "master_last_io_seconds_ago", "%d", primary ? 0 : -1);
	info_number(i, "master_sync_in_progress", primary && is_syncing);
	info_number(i, "slave_read_repl_offset", 0);
	info_number(i, "slave_repl_offset", 0);
	info_number(i, "slave_priority", 0); /* a Redis Sentinel must not promote it */
	info_number(i, "slave_read_only", 1);
	info_number(i, "connected_slaves", 0);
}
