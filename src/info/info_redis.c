/* The sections of INFO that Redis has too, by its names. */
#include <inttypes.h>
#include <stdio.h>
#include <sys/sysinfo.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/replicaof.h"
#include "bulkhead/ipc/follower.h"
#include "bulkhead/command/modules.h"
#include "bulkhead/command/table.h"
#include "bulkhead/feed/reader.h"
#include "bulkhead/info/checkpoints.h"
#include "bulkhead/ipc/searchpage.h"
#include "bulkhead/mesh/page.h"
#include "sections.h"

enum { LRU_BITS = 24 };

static struct utsname os;
static pid_t supervisor;

void info_init(void)
{
	supervisor = getppid();
	(void)uname(&os);
}

static void size_line(const struct info *i, const char *name, uint64_t bytes)
{
	char human[INFO_HUMAN_MAX], full[64];
	info_number(i, name, bytes);
	snprintf(full, sizeof(full), "%s_human", name);
	info_line(i, full, "%s", info_human(human, bytes));
}

void info_server(const struct info *i)
{
	uint64_t now_us = clock_real_us();
	uint64_t up_s = clockpage_uptime_ms(i->node->clock) / 1000;
	info_line(i, "redis_version", "%s", i->node->settings->reported_redis_version);
	info_line(i, "redis_mode", "%s",
		  cluster_mode(i->node->settings).has_cluster_protocol ? "cluster" : "standalone");
	info_line(i, "os", "%.64s %.64s %.64s", os.sysname, os.release, os.machine);
	info_line(i, "arch_bits", "%zu", sizeof(void *) * 8);
	info_line(i, "monotonic_clock", "POSIX clock_gettime");
	info_line(i, "multiplexing_api", "%s", i->node->uses_epoll ? "epoll" : "poll");
	info_line(i, "atomicvar_api", "c11-builtin");
	info_line(i, "gcc_version", "%d.%d.%d", __GNUC__, __GNUC_MINOR__, __GNUC_PATCHLEVEL__);
	/* The supervisor: the process that is the server to the outside. */
	info_line(i, "process_id", "%d", (int)supervisor);
	info_line(i, "run_id", "%.40s", (const char *)i->node->clock->run_id);
	info_line(i, "tcp_port", "%d",
		  i->node->settings->port ? i->node->settings->port : i->node->settings->tls_port);
	info_number(i, "server_time_usec", now_us);
	info_number(i, "uptime_in_seconds", up_s);
	info_number(i, "uptime_in_days", up_s / 86400);
	info_line(i, "hz", "%d", i->node->settings->hz);
	info_line(i, "configured_hz", "%d", i->node->settings->hz);
	info_number(i, "lru_clock", now_us / 1000000 & ((1u << LRU_BITS) - 1));
	info_number(i, "io_threads_active", 0);
}

static uint64_t larger(uint64_t a, uint64_t b)
{
	return a > b ? a : b;
}

static void info_client_buffers(const struct info *i)
{
	uint64_t input = 0, output = 0;
	for (unsigned k = 0; k < i->node->proxy_count; k++) {
		input = larger(input, i->node->proxies[k]->stats.recent_max_input_bytes);
		output = larger(output, i->node->proxies[k]->stats.recent_max_output_bytes);
	}
	info_number(i, "client_recent_max_input_buffer", input);
	info_number(i, "client_recent_max_output_buffer", output);
}

/* A worker counts a key until it has run the cancellation, which follows the client's departure.
 * So its count is out of date if no client is blocked. */
static void info_blocking_keys(const struct info *i)
{
	const bool is_any_blocked = i->t->proxy.blocked_clients != 0;
	info_number(i, "total_blocking_keys", is_any_blocked ? i->t->shard.awaited_keys : 0);
	info_number(i, "total_blocking_keys_on_nokey",
		    is_any_blocked ? i->t->shard.awaited_group_keys : 0);
}

