#include "routing/routing.h"

#include "bulkhead/redis_cluster/min_replicas.h"
#include "budget.h"
#include "session/session.h"

/* A script is checked by its worker, which knows whether it writes. */
static void check_replicas(const struct command *cmd, uint32_t argc, const struct arg *argv,
			   void *are_missing)
{
	if (!(cmd->flags & CMD_WRITE))
		return;
	const unsigned replicas =
		feed_good_replicas(proxy.pages, proxy.page_count, &proxy.settings);
	if (min_replicas_are_missing(proxy.gossip, replicas, &proxy.settings, cmd, argc, argv))
		*(bool *)are_missing = true;
}

static bool lacks_replicas(const struct admit_request *r)
{
	bool are_missing = false;
	if (proxy.settings.min_replicas_to_write != 0)
		r->each(r->source, check_replicas, &are_missing);
	return are_missing;
}

static bool may_take_memory(uint32_t flags)
{
	return (flags & (CMD_WRITE | CMD_FREES)) == CMD_WRITE ||
	       ((flags & CMD_SCRIPT) && (flags & CMD_MAY_REPLICATE));
}

bool admit_is_open(void)
{
	return !replicaof_refuses_writes() && proxy.settings.min_replicas_to_write == 0 &&
	       !pause_holds(CMD_WRITE) && !budget_awaits_eviction() && !throttle_is_on() &&
	       !clockpage_save_refuses_writes(proxy.clock, &proxy.settings);
}

enum admission admit(const struct admit_request *r)
{
	const bool is_client_write = (r->flags & CMD_WRITE) && !r->is_of_loader;
	if (is_client_write && replicaof_refuses_writes())
		return ADMIT_READ_ONLY;
	if (is_client_write && clockpage_save_refuses_writes(proxy.clock, &proxy.settings))
		return ADMIT_UNSAVED;
	if (is_client_write && lacks_replicas(r))
		return ADMIT_NO_REPLICAS;
	if (pause_holds(r->flags))
		return ADMIT_PAUSED;
	if (may_take_memory(r->flags) && budget_awaits_eviction())
		return ADMIT_EVICTING;
	return throttle_holds(r) ? ADMIT_INDEXING : ADMIT_RUN;
}
