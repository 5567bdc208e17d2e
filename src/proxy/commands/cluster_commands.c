/* CLUSTER and MODULE as a Redis answers that is in no cluster and may load no modules. A node of
 * Bulkhead has all slots, and clients ask for this before they treat it as one server. */
#include "bulkhead/resp/writer.h"
#include "commands.h"
#include "proxy.h"
#include "reply/reply.h"

/* clang-format off */
#define CLUSTER_ROWS(ROW) \
	ROW(asking) ROW(readonly) ROW(readwrite) \
	ROW(cluster_addslots) ROW(cluster_addslotsrange) ROW(cluster_bumpepoch) \
	ROW(cluster_count_failure_reports) ROW(cluster_countkeysinslot) ROW(cluster_delslots) \
	ROW(cluster_delslotsrange) ROW(cluster_failover) ROW(cluster_flushslots) \
	ROW(cluster_forget) ROW(cluster_getkeysinslot) ROW(cluster_help) ROW(cluster_info) \
	ROW(cluster_keyslot) ROW(cluster_links) ROW(cluster_meet) ROW(cluster_myid) \
	ROW(cluster_myshardid) ROW(cluster_nodes) ROW(cluster_replicas) ROW(cluster_replicate) \
	ROW(cluster_reset) ROW(cluster_saveconfig) ROW(cluster_set_config_epoch) \
	ROW(cluster_setslot) ROW(cluster_shards) ROW(cluster_slaves) ROW(cluster_slots)

#define NO_CLUSTER(row) \
	void proxy_##row(struct client *c, uint32_t argc, const struct arg *argv) \
	{ \
		(void)argc; \
		(void)argv; \
		client_error(c, "ERR This instance has cluster support disabled"); \
	}
CLUSTER_ROWS(NO_CLUSTER)

#define NO_MODULES(row) \
	void proxy_##row(struct client *c, uint32_t argc, const struct arg *argv) \
	{ \
		(void)argc; \
		(void)argv; \
		client_error(c, "ERR MODULE command not allowed: this server has no modules"); \
	}
NO_MODULES(module_load)
NO_MODULES(module_loadex)
NO_MODULES(module_unload)
/* clang-format on */

void proxy_module_list(struct client *c, uint32_t argc, const struct arg *argv)
{
	(void)argc;
	(void)argv;
	resp_write_array_head(client_reply(c), 0);
	client_reply_end(c);
}

void proxy_module_help(struct client *c, uint32_t argc, const struct arg *argv)
{
	static const char *const lines[] = {
		"LIST",        "    Return the modules that are loaded: none.",
		"LOAD <path>", "    Not allowed here, like LOADEX and UNLOAD.",
		NULL,
	};
	(void)argc;
	(void)argv;
	reply_help(c, "MODULE", lines);
}