void info_clients(const struct info *i)
{
	info_number(i, "connected_clients", i->t->proxy.connected_clients);
	info_number(i, "cluster_connections", info_peer_totals(i).connections);
	info_line(i, "maxclients", "%d", i->node->settings->maxclients);
	info_client_buffers(i);
	info_number(i, "blocked_clients", i->t->proxy.blocked_clients);
	info_number(i, "clients_in_timeout_table", i->t->proxy.clients_with_timeout);
	info_number(i, "watching_clients", i->t->proxy.watching_clients);
	info_number(i, "total_watched_keys", i->t->shard.watched_keys);
	info_number(i, "total_waiters", i->t->shard.waiters);
	info_blocking_keys(i);
	info_number(i, "tracking_clients", i->t->proxy.tracking_clients);
	info_number(i, "pubsub_clients", i->t->proxy.pubsub_clients);
	info_number(i, "monitor_clients", i->t->proxy.monitor_clients);
	info_number(i, "largest_client_bytes", i->t->proxy.client_memory_largest);
}

static uint64_t system_memory(void)
{
	struct sysinfo si;
	return sysinfo(&si) == 0 ? (uint64_t)si.totalram * si.mem_unit : 0;
}

static double ratio(uint64_t a, uint64_t b)
{
	return b ? (double)a / (double)b : 0;
}

/* The whole node against node-memory, as the supervisor measured it last. */
static void node_memory(const struct info *i)
{
	const struct node_memory *m = &i->node->clock->memory;
	uint64_t limit = atomic_load_explicit(&m->limit, memory_order_relaxed);
	uint64_t used = atomic_load_explicit(&m->used, memory_order_relaxed);
	size_line(i, "node_memory", limit);
	size_line(i, "node_memory_used", used);
	info_line(i, "node_memory_used_perc", "%.2f%%", 100 * ratio(used, limit));
	info_line(i, "node_memory_state", "%s",
		  node_memory_room(m, NODE_FULL_PERCENT) < 0    ? "full"
		  : node_memory_room(m, NODE_TIGHT_PERCENT) < 0 ? "tight"
								: "easy");
	info_number(i, "node_memory_arenas", m->arenas);
	info_number(i, "node_memory_shardpages", m->shardpages);
	info_number(i, "node_memory_replies", m->replies);
	info_number(i, "node_memory_requests", m->requests);
	info_number(i, "node_memory_pages", m->pages);
	info_number(i, "node_memory_page_tables", m->page_tables);
	info_number(i, "node_memory_private", m->private);
}

/* Bytes are those of all shards; every shard has the same scripts and functions. */
static void info_scripts(const struct info *i)
{
	const struct shard_totals *t = &i->t->shard;
	const struct shard_stats *first = &i->node->shards[0]->stats;
	size_line(i, "used_memory_lua", t->eval_lua_bytes);
	info_number(i, "used_memory_vm_eval", t->eval_lua_bytes);
	info_number(i, "used_memory_scripts_eval", t->script_bytes);
	info_number(i, "number_of_cached_scripts", first->scripts);
	info_number(i, "number_of_functions", first->functions);
	info_number(i, "number_of_libraries", first->libraries);
	info_number(i, "used_memory_vm_functions", t->function_lua_bytes);
	size_line(i, "used_memory_vm_total", t->eval_lua_bytes + t->function_lua_bytes);
	info_number(i, "used_memory_functions", t->library_bytes);
	size_line(i, "used_memory_scripts", t->script_bytes + t->library_bytes);
}

/* Returns the bytes of the WALs that wait in memory. */
static uint64_t unwritten_bytes(const struct info *i)
{
	uint64_t bytes = 0;
	for (unsigned s = 0; s < i->node->shard_count; s++) {
		const struct log_words *log = &i->node->shards[s]->log;
		const uint64_t written = log->written, end = log->end;
		bytes += end > written ? end - written : 0;
	}
	return i->node->settings->appendonly ? bytes : 0;
}

/* used_memory_dataset is what maxmemory limits. It is used_memory without what Redis' formula takes
 * off: mem_not_counted_for_evict (store/memory.h). */
