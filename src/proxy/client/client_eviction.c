/* maxmemory-clients: closes the clients with the largest buffers when all buffers together are too
 * large.
 *
 * The limit is for the clients of all proxies. Each proxy publishes what its clients hold and how
 * much the greediest of them does; only the proxy of the greediest of all closes one, and everybody
 * looks again at the next tick. Clients with CLIENT NO-EVICT count, but stay.
 *
 * While the node's memory is tight, an eighth of it is such a limit too.
 *
 * The same when the node's memory stays full (node-memory): buffers that are large already are what
 * is left to give back then, as many of them as it takes. That happens at once if this proxy's
 * clients push the node over the whole limit. Output for MONITOR and subscribers cannot be held
 * back, so it is checked before it is queued (pubsub/push.c).
 */
#include "client/client.h"

#include "bulkhead/base/log.h"
#include "budget.h"
#include "session/session.h"

enum {
	EVICTIONS_PER_TICK = 64,
	LOOK_EVERY_MS = 5,
	FULL_TICKS = 5,         /* what shards evict, and free pages, come first */
	QUIET_MS = 950,         /* without a limit the figures are only for INFO */
	GREEDY_BYTES = 1 << 20, /* what a client may hold even then */
};

static struct client *measure(void)
{
	struct client *greediest = NULL;
	uint64_t sum = 0, most = 0;
	list_each (it, &proxy.clients) {
		struct client *c = list_container(it, struct client, all);
		uint64_t bytes = client_memory(c);
		sum += bytes;
		if (bytes > most && !(c->flags & CLIENT_NO_EVICT)) {
			most = bytes;
			greediest = c;
		}
	}
	proxy_stats()->client_memory_bytes = sum;
	proxy_stats()->client_memory_largest = most;
	return greediest;
}

/* What the settings say; 0: no limit. */
static uint64_t set_limit(void)
{
	int64_t v = proxy.settings.maxmemory_clients;
	if (v >= 0)
		return (uint64_t)v;
	return proxy.settings.maxmemory / 100 * (uint64_t)-v;
}

/* While memory stays tight, keys go for what clients do not read: then these get a share too. */
static uint64_t limit_bytes(void)
{
	static unsigned tight_ticks;
	uint64_t limit = set_limit(), share = budget_limit(POOL_CLIENT_BUFFERS);
	tight_ticks = budget_is_tight() ? tight_ticks + 1 : 0;
	if (tight_ticks <= FULL_TICKS || (limit != 0 && limit <= share))
		return limit;
	return share;
}

/* Over the limit, and nobody else has a greedier one? */
static bool is_our_turn(uint64_t limit)
{
	const struct proxy_stats *own = proxy_stats();
	uint64_t sum = 0;
	for (unsigned i = 0; i < proxy.page_count; i++) {
		sum += proxy.pages[i]->stats.client_memory_bytes;
		if (proxy.pages[i]->stats.client_memory_largest > own->client_memory_largest)
			return false;
	}
	return sum > limit;
}

static void evict(struct client *c, const char *why)
{
	log_warn("client %llu at %s evicted: it holds %zu bytes, and %s",
		 (unsigned long long)c->public_id, c->peer, client_memory(c), why);
	proxy_stats()->evicted_clients++;
	client_close(c);
}

/* `is_own_fault`: this proxy does not wait for one with a greedier client. */
static void evict_for_node(uint64_t over, bool is_own_fault)
{
	for (unsigned n = 0; n < EVICTIONS_PER_TICK && over > 0; n++) {
		struct client *c = measure();
		uint64_t bytes = c ? client_memory(c) : 0;
		if (bytes <= GREEDY_BYTES || (!is_own_fault && !is_our_turn(0)))
			return;
		evict(c, "the node's memory is full (node-memory)");
		over -= bytes < over ? bytes : over;
	}
}

void client_evict_overflowed(struct client *c)
{
	evict(c, "its next message does not fit into node-memory");
}

void client_eviction_step(void)
{
	static uint64_t looked_ms; /* a look walks all clients */
	uint64_t over = budget_excess();
	if (over == 0 || proxy.mono_ms - looked_ms < LOOK_EVERY_MS)
		return;
	looked_ms = proxy.mono_ms;
	evict_for_node(over, true);
}

void client_eviction_cron(void)
{
	static unsigned full_ticks;
	static uint64_t measured_ms;
	uint64_t limit = limit_bytes();
	full_ticks = budget_is_full() ? full_ticks + 1 : 0;
	bool is_full = full_ticks > FULL_TICKS;
	if (limit == 0 && !is_full) {
		if (proxy.mono_ms - measured_ms >= QUIET_MS) {
			measured_ms = proxy.mono_ms;
			(void)measure();
		}
		return;
	}
	for (unsigned n = 0; n < EVICTIONS_PER_TICK && limit != 0; n++) {
		struct client *c = measure();
		if (!c || !is_our_turn(limit))
			break;
		evict(c, limit == set_limit()
				 ? "total client memory exceeds maxmemory-clients"
				 : "node-memory is low and clients hold more than an eighth of it");
	}
	if (is_full)
		evict_for_node(budget_overrun(), false);
}
