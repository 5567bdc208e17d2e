#include "process/process-local.h"

#include <sysexits.h>

#include "bulkhead/base/log.h"
#include "bulkhead/jobs/saves.h"

/* A replica that has been away for long may still return, so the entries that the proxies have
 * freed count too. Tools that only fetch an RDB file announce no port. */
static bool has_had_replica(const struct supervisor *sup)
{
	for (uint32_t i = 0; i < sup->node.proxies; i++) {
		const struct feed_replicas *table = &sup->node.proxy_page[i]->feed;

		for (uint32_t r = 0; r < table->used && r < FEED_REPLICAS_MAX; r++) {
			if (table->replica[r].port != 0)
				return true;
		}
	}
	return false;
}

bool shard_loss_stops_node(const struct supervisor *sup)
{
	return (sup->node.was_ready || sup->node.is_adopted) &&
	       (snapshots_has_saved_data(&sup->node) || has_had_replica(sup));
}

/* A master that returns before Sentinel has replaced it would overwrite its replicas with older
 * data. EX_CONFIG tells the service manager not to start it again. */
void shard_loss_prepare_exit(const struct slot *worker)
{
	struct supervisor *sup = worker->sup;
	const bool has_replica = has_had_replica(sup);

	log_error("stopping, because shard %u has lost its keys and appendonly is no. %s",
		  worker->index,
		  has_replica ? "Promote a replica before you start this server again, or it will "
				"replace their data"
			      : "The next start loads the last save");
	sup->exit_code = has_replica ? EX_CONFIG : EX_SOFTWARE;
	nodepage_abandon(sup);
}