void info_memory(const struct info *i)
{
	const struct totals *t = i->t;
	const struct feed_memory feed = info_feed_memory(i->node);
	const uint64_t backlog_bytes = t->backlog_resident_bytes + feed.backlog_bytes;
	char policy[SETTINGS_VALUE_MAX];
	settings_get(i->node->settings, SETTING_ID_maxmemory_policy, policy);
	size_line(i, "used_memory", t->used_memory);
	size_line(i, "used_memory_rss", t->resident_bytes + t->backlog_resident_bytes);
	size_line(i, "used_memory_peak", t->used_memory_peak);
	info_line(i, "used_memory_peak_perc", "%.2f%%",
		  100 * ratio(t->used_memory, t->used_memory_peak));
	info_number(i, "used_memory_overhead", t->used_memory - t->shard.used_memory_dataset);
	info_number(i, "used_memory_startup",
		    t->proxy.used_memory_startup + t->shard.used_memory_startup);
	info_number(i, "used_memory_dataset", t->shard.used_memory_dataset);
	info_line(i, "used_memory_dataset_perc", "%.2f%%",
		  100 * ratio(t->shard.used_memory_dataset, t->used_memory));
	info_number(i, "allocator_allocated", t->used_memory);
	info_number(i, "allocator_active", t->active_bytes);
	info_number(i, "allocator_resident", t->resident_bytes);
	info_line(i, "allocator_frag_ratio", "%.2f", ratio(t->active_bytes, t->used_memory));
	info_number(i, "allocator_frag_bytes", t->active_bytes - t->used_memory);
	info_line(i, "allocator_rss_ratio", "%.2f", ratio(t->resident_bytes, t->active_bytes));
	info_line(i, "allocator_rss_bytes", "%lld",
		  (long long)(t->resident_bytes - t->active_bytes));
	size_line(i, "total_system_memory", system_memory());
	info_scripts(i);
	size_line(i, "maxmemory", i->node->settings->maxmemory);
	info_line(i, "maxmemory_policy", "%.64s", policy);
	info_line(i, "mem_fragmentation_ratio", "%.2f", ratio(t->resident_bytes, t->used_memory));
	info_line(i, "mem_fragmentation_bytes", "%lld",
		  (long long)t->resident_bytes - (long long)t->used_memory);
	info_number(i, "mem_not_counted_for_evict", t->used_memory - t->shard.used_memory_dataset);
	info_number(i, "mem_unread_replies", t->shard.reply_bytes);
	info_number(i, "mem_replication_backlog", backlog_bytes);
	info_number(i, "mem_total_replication_buffers", backlog_bytes + feed.replica_bytes);
	info_number(i, "mem_clients_slaves", feed.replica_bytes);
	info_number(i, "mem_clients_normal", t->proxy.client_memory_bytes);
	info_number(i, "mem_cluster_links", i->node->gossip ? i->node->gossip->link_bytes : 0);
	info_number(i, "mem_aof_buffer", unwritten_bytes(i));
	info_line(i, "mem_allocator", "bulkhead-arena");
	info_defrag_running(i);
	info_number(i, "lazyfree_pending_objects", t->shard.lazyfree_pending);
	info_number(i, "lazyfreed_objects", t->shard.lazyfreed_objects);
	node_memory(i);
}

/* The logs of all shards. What waits in memory is not in a file yet; it outlives every process but
 * not the machine. */
static void info_log(const struct info *i, const struct checkpoints *saves)
{
	uint64_t unsynced = 0, syncs = 0, failures = 0, waits = 0;
	bool is_good = true;
	for (unsigned s = 0; s < i->node->shard_count; s++) {
		const struct log_words *log = &i->node->shards[s]->log;
		uint64_t synced = log->synced, end = log->end;
		unsynced += end - synced;
		syncs += log->syncs;
		failures += log->failures;
		waits += i->node->shards[s]->stats.log_waits;
		is_good = is_good && log_words_refusal(log) == 0;
	}
	info_line(i, "aof_last_write_status",
		  is_good && !i->node->clock->escrow.is_missing ? "ok" : "err");
	if (!i->node->settings->appendonly)
		return;
	info_number(i, "aof_current_size", saves->bytes + saves->log_bytes);
	info_number(i, "aof_base_size", saves->bytes);
	info_number(i, "aof_pending_rewrite", saves->is_scheduled);
	info_number(i, "aof_buffer_length", unwritten_bytes(i));
	info_number(i, "log_unsynced_bytes", unsynced);
	info_number(i, "log_syncs", syncs);
	info_number(i, "log_failures", failures);
	info_number(i, "log_buffer_waits", waits);
	info_number(i, "log_escrows", i->node->clock->escrow.made);
	info_number(i, "log_escrow_failures", i->node->clock->escrow.failures);
	info_number(i, "log_escrow_bytes", i->node->clock->escrow.bytes);
}

