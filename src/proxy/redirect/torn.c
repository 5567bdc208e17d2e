#include "redirect/redirect.h"

#include "bulkhead/mesh/page.h"

static uint64_t looked_version, stepped_version;

static uint64_t current_version(void)
{
	return atomic_load_explicit(&proxy.gossip->closed.version, memory_order_acquire);
}

const struct partset *torn_look(void)
{
	static struct partset closed;
	static bool is_any;
	const uint64_t version = current_version();
	if (version != looked_version) {
		looked_version = version;
		closed = gossippage_closed(proxy.gossip);
		is_any = !partset_is_empty(&closed);
	}
	return is_any ? &closed : NULL;
}

bool torn_is_unchanged(void)
{
	return !proxy.has_primary || current_version() == looked_version;
}

bool torn_step(void)
{
	const uint64_t before = stepped_version;
	stepped_version = current_version();
	return stepped_version != before;
}
