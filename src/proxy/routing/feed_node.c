#include "routing/feed_node.h"

#include "proxy.h"

const struct feed_node *feed_node(void)
{
	static const struct shardpage *pages[BH_SHARDS_MAX];
	static struct feed_node node;
	for (unsigned i = 0; i < proxy.shard_count; i++)
		pages[i] = proxy.shards[i].page;
	node = (struct feed_node){ pages, proxy.pages, proxy.shard_count, proxy.page_count };
	return &node;
}