static void info_seconds(const struct info *i, const char *name, bool is_known, uint64_t ms)
{
	if (is_known)
		info_number(i, name, ms / 1000);
	else
		info_line(i, name, "-1");
}

static void info_exports(const struct info *i)
{
	const struct node_exports *x = &i->node->clock->exports;
	info_number(i, "rdb_export_in_progress", x->begun_ms != 0);
	info_number(i, "rdb_exports", x->done);
	info_number(i, "rdb_exports_failed", x->failed);
}

static void info_archive(const struct info *i)
{
	const struct node_archive *a = &i->node->clock->archive;
	const char *status = a->has_failed ? "err" : a->reached_ms != 0 ? "ok" : "starting";
	bool is_on = i->node->settings->archive[0] != '\0';
	info_number(i, "archive_enabled", is_on);
	if (!is_on)
		return;
	info_line(i, "archive_status", "%s", status);
	info_number(i, "archive_reached_time", a->reached_ms / 1000);
	info_number(i, "archive_waiting_bytes", a->waiting);
	info_number(i, "archive_copied_bytes", a->copied);
	info_number(i, "archive_failures", a->failures);
	info_number(i, "archive_files_given_up", a->given_up);
}

/* A checkpoint is both the snapshot and what the log is rewritten to. */
void info_persistence(const struct info *i)
{
	struct checkpoints s;
	checkpoints_look(i->node, &s);
	uint64_t now_ms = clock_real_ms();
	uint64_t current_ms = now_ms > s.begun_ms ? now_ms - s.begun_ms : 0;
	bool is_active = s.begun_ms != 0, has_ended = s.count > 0 || s.has_failed;
	const char *status = s.has_failed ? "err" : "ok";
	info_number(i, "loading", i->node->is_loading);
	info_number(i, "async_loading", 0);
	info_number(i, "rdb_changes_since_last_save", s.changes);
	info_number(i, "rdb_bgsave_in_progress", s.is_under_way);
	info_number(i, "rdb_last_save_time", checkpoints_last_ms(i->node, &s) / 1000);
	info_line(i, "rdb_last_bgsave_status", "%s", status);
	info_seconds(i, "rdb_last_bgsave_time_sec", has_ended, s.took_ms);
	info_seconds(i, "rdb_current_bgsave_time_sec", is_active, current_ms);
	info_number(i, "rdb_saves", s.saves);
	info_line(i, "current_save_perc", "%u.%u0", s.progress / 10, s.progress % 10);
	info_number(i, "aof_enabled", i->node->settings->appendonly);
	info_number(i, "aof_rewrite_in_progress", s.is_under_way);
	info_number(i, "aof_rewrite_scheduled", s.is_scheduled);
	info_seconds(i, "aof_last_rewrite_time_sec", has_ended, s.took_ms);
	info_seconds(i, "aof_current_rewrite_time_sec", is_active, current_ms);
	info_line(i, "aof_last_bgrewrite_status", "%s", status);
	info_number(i, "aof_rewrites", s.count);
	info_log(i, &s);
	info_exports(i);
	info_archive(i);
}

/* Each name belongs to one shard. */
static uint64_t names_of(const struct info *i, enum channel_kind kind)
{
	uint64_t n = 0;
	for (unsigned s = 0; s < i->node->shard_count; s++)
		n += i->node->shards[s]->channels[kind];
	return n;
}

/* The shards' estimates, weighted by their numbers of expiring keys. */
static double expired_stale_percent(const struct info *i)
{
	uint64_t sum_ppm = 0, keys = 0;
	for (unsigned s = 0; s < i->node->shard_count; s++) {
		const struct shardpage *page = i->node->shards[s];
		const uint64_t expiring = shardpage_sum(page, page->expires);
		sum_ppm += page->stats.expired_stale_ppm * expiring;
		keys += expiring;
	}
	return ratio(sum_ppm, keys) / 10000;
}

