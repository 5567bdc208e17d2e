/* The copy does not count as the node's used memory, since that would make the running shards evict
 * keys or refuse writes for it. Instead the reshard fails when both together reach the limit. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <sys/resource.h>

#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/machine.h"
#include "bulkhead/ipc/shardpage.h"

#include "reshard/reshard-local.h"

#define MIB(bytes) (((uint64_t)(bytes) + (1 << 20) - 1) >> 20)

enum {
	SHARD_BYTES = 4 << 20, /* of an empty shard and its worker */
	/* Descriptors of the supervisor for a shard or proxy, and of any process besides. */
	SLOT_FILES = 16,
	OTHER_FILES = 64,
};

void reshard_fail(struct reshard *r, const char *format, ...)
{
	va_list args;

	if (r->failure[0] || r->is_decided)
		return;
	va_start(args, format);
	vsnprintf(r->failure, sizeof(r->failure), format, args);
	va_end(args);
}

void checks_rule(struct reshard *r)
{
	const struct cluster_mode mode = cluster_mode(&r->node->settings);

	if (mode.has_cluster_protocol)
		reshard_fail(r, "in cluster mode, clients find keys by hash slot, so colocate "
				"must be none; give related keys a {hash tag}");
	if (mode.is_member)
		reshard_fail(r,
			     "all members of a cluster need the same rule; set colocate on each, "
			     "and restart them one at a time, as COLOCATION.md describes");
}

void checks_node(struct reshard *r)
{
	const struct node *node = r->node;
	const struct conflict conflict =
		conflicts_judge(OPERATION_RESHARD, operations_running(node) & ~OP(RESHARD));

	if (conflict.why)
		reshard_fail(r, "%s", conflict.why);
	for (uint32_t i = 0; i < node->shards; i++) {
		const struct role_status worker = role_status(node, ROLE_WORKER, i);
		const bool is_frozen = worker.heartbeat == HEARTBEAT_FROZEN;
		const int error = shard_wal_error(node, i);

		if (worker.state != SLOT_UP || is_frozen)
			reshard_fail(r, "shard %u is down: its worker is %s", i,
				     is_frozen ? "frozen" : slot_state_name(worker.state));
		if (error != 0)
			reshard_fail(r, "the WAL of shard %u cannot be written: %s", i,
				     strerror(error));
	}
}

/* ---- resources ---- */

static uint64_t free_memory(const struct node *node)
{
	const uint64_t setting = node->clock_page->memory.limit;
	const uint64_t all = setting != 0 ? setting : machine_memory_bytes();
	const uint64_t limit = all / 100 * NODE_TIGHT_PERCENT;
	const uint64_t used = node->clock_page->memory.used;

	return limit > used ? limit - used : 0;
}

void checks_memory(struct reshard *r)
{
	const uint64_t bytes = shard_set_bytes(&r->spare);

	if (bytes > free_memory(r->node))
		reshard_fail(r,
			     "not enough memory: the data and %" PRIu64 " MiB of its copy have "
			     "reached %d %% of node-memory",
			     MIB(bytes), NODE_TIGHT_PERCENT);
}

static void check_descriptors(struct reshard *r)
{
	const struct node *node = r->node;
	uint64_t needed = SLOT_FILES * (r->from + r->to + node->proxies);
	struct rlimit files;

	for (uint32_t i = 0; i < node->proxies && r->to > r->from; i++)
		needed = MAX(needed, node->proxy_page[i]->stats.connected_clients + r->to);
	if (getrlimit(RLIMIT_NOFILE, &files) == 0 && files.rlim_cur < needed + OTHER_FILES)
		reshard_fail(r, "the open file limit is too low: raise it to %" PRIu64,
			     needed + OTHER_FILES);
}

/* The next start must accept the count. */
static void check_settings(struct reshard *r)
{
	struct settings next = r->node->settings;
	char reason[SETTINGS_REASON_MAX];

	next.shards = (int)r->to;
	if (settings_check(NULL, &next, reason) == SETTING_ID_node_memory)
		reshard_fail(r, "not enough memory: node-memory: %s", reason);
	settings_wipe(&next);
}

void checks_resources(struct reshard *r)
{
	const struct node *node = r->node;
	const uint64_t available = memory_available();
	uint64_t data_bytes = 0;

	for (uint32_t i = 0; i < node->shards; i++) {
		data_bytes += node_shard_page(node, i)->usage.data_bytes;
		r->keys += shardpage_sum(node_shard_page(node, i), node_shard_page(node, i)->keys);
	}
	r->memory_bytes = data_bytes + (uint64_t)r->to * SHARD_BYTES;
	r->disk_bytes = r->has_wal ? data_bytes + r->disk_reserve : 0;
	memory_measure(node);
	if (r->memory_bytes > MIN(free_memory(node), available))
		reshard_fail(r,
			     "not enough memory: the new shards need %" PRIu64 " MiB, and %s "
			     "leaves %" PRIu64 " MiB",
			     MIB(r->memory_bytes),
			     available < free_memory(node) ? "the host" : "node-memory",
			     MIN(free_memory(node), available) >> 20);
	if (r->disk_bytes > r->disk_free)
		reshard_fail(r,
			     "not enough disk space: the new files need %" PRIu64
			     " MiB, and %" PRIu64 " MiB are free",
			     MIB(r->disk_bytes), r->disk_free >> 20);
	if (data_bytes / r->to > (uint64_t)node->settings.arena_gib << 30)
		reshard_fail(r, "%u shards of arena-gib = %d cannot hold the data", r->to,
			     node->settings.arena_gib);
	if (archiver_report() && archiver_report()->why[0])
		reshard_fail(r, "the archive would miss the last writes: %.400s",
			     archiver_report()->why);
	check_settings(r);
	check_descriptors(r);
}

/* ---- the switch ---- */

static const char *process_obstacle(const struct node *node)
{
	struct role_status slot;

	roles_each(slot, i, node)
	{
		if (slot.role != ROLE_SEARCH &&
		    (slot.state != SLOT_UP || slot.heartbeat == HEARTBEAT_FROZEN))
			return role_slot_name(slot.role, slot.index);
	}
	return segments_have_dead_requests(node) ? "the last requests of a proxy" : NULL;
}

static const char *shard_obstacle(const struct reshard *r, const struct shardpage *page)
{
	if (r->has_wal && page->checkpoint.wanted != page->checkpoint.answered)
		return "a save";
	if (page->script.long_shards != 0 || page->scripts_lost != 0)
		return "a script";
	return NULL;
}

const char *checks_obstacle(const struct reshard *r)
{
	const struct node *node = r->node;
	const struct archive_report *archive = archiver_report();
	const struct conflict conflict = operations_judge(node, OPERATION_RESHARD_SWITCH);
	const char *obstacle = process_obstacle(r->node);

	for (uint32_t i = 0; i < node->shards && !obstacle; i++)
		obstacle = shard_obstacle(r, node_shard_page(node, i));
	if (obstacle)
		return obstacle;
	if (conflict.why)
		return conflict.rival == OPERATION_EXPORT || conflict.rival == OPERATION_SAVE
			       ? "a save or an export"
			       : "a restart";
	if (node->is_changing_settings)
		return "a change of settings";
	if (!escrow_is_idle())
		return "bulkhead-escrow";
	if (archive && (archive->why[0] || !archive->is_restorable))
		return "the archive";
	if (gossip_catch_up(node) == MESH_SYNCING)
		return "a state sync";
	return NULL;
}
