/* A node is shown as a master, with the slots of the partitions whose primary it is. Clients give
 * each node one role, and here a node has both (ADR 56). So only a node without slots can be shown
 * as a replica: under `writers = primary`, of a master of whose partitions it has every copy.
 */
#include "bulkhead/redis_cluster/replies.h"

#include <stdio.h>
#include <string.h>

#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/hash.h"
#include "bulkhead/base/num.h"
#include "bulkhead/resp/writer.h"
#include "bulkhead/store/keyspace.h"

enum { NAME_ID_DIGITS = 8 };

/* Starts with the node-id in decimal, which is the part that redis-cli shows. */
struct cluster_id cluster_id_of(const struct topology *t, const char *kind, unsigned node)
{
	char seed[2 * MESH_NAME_SIZE];
	uint8_t digest[HASH_SHA1_SIZE];
	struct cluster_id name;
	unsigned id = (uint16_t)t->routes.node[node].node_id;
	snprintf(seed, sizeof(seed), "%s %u %s", kind, id, t->settings->cluster_name);
	hash_sha1(seed, strlen(seed), digest);
	snprintf(name.text, sizeof(name.text), "%0*u", NAME_ID_DIGITS, id);
	num_format_hex(name.text + NAME_ID_DIGITS, digest + NAME_ID_DIGITS / 2,
		       (CLUSTER_ID_LEN - NAME_ID_DIGITS) / 2);
	return name;
}

/* Consecutive slots that have the same primary. */
struct range {
	unsigned first, last;
	unsigned node;
	unsigned next_partition;
};

/* Starts from a zeroed range. Returns false after the last one. */
static bool next_range(const uint8_t primary[BH_PARTITIONS], struct range *r)
{
	unsigned p = r->next_partition;
	while (p < BH_PARTITIONS && primary[p] == ROUTE_NONE)
		p++;
	if (p == BH_PARTITIONS)
		return false;
	r->first = p * SLOTS_PER_PARTITION;
	r->node = primary[p];
	while (p < BH_PARTITIONS && primary[p] == r->node)
		p++;
	r->last = p * SLOTS_PER_PARTITION - 1;
	r->next_partition = p;
	return true;
}

static void write_text_field(struct buf *out, const char *name, const char *value)
{
	resp_write_bulk_str(out, name);
	resp_write_bulk_str(out, value);
}

/* The map at the end has the names that are not preferred. */
static void write_slots_node(const struct cluster_query *q, unsigned node)
{
	const struct mesh_endpoint e = topology_endpoint(q->topology, node, &q->caller);
	const int type = q->topology->settings->cluster_preferred_endpoint_type;
	bool adds_ip = type != ENDPOINT_IP;
	bool adds_hostname = type != ENDPOINT_HOSTNAME && e.hostname[0] != '\0';
	resp_write_array_head(q->out, 4);
	if (type == ENDPOINT_UNKNOWN)
		resp_write_nil(q->out, q->resp);
	else
		resp_write_bulk_str(q->out, topology_preferred_host(q->topology, &e));
	resp_write_int(q->out, caller_port(&q->caller, &e));
	resp_write_bulk_str(q->out, cluster_id_of(q->topology, "node", node).text);
	resp_write_map_head(q->out, q->resp, (unsigned)adds_ip + adds_hostname);
	if (adds_ip)
		write_text_field(q->out, "ip", e.host);
	if (adds_hostname)
		write_text_field(q->out, "hostname", e.hostname);
}

/* For each node, the index of the master whose replica it is shown as, or ROUTE_NONE. */
struct roles {
	uint8_t master[ROUTE_NODES_MAX];
};

static unsigned find_master(const struct mesh_routes *routes, unsigned node)
{
	bool has_gap[ROUTE_NODES_MAX] = { false };
	unsigned master = ROUTE_NONE;
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		if (routes->primary[p] != ROUTE_NONE && !partset_has(&routes->node[node].serves, p))
			has_gap[routes->primary[p]] = true;
	}
	for (unsigned p = 0; p < BH_PARTITIONS && master == ROUTE_NONE; p++) {
		if (routes->primary[p] != ROUTE_NONE && !has_gap[routes->primary[p]])
			master = routes->primary[p];
	}
	return master;
}

static struct roles roles_of(const struct topology *t)
{
	struct roles roles;
	uint8_t map[BH_PARTITIONS];
	memset(roles.master, ROUTE_NONE, sizeof(roles.master));
	topology_slot_map(t, &(struct caller){ 0 }, map);
	for (unsigned node = 0; node < t->routes.node_count && t->routes.has_primary; node++) {
		if (memchr(map, (int)node, sizeof(map)) == NULL)
			roles.master[node] = (uint8_t)find_master(&t->routes, node);
	}
	return roles;
}

