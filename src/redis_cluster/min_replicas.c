#include "bulkhead/redis_cluster/min_replicas.h"

#include "bulkhead/base/clock.h"
#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/redis_cluster/footprint.h"

bool min_replicas_are_missing(const struct gossippage *page, unsigned replicas,
			      const struct settings *settings, const struct command *cmd,
			      uint32_t argc, const struct arg *argv)
{
	const unsigned wanted = settings_min_replicas(settings);
	struct footprint f = { 0 };
	if (replicas >= wanted)
		return false;
	if (!cluster_mode(settings).has_all_keys)
		footprint_add(&f, cmd, argc, argv);
	return gossippage_good_peers(page, settings, clock_mono_ms(), &f.partitions) < wanted;
}
