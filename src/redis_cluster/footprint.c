#include "bulkhead/redis_cluster/footprint.h"

#include <stdio.h>

#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/colocate.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/store/keyspace.h"

#define ERR_NOT_SERVED "CLUSTERDOWN Hash slot not served"

enum { KEYS_ON_STACK = 16 };

/* A node with a placement rule never redirects, so there any slot of the partition will do. */
static void add_name(struct footprint *f, const struct arg *name)
{
	unsigned slot = colocate_current.text[0] == '\0'
				? key_slot(name->ptr, name->len)
				: key_partition(name->ptr, name->len) * SLOTS_PER_PARTITION;
	if (partset_is_empty(&f->partitions))
		f->slot = slot;
	partset_add(&f->partitions, slot / SLOTS_PER_PARTITION);
}

static void add_keys(struct footprint *f, const struct command *cmd, uint32_t argc,
		     const struct arg *argv)
{
	struct key_ref few[KEYS_ON_STACK], *keys = few;
	int count = command_keys(cmd, argc, argv, few, KEYS_ON_STACK);
	if (count > KEYS_ON_STACK) {
		keys = mem_calloc((size_t)count, sizeof(*keys));
		(void)command_keys(cmd, argc, argv, keys, (uint32_t)count);
	}
	for (int i = 0; i < count; i++)
		add_name(f, &argv[keys[i].index]);
	if (keys != few)
		mem_free(keys);
}

static void add_range(unsigned first, unsigned last, void *partitions)
{
	for (unsigned p = first; p <= last; p++)
		partset_add(partitions, p);
}

void footprint_add(struct footprint *f, const struct command *cmd, uint32_t argc,
		   const struct arg *argv)
{
	if (cmd->id == COMMAND_spublish) {
		add_name(f, &argv[1]);
	} else if (cmd->id == COMMAND_ssubscribe) {
		for (uint32_t i = 1; i < argc; i++)
			add_name(f, &argv[i]);
	} else {
		add_keys(f, cmd, argc, argv);
		command_unnamed_partitions(cmd, argc, argv, add_range, &f->partitions);
	}
}

void footprint_add_read(struct footprint *f, const struct command *cmd, uint32_t argc,
			const struct arg *argv)
{
	struct footprint own = { 0 };
	if (!(cmd->flags & (CMD_READONLY | CMD_SCRIPT)) || (cmd->flags & CMD_LOADING) ||
	    ((cmd->flags & CMD_INTERNAL) && cmd->id != COMMAND_shard_search_cut))
		return;
	if (cmd->id == COMMAND_scan || cmd->id == COMMAND_keys || cmd->id == COMMAND_dbsize ||
	    cmd->id == COMMAND_randomkey) {
		f->lists_keys = true;
		return;
	}
	f->has_script |= (cmd->flags & CMD_SCRIPT) != 0;
	if ((cmd->flags & CMD_SCRIPT) || cmd->where != RUN_PROXY)
		footprint_add(&own, cmd, argc, argv);
	if (partset_is_empty(&own.partitions))
		own.partitions = partset_all();
	partset_join(&f->partitions, &own.partitions);
}

bool footprint_reads_any(const struct footprint *f, const struct partset *partitions,
			 const struct topology *t)
{
	struct partset read = f->partitions;
	if (!cluster_mode(t->settings).has_cluster_protocol && (f->has_script || f->lists_keys))
		read = partset_all();
	else if (f->lists_keys)
		partset_join(&read, &t->primaries);
	read = partset_common(read, partitions);
	return !partset_is_empty(&read);
}

static bool is_served_by(const struct footprint *f, const struct route_node *node)
{
	return node->is_up && partset_includes(&node->serves, &f->partitions);
}

static unsigned find_common_primary(const struct footprint *f, const struct mesh_routes *routes)
{
	unsigned primary = routes->primary[f->slot / SLOTS_PER_PARTITION];
	PARTSET_EACH (p, &f->partitions) {
		if (routes->primary[p] != primary)
			return ROUTE_NONE;
	}
	return primary;
}

/* Returns the index of another node that serves all of the footprint, or ROUTE_NONE. */
static unsigned find_owner(const struct footprint *f, const struct mesh_routes *routes)
{
	if (routes->has_primary)
		return find_common_primary(f, routes);
	unsigned primary = routes->primary[f->slot / SLOTS_PER_PARTITION];
	if (primary != ROUTE_NONE && primary != 0 && is_served_by(f, &routes->node[primary]))
		return primary;
	for (unsigned i = 1; i < routes->node_count; i++) {
		if (is_served_by(f, &routes->node[i]))
			return i;
	}
	return ROUTE_NONE;
}

static const char *redirection(const char *code, unsigned slot, unsigned node,
			       const struct topology *t, const struct caller *caller)
{
	static char text[sizeof("MOVED 16383 :65535") + MESH_HOST_SIZE];
	const struct mesh_endpoint to = topology_endpoint(t, node, caller);
	snprintf(text, sizeof(text), "%s %u %s:%u", code, slot, topology_preferred_host(t, &to),
		 caller_port(caller, &to));
	return text;
}

const char *footprint_ask(unsigned partition, const struct topology *t, const struct caller *caller)
{
	const unsigned primary = t->routes.primary[partition];
	return primary == ROUTE_NONE
		       ? ERR_NOT_SERVED
		       : redirection("ASK", partition * SLOTS_PER_PARTITION, primary, t, caller);
}

const char *footprint_ask_peer(unsigned node_id, const struct topology *t,
			       const struct caller *caller)
{
	for (unsigned node = 1; node < t->routes.node_count; node++) {
		if (t->routes.node[node].node_id == node_id && t->routes.node[node].is_up)
			return redirection("ASK", 0, node, t, caller);
	}
	return NULL;
}

const char *footprint_redirection(const struct footprint *f, const struct topology *t,
				  const struct caller *caller)
{
	unsigned owner = find_owner(f, &t->routes);
	if (owner != ROUTE_NONE)
		return redirection("MOVED", f->slot, owner, t, caller);
	PARTSET_EACH (p, &f->partitions) {
		if (t->routes.primary[p] == ROUTE_NONE)
			return ERR_NOT_SERVED;
	}
	return ERR_CROSSSLOT;
}
