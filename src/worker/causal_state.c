/* What the lower layers ask about causal mode; request/loop.c applies the rounds. */
#include "worker-local.h"

#include "bulkhead/store/gate.h"

static uint64_t bound(void *context)
{
	const struct worker *w = context;
	return bakery_bound(w->proxypages, w->proxy_count);
}

const struct round_host *causal_host(struct worker *w)
{
	static struct round_host host = { .bound = bound };
	for (unsigned i = 0; i < w->shards; i++)
		host.pages[i] = worker_page_of(w, i);
	host.context = w;
	return &host;
}

bool causal_has_work(const struct worker *w)
{
	uint64_t key;
	return shardpage_is_in_round(w->page) &&
	       round_check(w->replication.replica, &key) != ROUND_UNDECIDED;
}

void causal_announce(struct worker *w)
{
	if (!w->page->round.is_alone && causal_has_work(w))
		fence_ring(w, UINT64_MAX);
}

const char *causal_refusal(const struct worker *w, const struct exec *x)
{
	/* A shard that is being repaired gets only the requests from before it was held. The other
	 * shards have run their parts of a split command. */
	if (!gate_has(w->page, GATE_ROUND | GATE_MERGING) &&
	    (!clockpage_is_repairing(w->clock, w->index) || x->is_part))
		return NULL;
	uint32_t flags = x->cmd->flags;
	bool uses_data = !(flags & (CMD_INTERNAL | CMD_LOADING)) &&
			 (flags & (CMD_READONLY | CMD_WRITE | CMD_SCRIPT));
	return uses_data || x->cmd->id == COMMAND_shard_exec ? ERR_CATCHING_UP : NULL;
}