static unsigned count_replicas(const struct roles *roles, unsigned master)
{
	unsigned count = 0;
	for (unsigned node = 0; node < ROUTE_NODES_MAX; node++)
		count += roles->master[node] == master;
	return count;
}

static void write_slots(const struct cluster_query *q)
{
	size_t at = q->out->len, count = 0;
	uint8_t map[BH_PARTITIONS];
	topology_slot_map(q->topology, &q->caller, map);
	const struct roles roles = roles_of(q->topology);
	for (struct range r = { 0 }; next_range(map, &r); count++) {
		resp_write_array_head(q->out, 3 + count_replicas(&roles, r.node));
		resp_write_int(q->out, r.first);
		resp_write_int(q->out, r.last);
		write_slots_node(q, r.node);
		for (unsigned replica = 0; replica < ROUTE_NODES_MAX; replica++) {
			if (roles.master[replica] == r.node)
				write_slots_node(q, replica);
		}
	}
	resp_insert_head(q->out, at, q->resp, '*', count);
}

static void write_number_field(struct buf *out, const char *name, int64_t value)
{
	resp_write_bulk_str(out, name);
	resp_write_int(out, value);
}

/* Lettuce does not read from a replica whose offset is 0. */
static int64_t offset_of(const struct topology *t, unsigned node)
{
	return t->page != NULL
		       ? (int64_t)gossippage_offset(t->page,
						    node != 0 ? t->routes.node[node].node_id : 0)
		       : 0;
}

static void write_shard_node(const struct cluster_query *q, unsigned node, const char *role)
{
	const struct mesh_endpoint e = topology_endpoint(q->topology, node, &q->caller);
	bool is_up = q->topology->routes.node[node].is_up;
	bool has_hostname = e.hostname[0] != '\0';
	resp_write_map_head(q->out, q->resp, 6u + (e.port != 0) + (e.tls_port != 0) + has_hostname);
	write_text_field(q->out, "id", cluster_id_of(q->topology, "node", node).text);
	if (e.port != 0)
		write_number_field(q->out, "port", e.port);
	if (e.tls_port != 0)
		write_number_field(q->out, "tls-port", e.tls_port);
	write_text_field(q->out, "ip", e.host);
	write_text_field(q->out, "endpoint", topology_preferred_host(q->topology, &e));
	if (has_hostname)
		write_text_field(q->out, "hostname", e.hostname);
	write_text_field(q->out, "role", role);
	write_number_field(q->out, "replication-offset", offset_of(q->topology, node));
	write_text_field(q->out, "health", is_up ? "online" : "fail");
}

static void write_shard(const struct cluster_query *q, const struct roles *roles, unsigned node)
{
	resp_write_map_head(q->out, q->resp, 2);
	resp_write_bulk_str(q->out, "slots");
	size_t at = q->out->len, count = 0;
	uint8_t map[BH_PARTITIONS];
	topology_slot_map(q->topology, &q->caller, map);
	for (struct range r = { 0 }; next_range(map, &r);) {
		if (r.node != node)
			continue;
		resp_write_int(q->out, r.first);
		resp_write_int(q->out, r.last);
		count += 2;
	}
	resp_insert_head(q->out, at, q->resp, '*', count);
	resp_write_bulk_str(q->out, "nodes");
	resp_write_array_head(q->out, 1 + count_replicas(roles, node));
	write_shard_node(q, node, "master");
	for (unsigned replica = 0; replica < ROUTE_NODES_MAX; replica++) {
		if (roles->master[replica] == node)
			write_shard_node(q, replica, "replica");
	}
}

static void write_shards(const struct cluster_query *q)
{
	const struct roles roles = roles_of(q->topology);
	size_t at = q->out->len, count = 0;
	for (unsigned node = 0; node < q->topology->routes.node_count; node++) {
		if (roles.master[node] != ROUTE_NONE)
			continue;
		write_shard(q, &roles, node);
		count++;
	}
	resp_insert_head(q->out, at, q->resp, '*', count);
}

/* The node-id stands in for the configuration epoch, which tools expect to be unique. A node that
 * is its own `master` is described as its alias. */
