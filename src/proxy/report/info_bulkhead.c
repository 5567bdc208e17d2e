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
	const struct shardpage *page = l->page;
	const struct shard_stats *st = &page->stats;
	char name[32];
	snprintf(name, sizeof(name), "shard%u", l->index);
	info_line(i, name,
		  "state=%s,generation=%u,keys=%llu,used_memory=%llu,"
		  "used_memory_dataset=%llu,maxmemory=%llu,commands=%llu,starts_warm=%llu,"
		  "starts_cold=%llu,last_start_pause_us=%lld,rollbacks=%llu,in_flight=%llu",
		  state_name(l), atomic_load_explicit(&page->generation, memory_order_relaxed),
		  (unsigned long long)shardpage_sum(page, page->keys),
		  (unsigned long long)st->used_memory, (unsigned long long)st->used_memory_dataset,
		  (unsigned long long)st->maxmemory_share,
		  (unsigned long long)st->commands_processed, (unsigned long long)st->warm_starts,
		  (unsigned long long)st->cold_starts, (long long)st->last_start_pause_us,
		  (unsigned long long)st->rollbacks, (unsigned long long)l->in_flight);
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

static void write_cross_shard(const struct info *i, const struct proxy_stats *p)
{
	uint64_t sum = 0;
	info_number(i, "requests", p->requests);
	for (unsigned kind = 0; kind < REQUEST_CLASSES; kind++) {
		char name[32];
		snprintf(name, sizeof(name), "cross_shard_%s", request_class_name(kind));
		info_number(i, name, p->cross_shard[kind]);
		sum += p->cross_shard[kind];
	}
	info_line(i, "cross_shard_perc", "%.2f",
		  p->requests > 0 ? 100.0 * (double)sum / (double)p->requests : 0);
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
	const struct proxy_stats *p = &i->t->proxy;
	const struct shard_totals *s = &i->t->shard;
	info_line(i, "bulkhead_version", "%s", PACKAGE_VERSION);
	info_line(i, "bulkhead_commit", "%s", build_commit);
	info_number(i, "shards", proxy.shard_count);
	info_number(i, "proxies", proxy.page_count);
	info_number(i, "this_proxy", proxy.slot);
	info_number(i, "connections_moved", p->connections_moved);
	info_number(i, "direct_reads", p->direct_reads);
	info_number(i, "direct_read_misses", p->direct_read_misses);
	info_number(i, "parked_commands", p->parked);
	info_number(i, "replies_lent", p->replies_lent);
	info_number(i, "replies_lent_bytes", p->lent_bytes);
	info_number(i, "loans_copied", p->loans_copied);
	info_number(i, "commands_sent_again", p->sent_again);
	info_number(i, "migrations", p->migrations);
	info_number(i, "migrated_keys", p->migrated_keys);
	info_number(i, "migrated_again", p->migrated_again);
	info_number(i, "protocol_errors", p->protocol_errors);
	info_number(i, "slab_bytes_used", p->slab_bytes_used);
	info_number(i, "slab_bytes_peak", p->slab_bytes_peak);
	info_number(i, "rollbacks", s->rollbacks);
	write_cross_shard(i, p);
	info_number(i, "cross_shard_round_trips", s->round_trips);
	info_number(i, "starts_warm", s->warm_starts);
	info_number(i, "starts_cold", s->cold_starts);
	info_number(i, "worker_lost_replies", s->worker_lost_replies);
	info_number(i, "quarantined_requests", proxy.quarantine_count);
	info_number(i, "doorbells_proxies", p->bells);
	info_number(i, "doorbells_shards", s->bells);
	info_number(i, "naps_proxies", p->naps);
	write_pools(i);
	for (unsigned k = 0; k < proxy.page_count; k++)
		write_proxy(i, proxy.page_slot[k], &proxy.pages[k]->stats);
	for (unsigned k = 0; k < proxy.shard_count; k++)
		write_shard(i, &proxy.shards[k]);
}

void info_tls(const struct info *info)
{
	struct proxy_tls_stats sum = { 0 };
	if (proxy.settings.tls_port == 0)
		return;
	for (unsigned i = 0; i < proxy.page_count; i++) {
		const struct proxy_tls_stats *one = &proxy.pages[i]->tls;
		sum.handshakes += one->handshakes;
		sum.handshakes_resumed += one->handshakes_resumed;
		sum.handshakes_failed += one->handshakes_failed;
		sum.budget_exhausted += one->budget_exhausted;
		sum.users_denied += one->users_denied;
	}
	info_number(info, "tls_handshakes", sum.handshakes);
	info_number(info, "tls_handshakes_resumed", sum.handshakes_resumed);
	info_number(info, "tls_handshakes_failed", sum.handshakes_failed);
	info_number(info, "tls_handshake_budget_exhausted", sum.budget_exhausted);
	info_line(info, "tls_server_cert_expires_in_seconds", "%lld",
		  (long long)(proxy.tls_expiry_s - (int64_t)(proxy.now_ms / 1000)));
	info_number(info, "acl_access_denied_tls_cert", sum.users_denied);
}