/* Every shard caches the same scripts and observes the same limit. */
static void info_eviction(const struct info *i)
{
	uint64_t scripts = 0, total_ms = 0, current_ms = 0;
	for (unsigned s = 0; s < i->node->shard_count; s++) {
		const struct shard_stats *st = &i->node->shards[s]->stats;
		scripts = larger(scripts, st->evicted_scripts);
		total_ms = larger(total_ms, st->over_maxmemory_total_ms);
		if (!(i->node->held_shards >> s & 1))
			current_ms = larger(current_ms, st->over_maxmemory_ms);
	}
	info_number(i, "evicted_scripts", scripts);
	info_number(i, "total_eviction_exceeded_time", total_ms);
	info_number(i, "current_eviction_exceeded_time", current_ms);
}

void info_stats(const struct info *i)
{
	const struct proxy_stats *p = &i->t->proxy;
	const struct shard_totals *s = &i->t->shard;
	const struct proxy_rates *rates = i->node->rates;
	const struct peer_totals peers = info_peer_totals(i);
	uint64_t keys = 0, items = 0;
	info_number(i, "total_connections_received", p->connections_received);
	info_number(i, "total_commands_processed", p->commands_processed);
	info_number(i, "instantaneous_ops_per_sec", rates->commands);
	info_number(i, "total_net_input_bytes", p->net_input_bytes);
	info_number(i, "total_net_output_bytes", p->net_output_bytes);
	info_number(i, "total_net_repl_input_bytes", peers.input_bytes);
	info_number(i, "total_net_repl_output_bytes",
		    p->net_repl_output_bytes + peers.output_bytes);
	info_line(i, "instantaneous_input_kbps", "%.2f", ratio(rates->input_bytes, 1024));
	info_line(i, "instantaneous_output_kbps", "%.2f", ratio(rates->output_bytes, 1024));
	info_number(i, "rejected_connections", p->connections_rejected);
	info_number(i, "sync_full", p->sync_full + peers.syncs.full);
	info_number(i, "sync_partial_ok", p->sync_partial_ok + peers.syncs.partial_ok);
	info_number(i, "sync_partial_err", p->sync_partial_err + peers.syncs.partial_err);
	info_number(i, "expired_subkeys", s->expired_fields);
	info_number(i, "expired_keys", s->expired_keys);
	info_line(i, "expired_stale_perc", "%.2f", expired_stale_percent(i));
	info_number(i, "expired_time_cap_reached_count", s->expired_time_cap_reached);
	info_number(i, "expire_cycle_cpu_milliseconds", s->expire_cycle_cpu_us / 1000);
	info_number(i, "evicted_keys", s->evicted_keys);
	info_defrag_stats(i);
	info_number(i, "evicted_clients", p->evicted_clients);
	info_eviction(i);
	info_number(i, "keyspace_hits", p->keyspace_hits + s->keyspace_hits);
	info_number(i, "keyspace_misses", p->keyspace_misses + s->keyspace_misses);
	info_number(i, "pubsub_channels", names_of(i, CHANNEL_EXACT));
	info_number(i, "pubsub_patterns", i->node->shards[0]->channels[CHANNEL_PATTERN]);
	info_number(i, "pubsubshard_channels", names_of(i, CHANNEL_SHARD));
	info_number(i, "latest_fork_usec", 0);
	info_number(i, "total_forks", 0);
	info_number(i, "migrate_cached_sockets", p->migrators);
	for (unsigned k = 0; k < i->node->shard_count; k++) {
		keys += i->node->shards[k]->tracked_keys;
		items += i->node->shards[k]->tracked_items;
	}
	info_number(i, "tracking_total_keys", keys);
	info_number(i, "tracking_total_items", items);
	info_number(i, "tracking_total_prefixes", i->node->shards[0]->channels[CHANNEL_PREFIX]);
	info_number(i, "total_error_replies", p->error_replies);
	info_number(i, "total_reads_processed", p->reads);
	info_number(i, "total_writes_processed", p->writes);
	info_number(i, "io_threaded_reads_processed", 0);
	info_number(i, "io_threaded_writes_processed", 0);
	info_number(i, "client_query_buffer_limit_disconnections",
		    p->query_buffer_limit_disconnections);
	info_number(i, "client_output_buffer_limit_disconnections",
		    p->output_buffer_limit_disconnections);
	info_number(i, "acl_access_denied_auth", p->acl_denied[ACL_LOG_AUTH]);
	info_number(i, "acl_access_denied_cmd", p->acl_denied[ACL_LOG_COMMAND]);
	info_number(i, "acl_access_denied_key", p->acl_denied[ACL_LOG_KEY]);
	info_number(i, "acl_access_denied_channel", p->acl_denied[ACL_LOG_CHANNEL]);
}