static void describe_node(const struct cluster_query *q, unsigned node, unsigned master,
			  struct buf *text)
{
	const struct route_node *n = &q->topology->routes.node[node];
	const struct mesh_endpoint e = topology_endpoint(q->topology, node, &q->caller);
	uint8_t map[BH_PARTITIONS];
	const struct cluster_id of = master == ROUTE_NONE
					     ? (struct cluster_id){ "-" }
					     : cluster_id_of(q->topology, "node", master);
	topology_slot_map(q->topology, &(struct caller){ 0 }, map);
	const bool is_alias = master == node;
	buf_printf(text, "%s %s:%u@%u%s%s ",
		   cluster_id_of(q->topology, is_alias ? "alias" : "node", node).text, e.host,
		   caller_port(&q->caller, &e), e.peer_port, e.hostname[0] != '\0' ? "," : "",
		   e.hostname);
	buf_printf(text, "%s%s%s%s %s 0 0 %u %s", node == 0 && !is_alias ? "myself," : "",
		   master == ROUTE_NONE ? "master" : "slave", n->is_up ? "" : ",fail",
		   e.host[0] != '\0' ? "" : ",noaddr", of.text, n->node_id,
		   n->is_up ? "connected" : "disconnected");
	for (struct range r = { 0 }; !is_alias && next_range(map, &r);) {
		if (r.node == node)
			buf_printf(text, " %u-%u", r.first, r.last);
	}
	buf_append_str(text, "\n");
}

/* With ReadFrom.REPLICA, Lettuce fails the reads for a master without a replica. So it is shown an
 * alias of each such master as that replica. Another node would not do: Lettuce sends SCAN there
 * too, and would get that node's keys. Other clients keep one role for each address. */
static bool needs_aliases(const struct caller *caller)
{
	return caller->library != NULL && strstr(caller->library, "Lettuce") != NULL;
}

static void describe_nodes(const struct cluster_query *q, struct buf *text)
{
	const bool has_aliases = needs_aliases(&q->caller);
	const unsigned count = q->topology->routes.node_count;
	struct roles roles = roles_of(q->topology);
	/* A node without slots lists no keys. In strong mode it refuses the SCAN instead. */
	if (has_aliases && !cluster_mode(q->topology->settings).has_one_role)
		memset(roles.master, ROUTE_NONE, sizeof(roles.master));
	for (unsigned node = 0; node < count; node++)
		describe_node(q, node, roles.master[node], text);
	for (unsigned node = 0; has_aliases && node < count; node++) {
		if (roles.master[node] == ROUTE_NONE && count_replicas(&roles, node) == 0)
			describe_node(q, node, node, text);
	}
}

/* As in Redis without cluster-require-full-coverage, the state is "ok" while any slot is served:
 * some clients do not connect at all to a cluster that says "fail". */
static void describe_state(const struct cluster_query *q, struct buf *text)
{
	const struct mesh_routes *routes = &q->topology->routes;
	bool has_slots[ROUTE_NODES_MAX] = { false };
	unsigned served = 0, size = 0, epoch = 0;
	for (struct range r = { 0 }; next_range(routes->primary, &r);) {
		served += r.last - r.first + 1;
		has_slots[r.node] = true;
	}
	for (unsigned node = 0; node < routes->node_count; node++) {
		size += has_slots[node];
		if (routes->node[node].node_id > epoch)
			epoch = routes->node[node].node_id;
	}
	buf_printf(text,
		   "cluster_state:%s\r\ncluster_slots_assigned:%u\r\ncluster_slots_ok:%u\r\n"
		   "cluster_slots_pfail:0\r\ncluster_slots_fail:%u\r\ncluster_known_nodes:%u\r\n"
		   "cluster_size:%u\r\ncluster_current_epoch:%u\r\ncluster_my_epoch:%u\r\n"
		   "cluster_stats_messages_sent:0\r\ncluster_stats_messages_received:0\r\n"
		   "total_cluster_links_buffer_limit_exceeded:0\r\n",
		   served > 0 ? "ok" : "fail", CLUSTER_SLOTS, served, CLUSTER_SLOTS - served,
		   routes->node_count, size, epoch, routes->node[0].node_id);
}

static void write_text(const struct cluster_query *q,
		       void (*describe)(const struct cluster_query *q, struct buf *text))
{
	struct buf text = { 0 };
	describe(q, &text);
	resp_write_verbatim(q->out, q->resp, "txt", text.data, text.len);
	buf_free(&text);
}

/* Returns the node's index in the routes, or ROUTE_NONE. */
static unsigned find_node(const struct cluster_query *q, const struct arg *name)
{
	for (unsigned node = 0; node < q->topology->routes.node_count; node++) {
		if (name->len == CLUSTER_ID_LEN &&
		    memcmp(name->ptr, cluster_id_of(q->topology, "node", node).text,
			   CLUSTER_ID_LEN) == 0)
			return node;
	}
	return ROUTE_NONE;
}

