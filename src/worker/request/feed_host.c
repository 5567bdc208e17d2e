#include "request/request.h"

#include "bulkhead/command/feed_cut.h"
#include "bulkhead/feed/writer.h"

static struct feed feed;

static void cut(void *arg, const struct feed_order *order)
{
	(void)arg;
	if (order->is_of_export) {
		feed_cut_for_export(&feed);
		return;
	}
	if (order->follower != 0)
		feed_watch_writers(&feed, (uint64_t)order->follower);
	if (order->new_id != 0)
		feed_start(&feed, (uint64_t)order->new_id, (uint64_t)order->next);
	if (order->next == 0)
		feed_cut(&feed);
}

void feed_host_start(struct worker *w)
{
	static const struct shardpage *pages[BH_SHARDS_MAX];
	for (unsigned i = 0; i < w->shards; i++)
		pages[i] = worker_page_of(w, i);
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