static long long seconds_since(uint64_t mono_ms)
{
	return mono_ms == 0 ? -1 : (long long)(clock_mono_ms() - mono_ms) / 1000;
}

static void info_master_link(const struct info *i)
{
	const struct node_follower *f = &i->node->clock->follower;
	const uint32_t state = f->state;
	const bool is_up = state == FOLLOWER_CONNECTED;
	struct master_address master;

	(void)replicaof_parse(i->node->settings->replicaof, &master);
	info_line(i, "master_host", "%s", master.host);
	info_line(i, "master_port", "%d", master.port);
	info_line(i, "master_link_status", is_up ? "up" : "down");
	info_line(i, "master_last_io_seconds_ago", "%lld", is_up ? seconds_since(f->heard_ms) : -1);
	info_number(i, "master_sync_in_progress",
		    state == FOLLOWER_SYNCING || state == FOLLOWER_LOADING);
	info_number(i, "slave_read_repl_offset", f->offset);
	info_number(i, "slave_repl_offset", f->offset);
	if (!is_up)
		info_line(i, "master_link_down_since_seconds", "%lld",
			  seconds_since(f->down_since_ms));
	/* Sentinel takes LOADING for a sign of life, and must not promote an incomplete dataset. */
	info_line(i, "slave_priority", "%d",
		  f->is_partial || f->skipped > 0 ? 0 : i->node->settings->replica_priority);
	info_number(i, "slave_read_only", i->node->settings->replica_read_only);
	info_number(i, "replica_announced", i->node->settings->replica_announced);
	info_number(i, "replica_lag_bytes", f->lag_bytes);
	info_number(i, "replica_skipped", f->skipped);
}

void info_replication(const struct info *i)
{
	const bool is_replica = i->node->settings->replicaof[0] != '\0';

	/* A member reports only its peers here, because a failover cannot use a Redis replica. */
	if (i->node->gossip != NULL) {
		info_member_replication(i);
		info_feed(i);
		return;
	}
	info_line(i, "role", is_replica ? "slave" : "master");
	if (is_replica)
		info_master_link(i);
	info_redis_replicas(i);
	if (settings_min_replicas(i->node->settings) != 0)
		info_number(i, "min_slaves_good_slaves",
			    feed_good_replicas(i->node->proxies, i->node->proxy_count,
					       i->node->settings));
	info_line(i, "master_failover_state", "no-failover");
	info_stream(i);
	info_feed(i);
}

static void seconds_line(const struct info *i, const char *name, uint64_t us)
{
	info_line(i, name, "%llu.%06llu", (unsigned long long)(us / 1000000),
		  (unsigned long long)(us % 1000000));
}

void info_cpu(const struct info *i)
{
	const struct totals *t = i->t;
	const struct searchpage *search = i->node->search;
	seconds_line(i, "used_cpu_sys",
		     t->proxy.cpu_sys_us + t->shard.cpu_sys_us + (search ? search->cpu_sys_us : 0));
	seconds_line(i, "used_cpu_user",
		     t->proxy.cpu_user_us + t->shard.cpu_user_us +
			     (search ? search->cpu_user_us : 0));
	seconds_line(i, "used_cpu_sys_children", 0);
	seconds_line(i, "used_cpu_user_children", 0);
	seconds_line(i, "used_cpu_sys_proxies", t->proxy.cpu_sys_us);
	seconds_line(i, "used_cpu_user_proxies", t->proxy.cpu_user_us);
	seconds_line(i, "used_cpu_sys_shards", t->shard.cpu_sys_us);
	seconds_line(i, "used_cpu_user_shards", t->shard.cpu_user_us);
}

