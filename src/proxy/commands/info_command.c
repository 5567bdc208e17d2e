/* INFO [section …], with the parts that only a proxy can write. */

#include <string.h>

#include "bulkhead/base/commit.h"
#include "bulkhead/base/pools.h"
#include "bulkhead/info/info.h"
#include "bulkhead/resp/writer.h"
#include "commands.h"
#include "redirect/redirect.h"
#include "reply/reply.h"
#include "report/report.h"
#include "routing/routing.h"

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

static void info_bulkhead(const struct info *i)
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

/* Part of the stats section. */
static void info_tls(const struct info *info)
{
	figures_write_lines(info->figures, INFO_TLS, info->out);
	if (proxy.settings.tls_port != 0)
		info_line(info, "tls_server_cert_expires_in_seconds", "%lld",
			  (long long)(proxy.tls_expiry_s - (int64_t)(proxy.now_ms / 1000)));
}

/* Part of the replication section; nothing on a standalone node. */
static void info_peers(const struct info *i)
{
	if (proxy.gossip == NULL)
		return;
	struct figure_source source = { .settings = &proxy.settings, .now_ms = proxy.now_ms };
	struct gossip_status *status = &source.status;
	bool is_current = gossippage_status(proxy.gossip, proxy.mono_ms, status);
	source.gossip_state = is_current ? "up" : "down";
	/* The shards' own pages are more recent than gossip's copy. */
	if (shards_are_gated())
		status->mesh.gate = MESH_GATE_CLOSED;
	status->mesh.catch_up = shards_catch_up();
	status->totals = (struct replica_totals){ 0 };
	for (unsigned s = 0; s < proxy.shard_count; s++)
		replica_totals_add(&status->totals, proxy.shards[s].page);
	struct figures figures;
	figures_of_cluster(&source, &figures);
	figures_write_lines(&figures, INFO_REPLICATION, i->out);
	for (unsigned n = 0; n < status->mesh.peer_count; n++) {
		figures_of_peer(&source, &status->mesh.peer[n], &figures);
		buf_printf(i->out, "peer%u:", n);
		figures_write_pairs(&figures, i->out);
		buf_append_str(i->out, "\r\n");
	}
}

static void extend(const struct info *info)
{
	if (info->section == INFO_STATS)
		info_tls(info);
	else if (info->section == INFO_CLIENTS)
		quiet_wake_all(); /* workers count the blocking keys, for the next call */
	else if (info->section == INFO_REPLICATION)
		info_peers(info);
	else if (info->section == INFO_BULKHEAD)
		info_bulkhead(info);
}

/* A client that asks only for the keys gets the answer of DBSIZE. Monitoring must keep working. */
void proxy_info(struct client *c, uint32_t argc, const struct arg *argv)
{
	const char *error = argc == 2 && arg_is(&argv[1], "keyspace") ? unsaved_read_error() : NULL;
	if (error) {
		client_error(c, error);
		return;
	}
	struct buf text;
	buf_init(&text);
	info_write(stats_view(), argc, argv, extend, &text);
	if (text.len > 0 && memmem(text.data, text.len, "\nrole:", strlen("\nrole:")) != NULL)
		primary_note_role_told(c);
	resp_write_verbatim(client_reply(c), c->resp, "txt", text.data, text.len);
	client_reply_end(c);
	buf_free(&text);
}
