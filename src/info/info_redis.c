/* The sections of INFO that Redis has too, as far as they are not rows of figures.def. */
#include <stdio.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/replicaof.h"
#include "bulkhead/ipc/follower.h"
#include "bulkhead/command/modules.h"
#include "bulkhead/command/table.h"
#include "bulkhead/feed/reader.h"
#include "info-local.h"

enum { LRU_BITS = 24 };

static struct utsname os;
static pid_t supervisor;

void info_init(void)
{
	supervisor = getppid();
	(void)uname(&os);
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

static long long seconds_since(uint64_t mono_ms)
{
	return mono_ms == 0 ? -1 : (long long)(clock_mono_ms() - mono_ms) / 1000;
}

/* A promoted replica replaces its master's data when that returns. So Sentinel must not promote one
 * that has a part of the data, or is empty because it has not synced since its start. */
static bool lacks_data(const struct info *i)
{
	const struct node_follower *f = &i->node->clock->follower;
	bool is_unsynced = f->state != FOLLOWER_CONNECTED && f->down_since_ms == 0;

	for (unsigned db = 0; db < i->t->dbs; db++)
		is_unsynced &= i->t->keys[db] == 0;
	return is_unsynced || f->is_partial || f->skipped > 0;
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
	info_line(i, "slave_priority", "%d",
		  lacks_data(i) ? 0 : i->node->settings->replica_priority);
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