void info_modules(const struct info *i)
{
	modules_write_info(i->out, i->node->settings);
}

void info_commandstats(const struct info *i)
{
	for (unsigned id = 0; id < COMMAND__COUNT; id++) {
		struct command_counter c;
		char name[80];
		totals_command(i->node, id, &c);
		if ((command_table[id].flags & CMD_INTERNAL) ||
		    (!c.calls && !c.rejected && !c.failed))
			continue;
		snprintf(name, sizeof(name), "cmdstat_%s", command_table[id].name);
		info_line(i, name,
			  "calls=%llu,usec=%llu,usec_per_call=%.2f,rejected_calls=%llu,"
			  "failed_calls=%llu",
			  (unsigned long long)c.calls, (unsigned long long)c.usec,
			  ratio(c.usec, c.calls), (unsigned long long)c.rejected,
			  (unsigned long long)c.failed);
	}
}

void info_errorstats(const struct info *i)
{
	struct error_counter errors[ERROR_CODES_MAX];
	size_t n = totals_errors(i->node, errors, ERROR_CODES_MAX);
	for (size_t k = 0; k < n; k++) {
		char name[64];
		snprintf(name, sizeof(name), "errorstat_%.*s", (int)sizeof(errors[k].code),
			 errors[k].code);
		info_line(i, name, "count=%llu", (unsigned long long)errors[k].count);
	}
}

/* "p50=3.000,p99=12.000" by the setting latency-tracking-info-percentiles. */
static void write_percentiles(const struct info *i, const uint64_t buckets[LATENCY_BUCKETS],
			      char *dst, size_t size)
{
	const struct settings_percentiles *wanted =
		&i->node->settings->latency_tracking_info_percentiles;
	size_t n = 0;
	dst[0] = 0;
	for (int k = 0; k < wanted->count && n < size; k++) {
		uint64_t usec = info_percentile(buckets, wanted->at[k]);
		n += (size_t)snprintf(dst + n, size - n, "%sp%.10g=%llu.000", k ? "," : "",
				      wanted->at[k], (unsigned long long)usec);
	}
}

void info_latencystats(const struct info *i)
{
	for (unsigned id = 0; i->node->settings->latency_tracking && id < COMMAND__COUNT; id++) {
		uint64_t buckets[LATENCY_BUCKETS];
		char name[96], values[INFO_VALUE_MAX];
		totals_latency(i->node, id, buckets);
		if ((command_table[id].flags & CMD_INTERNAL) || info_percentile(buckets, 100) == 0)
			continue;
		snprintf(name, sizeof(name), "latency_percentiles_usec_%s", command_table[id].name);
		write_percentiles(i, buckets, values, sizeof(values));
		info_line(i, name, "%s", values);
	}
}

void info_cluster(const struct info *i)
{
	info_number(i, "cluster_enabled", cluster_mode(i->node->settings).has_cluster_protocol);
}

/* The shards' estimates, weighted by their numbers of expiring keys. */
static uint64_t avg_ttl_ms(const struct info *i, unsigned db)
{
	double sum = 0, keys = 0;
	for (unsigned s = 0; s < i->node->shard_count; s++) {
		const struct shardpage *page = i->node->shards[s];
		double avg = (double)page->avg_ttl_ms[db];
		double weight = avg > 0 ? (double)page->expires[db] : 0;
		sum += avg * weight;
		keys += weight;
	}
	return keys > 0 ? (uint64_t)(sum / keys) : 0;
}

void info_keyspace(const struct info *i)
{
	for (unsigned db = 0; db < i->t->dbs; db++) {
		char name[16];
		if (!i->t->keys[db])
			continue;
		snprintf(name, sizeof(name), "db%u", db);
		info_line(i, name, "keys=%llu,expires=%llu,avg_ttl=%llu,subexpiry=%llu",
			  (unsigned long long)i->t->keys[db], (unsigned long long)i->t->expires[db],
			  (unsigned long long)avg_ttl_ms(i, db),
			  (unsigned long long)i->t->subexpires[db]);
	}
}
