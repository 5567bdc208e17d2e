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

#include "archiver.h"
#include "escrow.h"
#include "gossip/gossip.h"
#include "operations/operations.h"
#include "process/roles.h"
#include "reshard/reshard-local.h"
#include "shm/memory.h"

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
	const struct cluster_mode mode = cluster_mode(&r->sup->node.settings);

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
	const struct supervisor *sup = r->sup;
	const struct conflict conflict =
		conflicts_judge(OPERATION_RESHARD, operations_running(sup) & ~OP(RESHARD));

	if (conflict.why)
		reshard_fail(r, "%s", conflict.why);
	for (uint32_t i = 0; i < sup->node.shards; i++) {
		const struct slot *worker = &sup->worker[i];
		const int error = shard_wal_error(&sup->node, i);

		if (worker->policy.state != SLOT_UP || worker->is_frozen)
			reshard_fail(r, "shard %u is down: its worker is %s", i,
				     worker->is_frozen ? "frozen"
						       : slot_state_name(worker->policy.state));
		if (error != 0)
			reshard_fail(r, "the WAL of shard %u cannot be written: %s", i,
				     strerror(error));
	}
}

/* ---- resources ---- */

static uint64_t free_memory(const struct supervisor *sup)
{
	const uint64_t setting = sup->node.clock_page->memory.limit;
	const uint64_t all = setting != 0 ? setting : machine_memory_bytes();
	const uint64_t limit = all / 100 * NODE_TIGHT_PERCENT;
	const uint64_t used = sup->node.clock_page->memory.used;

	return limit > used ? limit - used : 0;
}

void checks_memory(struct reshard *r)
{
	const uint64_t bytes = shard_set_bytes(&r->spare);

	if (bytes > free_memory(r->sup))
		reshard_fail(r,
			     "not enough memory: the data and %" PRIu64 " MiB of its copy have "
			     "reached %d %% of node-memory",
			     MIB(bytes), NODE_TIGHT_PERCENT);
}

static void check_descriptors(struct reshard *r)
{
	const struct supervisor *sup = r->sup;
	uint64_t needed = SLOT_FILES * (r->from + r->to + sup->node.proxies);
	struct rlimit files;

	for (uint32_t i = 0; i < sup->node.proxies && r->to > r->from; i++)
		needed = MAX(needed, sup->node.proxy_page[i]->stats.connected_clients + r->to);
	if (getrlimit(RLIMIT_NOFILE, &files) == 0 && files.rlim_cur < needed + OTHER_FILES)
		reshard_fail(r, "the open file limit is too low: raise it to %" PRIu64,
			     needed + OTHER_FILES);
}

/* The next start must accept the count. */
static void check_settings(struct reshard *r)
{
	struct settings next = r->sup->node.settings;
	char reason[SETTINGS_REASON_MAX];

	next.shards = (int)r->to;
	if (settings_check(NULL, &next, reason) == SETTING_ID_node_memory)
		reshard_fail(r, "not enough memory: node-memory: %s", reason);
	settings_wipe(&next);
}

void checks_resources(struct reshard *r)
{
	const struct supervisor *sup = r->sup;
	const uint64_t available = memory_available();
	uint64_t data_bytes = 0;

	for (uint32_t i = 0; i < sup->node.shards; i++) {
		data_bytes += node_shard_page(&sup->node, i)->usage.data_bytes;
		r->keys += shardpage_sum(node_shard_page(&sup->node, i),
					 node_shard_page(&sup->node, i)->keys);
	}
	r->memory_bytes = data_bytes + (uint64_t)r->to * SHARD_BYTES;
	r->disk_bytes = r->has_wal ? data_bytes + r->disk_reserve : 0;
	memory_measure(r->sup);
	if (r->memory_bytes > MIN(free_memory(sup), available))
		reshard_fail(r,
			     "not enough memory: the new shards need %" PRIu64 " MiB, and %s "
			     "leaves %" PRIu64 " MiB",
			     MIB(r->memory_bytes),
			     available < free_memory(sup) ? "the host" : "node-memory",
			     MIN(free_memory(sup), available) >> 20);
	if (r->disk_bytes > r->disk_free)
		reshard_fail(r,
			     "not enough disk space: the new files need %" PRIu64
			     " MiB, and %" PRIu64 " MiB are free",
			     MIB(r->disk_bytes), r->disk_free >> 20);
	if (data_bytes / r->to > sup->segments.arena_bytes)
		reshard_fail(r, "%u shards of arena-gib = %d cannot hold the data", r->to,
			     sup->node.settings.arena_gib);
	if (archiver_report(sup) && archiver_report(sup)->why[0])
		reshard_fail(r, "the archive would miss the last writes: %.400s",
			     archiver_report(sup)->why);
	check_settings(r);
	check_descriptors(r);
}

/* ---- the switch ---- */

static const char *process_obstacle(struct supervisor *sup)
{
	struct slot *slot;

	slots_each(slot, i, sup)
	{
		if (slot->role != ROLE_SEARCH && (slot->policy.state != SLOT_UP || slot->is_frozen))
			return slot_name(slot);
	}
	for (uint32_t i = 0; i < sup->node.proxies; i++) {
		for (uint32_t g = 0; g < BH_RING_GENERATIONS; g++) {
			if (sup->segments.proxy[i].requests[g].is_dead)
				return "the last requests of a proxy";
		}
	}
	return NULL;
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
	const struct supervisor *sup = r->sup;
	const struct archive_report *archive = archiver_report(sup);
	const struct conflict conflict = operations_judge(sup, OPERATION_RESHARD_SWITCH);
	const char *obstacle = process_obstacle(r->sup);

	for (uint32_t i = 0; i < sup->node.shards && !obstacle; i++)
		obstacle = shard_obstacle(r, node_shard_page(&sup->node, i));
	if (obstacle)
		return obstacle;
	if (conflict.why)
		return conflict.rival == OPERATION_EXPORT || conflict.rival == OPERATION_SAVE
			       ? "a save or an export"
			       : "a restart";
	if (sup->node.is_changing_settings)
		return "a change of settings";
	if (!escrow_is_idle(sup))
		return "bulkhead-escrow";
	if (archive && (archive->why[0] || !archive->is_restorable))
		return "the archive";
	if (gossip_catch_up(&sup->node) == MESH_SYNCING)
		return "a state sync";
	return NULL;
}
