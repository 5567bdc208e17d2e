#include "causal.h"

#include "bulkhead/ipc/region.h"
#include "blocking/waiters.h"
#include "crossshard/fence.h"
#include "crossshard/order.h"
#include "request/serve.h"
#include "upkeep.h"

enum { STAGING_KEEP_BYTES = 1 << 20 };

static uint64_t bound(void *context)
{
	const struct worker *w = context;
	return bakery_bound(w->proxypages, w->proxy_count);
}

const struct round_host *causal_host(struct worker *w)
{
	static struct round_host host = { .bound = bound };
	if (w->settings.consistency != CONSISTENCY_CAUSAL)
		return NULL;
	for (unsigned i = 0; i < w->shards; i++)
		host.pages[i] = i == w->index ? w->page : w->peers[i].page;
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
	if (causal_has_work(w))
		fence_ring(w, UINT64_MAX);
}

static void beat(void *context)
{
	crashpage_beat(((struct worker *)context)->crash);
}

static void apply(struct worker *w)
{
	uint64_t bytes = w->page->round.bytes;
	round_apply(w->replication.replica, &w->replication.out, beat);
	replication_send(w);
	if (bytes > STAGING_KEEP_BYTES)
		(void)region_punch(w->page, SHARDPAGE_STAGING_OFFSET, SHARDPAGE_STAGING_BYTES);
	upkeep_publish_memory(w);
	if (waiters_are_ready(w) && !waiters_are_stuck(w))
		waiters_serve_ready(w);
}

bool causal_advance(struct worker *w, const struct link *l)
{
	uint64_t key;
	enum round_state state = round_check(w->replication.replica, &key);
	if (state != ROUND_DECIDED)
		return state == ROUND_UNDECIDED;
	enum advance_result result = order_advance(w, key);
	if (result == ADVANCE_DONE)
		apply(w);
	return result == ADVANCE_DONE || (result == ADVANCE_AT_BATCH && l == order_next_link(w));
}

const char *causal_refusal(const struct worker *w, const struct exec *x)
{
	if (!atomic_load_explicit(&w->page->gate.is_closed, memory_order_relaxed))
		return NULL;
	uint32_t flags = x->cmd->flags;
	bool uses_data = !(flags & (CMD_INTERNAL | CMD_LOADING)) &&
			 (flags & (CMD_READONLY | CMD_WRITE | CMD_SCRIPT));
	return uses_data || x->cmd->id == COMMAND_shard_exec ? ERR_CATCHING_UP : NULL;
}
