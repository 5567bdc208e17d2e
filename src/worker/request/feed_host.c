#include "request/feed_host.h"

#include "bulkhead/command/feed_cut.h"
#include "bulkhead/feed/writer.h"
#include "worker.h"

static struct feed feed;

static void cut(void *arg, uint64_t new_id)
{
	(void)arg;
	if (new_id == FEED_CUT_OF_EXPORT) {
		feed_cut_for_export(&feed);
		return;
	}
	if (new_id != 0)
		feed_start(&feed, new_id);
	feed_cut(&feed);
}

void feed_host_start(struct worker *w)
{
	static const struct shardpage *pages[BH_SHARDS_MAX];
	for (unsigned i = 0; i < w->shards; i++)
		pages[i] = i == w->index ? w->page : w->peers[i].page;
	feed.sh = &w->shard;
	feed.node = (struct feed_node){ pages, w->proxypages, w->shards, w->proxy_count };
	feed.master = &w->clock->follower;
	feed_resume(&feed, w->go.mode == START_WARM);
	w->host.cut_feed = cut;
}

void feed_host_tick(void)
{
	feed_tick(&feed);
}
