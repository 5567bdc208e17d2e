/* The section of INFO that is about Bulkhead's own parts. */
#include "bulkhead/base/commit.h"
#include "bulkhead/base/pools.h"
#include "proxy.h"
#include "report/info.h"

#ifndef PACKAGE_VERSION
#define PACKAGE_VERSION "unversioned"
#endif

static const char *state_name(const struct shard_link *l)
{
	static const char *const names[] = { "down", "loading", "up", "held" };
	if (l->heartbeat == HEARTBEAT_FROZEN)
		return "frozen";
	if (l->heartbeat == HEARTBEAT_STALLED && l->state == SHARD_UP)
		return "stalled";
	return names[l->state];
}

static void write_shard(const struct info *i, const struct shard_link *l)
{
	struct figures figures;
	figures_of_shard(i->node->settings, l->page, &figures);
	buf_printf(i->out, "shard%u:state=%s,", l->index, state_name(l));
	figures_write_pairs(&figures, i->out);
	buf_printf(i->out, ",in_flight=%llu\r\n", (unsigned long long)l->in_flight);
}

static void write_proxy(const struct info *i, unsigned slot, const struct proxy_stats *st)
{
	char name[32];
	snprintf(name, sizeof(name), "proxy%u", slot);
	info_line(i, name,
		  "clients=%llu,commands=%llu,used_memory=%llu,slab_bytes=%llu,parked=%llu,"
		  "turn_bytes_max=%llu",
		  (unsigned long long)st->connected_clients,
		  (unsigned long long)st->commands_processed, (unsigned long long)st->used_memory,
		  (unsigned long long)st->slab_bytes_used, (unsigned long long)st->parked,
		  (unsigned long long)st->turn_bytes_max);
}

/* Of the pools with a fixed share: that share, and the limit for one holder. 0 is no limit. */
static void write_pools(const struct info *i)
{
	static const char *const names[POOL__COUNT] = {
#define POOL(id, name, ...) "memory_pool_" name,
#include "bulkhead/base/pools.def"
#undef POOL
	};
	const unsigned long long node_bytes = proxy.clock->memory.limit;
	for (enum pool pool = 0; pool < POOL__COUNT; pool++) {
		const struct pool_rule *rule = pool_rule(pool);
		if (rule->share != 0)
			info_line(i, names[pool], "share=%llu,max=%u", node_bytes / rule->share,
				  rule->bytes_max);
	}
}

void info_bulkhead(const struct info *i)
{
	info_line(i, "bulkhead_version", "%s", PACKAGE_VERSION);
	info_line(i, "bulkhead_commit", "%s", build_commit);
	info_number(i, "shards", proxy.shard_count);
	info_number(i, "proxies", proxy.page_count);
	info_number(i, "this_proxy", proxy.slot);
	info_number(i, "quarantined_requests", proxy.quarantine_count);
	figures_write_lines(i->figures, INFO_BULKHEAD, i->out);
	write_pools(i);
	for (unsigned k = 0; k < proxy.page_count; k++)
		write_proxy(i, k, &proxy.pages[k]->stats);
	for (unsigned k = 0; k < proxy.shard_count; k++)
		write_shard(i, &proxy.shards[k]);
}

void info_tls(const struct info *info)
{
	figures_write_lines(info->figures, INFO_TLS, info->out);
	if (proxy.settings.tls_port != 0)
		info_line(info, "tls_server_cert_expires_in_seconds", "%lld",
			  (long long)(proxy.tls_expiry_s - (int64_t)(proxy.now_ms / 1000)));
}