static void write_replicas(const struct cluster_query *q, unsigned master)
{
	const struct roles roles = roles_of(q->topology);
	struct buf line = { 0 };
	resp_write_array_head(q->out, count_replicas(&roles, master));
	for (unsigned node = 0; node < ROUTE_NODES_MAX; node++) {
		if (roles.master[node] != master)
			continue;
		buf_clear(&line);
		describe_node(q, node, master, &line);
		resp_write_bulk(q->out, line.data, line.len - 1);
	}
	buf_free(&line);
}

static const char *answer_about_node(enum command_id id, const struct cluster_query *q)
{
	unsigned node = find_node(q, &q->argv[2]);
	if (node == ROUTE_NONE)
		return "ERR Unknown node";
	if (id == COMMAND_cluster_count_failure_reports)
		resp_write_int(q->out, !q->topology->routes.node[node].is_up);
	else
		write_replicas(q, node);
	return NULL;
}

static void write_help(const struct cluster_query *q)
{
	static const char *const lines[] = {
		"CLUSTER <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
		"COUNTKEYSINSLOT <slot>",
		"    Return the number of keys in a slot that this node serves.",
		"GETKEYSINSLOT <slot> <count>",
		"    Return keys of a slot that this node serves.",
		"INFO",
		"    Return the state of the cluster.",
		"KEYSLOT <key>",
		"    Return the slot of a key.",
		"MYID",
		"    Return this node's id.",
		"MYSHARDID",
		"    Return the id of this node's shard.",
		"NODES",
		"    List the nodes and their slots, one per line.",
		"REPLICAS <node-id>",
		"    List the replicas of a node. A node that has slots is never one.",
		"SHARDS",
		"    List the nodes, each with its slots.",
		"SLOTS",
		"    List the slot ranges, each with the node that clients should use.",
		"HELP",
		"    Show this text. Nodes are added and removed with 'bulkheadctl cluster'.",
	};
	resp_write_array_head(q->out, sizeof(lines) / sizeof(*lines));
	for (size_t i = 0; i < sizeof(lines) / sizeof(*lines); i++)
		resp_write_simple(q->out, lines[i]);
}

/* For the subcommands that manage a Redis Cluster. */
static const char *refusal(enum command_id id)
{
	switch (id) {
	case COMMAND_cluster_meet:
		return "ERR not supported: add a node with 'bulkheadctl cluster join'";
	case COMMAND_cluster_forget:
		return "ERR not supported: remove a lost node with 'bulkheadctl cluster forget'";
	case COMMAND_cluster_reset:
		return "ERR not supported: remove this node with 'bulkheadctl cluster leave'";
	case COMMAND_cluster_failover:
		return "ERR not supported: failover is automatic; see 'bulkheadctl cluster status' "
		       "and 'bulkheadctl cluster failover'";
	case COMMAND_cluster_replicate:
		return "ERR not supported: roles are assigned automatically; "
		       "see 'bulkheadctl cluster status'";
	case COMMAND_cluster_links:
		return "ERR not supported: see 'bulkheadctl cluster status'";
	case COMMAND_cluster_bumpepoch:
	case COMMAND_cluster_saveconfig:
	case COMMAND_cluster_set_config_epoch:
		return "ERR not supported: the cluster maintains its own configuration; "
		       "see 'bulkheadctl cluster status'";
	default:
		return "ERR not supported: slots are assigned automatically; "
		       "see 'bulkheadctl cluster rebalance'";
	}
}

const char *cluster_answer(enum command_id id, const struct cluster_query *q)
{
	switch (id) {
	case COMMAND_asking:
	case COMMAND_readonly:
	case COMMAND_readwrite:
		resp_write_ok(q->out); /* the proxy keeps a connection's READONLY */
		break;
	case COMMAND_cluster_count_failure_reports:
	case COMMAND_cluster_replicas:
	case COMMAND_cluster_slaves:
		return answer_about_node(id, q);
	case COMMAND_cluster_help:
		write_help(q);
		break;
	case COMMAND_cluster_info:
		write_text(q, describe_state);
		break;
	case COMMAND_cluster_keyslot:
		resp_write_int(q->out, key_slot(q->argv[2].ptr, q->argv[2].len));
		break;
	case COMMAND_cluster_myid:
		resp_write_bulk_str(q->out, cluster_id_of(q->topology, "node", 0).text);
		break;
	case COMMAND_cluster_myshardid:
		resp_write_bulk_str(q->out, cluster_id_of(q->topology, "shard", 0).text);
		break;
	case COMMAND_cluster_nodes:
		write_text(q, describe_nodes);
		break;
	case COMMAND_cluster_shards:
		write_shards(q);
		break;
	case COMMAND_cluster_slots:
		write_slots(q);
		break;
	default:
		return refusal(id);
	}
	return NULL;
}
