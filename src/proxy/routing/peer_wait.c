#include "routing/peer_wait.h"

#include "bulkhead/base/mem.h"
#include "bulkhead/mesh/page.h"
#include "proxy.h"

struct peer_wait {
	int64_t wanted;
	unsigned count;       /* the highest so far: a peer may acknowledge and then disconnect */
	uint64_t positions[]; /* by shard */
};

static uint32_t waits;

struct peer_wait *peer_wait_create(int64_t wanted)
{
	struct peer_wait *w = mem_calloc(1, sizeof(*w) + proxy.shard_count * sizeof(uint64_t));
	w->wanted = wanted;
	for (unsigned i = 0; i < proxy.shard_count; i++)
		w->positions[i] = atomic_load(&proxy.shards[i].page->replica.committed_own);
	atomic_store(&proxy.page->peer_waits, ++waits);
	return w;
}

void peer_wait_destroy(struct peer_wait *w)
{
	if (w != NULL)
		atomic_store(&proxy.page->peer_waits, --waits);
	mem_free(w);
}

unsigned peer_wait_count(struct peer_wait *w)
{
	if (proxy.gossip == NULL)
		return 0;
	unsigned count = gossippage_count_acks(proxy.gossip, w->positions, proxy.shard_count);
	if (count > w->count)
		w->count = count;
	return w->count;
}

int64_t peer_wait_wanted(const struct peer_wait *w)
{
	return w->wanted;
}

bool peer_wait_is_over(struct peer_wait *w)
{
	return peer_wait_count(w) >= w->wanted;
}

bool peer_wait_has_news(void)
{
	static uint64_t seen;
	if (waits == 0 || proxy.gossip == NULL)
		return false;
	uint64_t before = seen;
	seen = atomic_load(&proxy.gossip->acks_version);
	return seen != before;
}
