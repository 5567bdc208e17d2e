/* A cluster member as Redis' tools see it: a master or a replica, with offsets (ADR 121). INFO and
 * ROLE are made from it. For the main thread of a proxy or a worker; nothing blocks. */
#ifndef BULKHEAD_INFO_REPLICATION_H
#define BULKHEAD_INFO_REPLICATION_H

#include "bulkhead/info/view.h"
#include "bulkhead/mesh/page.h"

struct replica_row {
	unsigned node; /* its index in the routes; 0 if there are none */
	const char *host;
	unsigned port;
	bool is_online;
	uint64_t offset, lag_ms;
};

enum master_link { MASTER_LINK_DOWN, MASTER_LINK_SYNCING, MASTER_LINK_UP };

struct member_replication {
	struct gossip_status status;
	uint64_t offset;
	bool is_replica;

	/* Of a replica. */
	const struct route_node *master; /* NULL: none is known */
	enum master_link link;
	uint64_t silent_ms;

	/* Of a master: as many as WAIT can count for any of its keys. */
	unsigned count;
	struct replica_row replica[MESH_STATUS_MAX];
};

/* Returns static storage that is valid until the next call. The node must be a member. */
const struct member_replication *member_replication(const struct node_view *node);

#endif
