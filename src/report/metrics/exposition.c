/* Every metric is defined here. Counters come from pages that proxies and workers write; they are
 * only summed and printed, so a corrupt page gives wrong figures and nothing worse.
 *
 * Names and labels are an interface: dashboards and alerts depend on them.
 */
#include <stddef.h>
#include <string.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/command/table.h"
#include "bulkhead/info/error_codes.h"
#include "bulkhead/info/totals.h"
#include "bulkhead/metrics/writer.h"

#include "cluster/sole_primary.h"
#include "report-local.h"

#ifndef PACKAGE_VERSION
#define PACKAGE_VERSION "unversioned"
#endif

enum { FINE_STEP = 1, COARSE_STEP = 2 }; /* histogram bounds grow by 2 or by 4 */

struct scrape {
	struct metrics_writer w;
	const struct node *node;
	struct node_view view;
	const struct proxypage *proxies[BH_PROXIES_MAX];
	struct totals totals;
};

static void put(struct scrape *s, const char *name, const char *help, double value)
{
	metrics_family(&s->w, name, help);
	metrics_sample(&s->w, value);
}

static void put_count(struct scrape *s, const char *name, const char *help, uint64_t value)
{
	put(s, name, help, (double)value);
}

static void put_info(struct scrape *s, const char *label, const char *value)
{
	metrics_label(&s->w, label, value);
	metrics_sample(&s->w, 1);
}

/* Writes one family with a sample per member of a set. `index` counts from 0 to `count`, and
 * `label` is a function that labels that member. */
#define PUT_EACH(s, index, count, label, name, help, value) \
	do { \
		metrics_family(&(s)->w, (name), (help)); \
		for (unsigned index = 0; index < (count); index++) { \
			label((s), index); \
			metrics_sample(&(s)->w, (double)(value)); \
		} \
	} while (0)

/* ---- the node ---- */

static bool is_any_up(const struct node *node, enum role role)
{
	struct role_status slot;

	roles_each(slot, i, node)
	{
		if (slot.role == role && slot_report_is_up(node, &slot))
			return true;
	}
	return false;
}

static const struct role_status *slot_at(const struct node *node, unsigned position)
{
	static struct role_status slot;

	(void)role_status_at(node, position, &slot);
	return &slot;
}

static void put_node(struct scrape *s)
{
	const struct node *node = s->node;
	const bool is_ready = node->was_ready && !is_shutting_down(node) &&
			      gossip_catch_up(node) != MESH_SYNCING &&
			      is_any_up(node, ROLE_PROXY) && is_any_up(node, ROLE_WORKER);

	metrics_family(&s->w, "build_info", "Version of the supervisor.");
	put_info(s, "version", PACKAGE_VERSION);
	put(s, "ready",
	    "1 if the node has caught up and is not cut off, and a proxy and a shard are up.",
	    is_ready && !readiness_is_lost(node));
	put(s, "primary", "1 if the node is the one that takes all writes.",
	    sole_primary_check(supervisor_of(node), is_ready));
	metrics_family(&s->w, "role_info", "Role of the node, as in bulkheadctl status.");
	put_info(s, "role", sole_primary_role(supervisor_of(node)));
	put(s, "uptime_seconds", "Time since the supervisor started.",
	    (double)(clock_mono_ms() - node->started_ms) / 1e3);
	put_count(s, "crashes_total", "Entries added to bulkheadctl crash list.",
		  crashes_total(node));
	put_count(s, "node_memory_used_bytes", "Memory of all processes and shared segments.",
		  s->view.clock->memory.used);
	put_count(s, "node_memory_limit_bytes",
		  "node-memory, or the cgroup's limit if that is lower; 0 is no limit.",
		  s->view.clock->memory.limit);
	put_count(s, "maxmemory_bytes", "The setting maxmemory; 0 is no limit.",
		  node->settings.maxmemory);
}

static void label_condition(struct scrape *s, enum health_kind kind)
{
	metrics_label(&s->w, "condition", health_kind_name(kind));
	metrics_label(&s->w, "severity", health_severity_name(kind));
}

static void put_health(struct scrape *s)
{
	unsigned counts[HEALTH_KINDS] = { 0 };
	struct health health;

	health_evaluate(s->node, &health);
	metrics_family(&s->w, "state_info", "State of the node, as in bulkheadctl health.");
	put_info(s, "state", health.state);
	put(s, "healthy", "1 if the node is ready and not degraded.", health.is_ok);
	put(s, "impaired", "1 if it is healthy, but data is lost, out of date or not backed up.",
	    health.is_impaired);
	metrics_family(&s->w, "health_condition_info", "A line of bulkheadctl health.");
	for (size_t i = 0; i < health.count; i++) {
		counts[health.condition[i].kind]++;
		label_condition(s, health.condition[i].kind);
		put_info(s, "text", health.condition[i].text);
	}
	PUT_EACH(s, kind, HEALTH_KINDS, label_condition, "health_conditions",
		 "Lines of bulkheadctl health, by condition.", counts[kind]);
	health_fini(&health);
}

static void put_clients(struct scrape *s)
{
	static const char *const denials[] = { [ACL_LOG_COMMAND] = "command",
					       [ACL_LOG_KEY] = "key",
					       [ACL_LOG_CHANNEL] = "channel",
					       [ACL_LOG_AUTH] = "auth" };
	const struct proxy_stats *p = &s->totals.proxy;
	uint64_t connected = 0, blocked = 0;

	/* A dead proxy's page keeps its last figures. */
	for (uint32_t i = 0; i < s->node->proxies; i++) {
		if (role_status(s->node, ROLE_PROXY, i).pid == 0)
			continue;
		connected += s->proxies[i]->stats.connected_clients;
		blocked += s->proxies[i]->stats.blocked_clients;
	}
	put_count(s, "connected_clients", "Open client connections.", connected);
	put_count(s, "blocked_clients", "Clients in a blocking command.", blocked);
	put(s, "max_clients", "The setting maxclients.", s->node->settings.maxclients);
	put_count(s, "connections_received_total", "Connections accepted.",
		  p->connections_received);
	put_count(s, "connections_rejected_total", "Connections rejected.",
		  p->connections_rejected);
	put_count(s, "clients_over_limit_total", "Clients disconnected by a memory limit.",
		  p->evicted_clients + p->query_buffer_limit_disconnections +
			  p->output_buffer_limit_disconnections);
	put_count(s, "net_input_bytes_total", "Bytes read from clients.", p->net_input_bytes);
	put_count(s, "net_output_bytes_total", "Bytes written to clients.", p->net_output_bytes);
	metrics_family(&s->w, "acl_denied_total", "Requests denied by authentication or ACLs.");
	for (unsigned i = 0; i < sizeof(denials) / sizeof(denials[0]); i++) {
		metrics_label(&s->w, "reason", denials[i]);
		metrics_sample(&s->w, (double)p->acl_denied[i]);
	}
}

static void put_tls(struct scrape *s)
{
	uint64_t done = 0, failed = 0;
	int64_t expiry_s = 0;

	if (s->node->settings.tls_port == 0)
		return;
	for (uint32_t i = 0; i < s->node->proxies; i++) {
		done += s->proxies[i]->tls.handshakes;
		failed += s->proxies[i]->tls.handshakes_failed;
		if (role_status(s->node, ROLE_PROXY, i).state == SLOT_UP)
			expiry_s = s->proxies[i]->tls_expiry_s;
	}
	put_count(s, "tls_handshakes_total", "Completed TLS handshakes with clients.", done);
	put_count(s, "tls_handshake_failures_total", "Failed TLS handshakes with clients.", failed);
	if (expiry_s != 0)
		put(s, "tls_certificate_expiry_timestamp_seconds",
		    "When the server's certificate expires.", (double)expiry_s);
}

static void put_keyspace(struct scrape *s)
{
	const struct totals *t = &s->totals;

	put_count(s, "keyspace_hits_total", "Reads that found their key.",
		  t->proxy.keyspace_hits + t->shard.keyspace_hits);
	put_count(s, "keyspace_misses_total", "Reads that did not find their key.",
		  t->proxy.keyspace_misses + t->shard.keyspace_misses);
	metrics_family(&s->w, "db_keys", "Keys in database 0 and in others that are not empty.");
	for (unsigned db = 0; db < t->dbs; db++) {
		if (db > 0 && t->keys[db] == 0)
			continue;
		metrics_label_number(&s->w, "db", db);
		metrics_sample(&s->w, (double)t->keys[db]);
	}
}

static void put_archive(struct scrape *s)
{
	const struct node_archive *a = &s->view.clock->archive;

	if (s->node->settings.archive[0] == '\0')
		return;
	put(s, "archive_failed", "1 if the last copy to the archive failed.", a->has_failed != 0);
	put(s, "archive_reached_timestamp_seconds",
	    "The archive holds all writes that were durable at this time.",
	    (double)a->reached_ms / 1e3);
	put_count(s, "archive_waiting_bytes", "WAL that is not archived yet.", a->waiting);
	put_count(s, "archive_skipped_files_total", "WAL files removed without being archived.",
		  a->given_up);
}

/* ---- commands ---- */

/* The commands that clients have sent. Reading the histograms of the others would allocate their
 * pages. */
struct used_commands {
	unsigned count;
	unsigned id[COMMAND__COUNT];
	struct command_counter counter[COMMAND__COUNT];
};

static void find_used_commands(const struct scrape *s, struct used_commands *used)
{
	used->count = 0;
	for (unsigned id = 0; id < COMMAND__COUNT; id++) {
		struct command_counter *c = &used->counter[used->count];

		totals_command(&s->view, id, c);
		if (!(command_table[id].flags & CMD_INTERNAL) && (c->calls > 0 || c->rejected > 0))
			used->id[used->count++] = id;
	}
}

/* A code that a script made up may be the name of a key, so it does not become a label. */
static void put_errors(struct scrape *s)
{
	struct error_counter errors[ERROR_CODES_MAX];
	const size_t n = totals_errors(&s->view, errors, ERROR_CODES_MAX);

	put_count(s, "error_replies_total", "Error replies.", s->totals.proxy.error_replies);
	metrics_family(&s->w, "errors_total",
		       "Error replies by code; other stands for codes that scripts made up.");
	for (size_t i = 0; i < n; i++) {
		if (!error_code_is_builtin(errors[i].code, strlen(errors[i].code)))
			continue;
		metrics_label(&s->w, "code", errors[i].code);
		metrics_sample(&s->w, (double)errors[i].count);
	}
	if (s->totals.proxy.script_code_errors == 0)
		return;
	metrics_label(&s->w, "code", "other");
	metrics_sample(&s->w, (double)s->totals.proxy.script_code_errors);
}

static void label_class(struct scrape *s, enum request_class kind)
{
	metrics_label(&s->w, "kind", request_class_name(kind));
}

static void put_commands(struct scrape *s, const struct used_commands *used)
{
#define LABEL_COMMAND(s, i) metrics_label(&(s)->w, "command", command_table[used->id[i]].name)
	put_count(s, "commands_processed_total", "Commands answered.",
		  s->totals.proxy.commands_processed);
	put_count(s, "requests_total", "Commands, with a whole transaction counted as one.",
		  s->totals.proxy.requests);
	PUT_EACH(s, kind, REQUEST_CLASSES, label_class, "cross_shard_requests_total",
		 "Requests that needed several shards; see bulkheadctl hotkeys.",
		 s->totals.proxy.cross_shard[kind]);
	PUT_EACH(s, i, used->count, LABEL_COMMAND, "command_calls_total", "Executions.",
		 used->counter[i].calls);
	PUT_EACH(s, i, used->count, LABEL_COMMAND, "command_errors_total",
		 "Calls that failed or were rejected.",
		 used->counter[i].failed + used->counter[i].rejected);
	metrics_histogram_family(&s->w, "command_duration_seconds",
				 "Execution time, without the wait in queues.");
	for (unsigned i = 0; s->node->settings.latency_tracking && i < used->count; i++) {
		uint64_t counts[LATENCY_BUCKETS];

		totals_latency(&s->view, used->id[i], counts);
		LABEL_COMMAND(s, i);
		metrics_histogram(&s->w, counts, COARSE_STEP, used->counter[i].usec);
	}
#undef LABEL_COMMAND
}

/* ---- processes ---- */

/* What proxies and workers count alike. */
struct work {
	uint64_t commands, cpu_us, resident_bytes;
	const struct command_counter *counters;
	const uint64_t (*latency)[LATENCY_BUCKETS];
};

static struct work work_of(const struct scrape *s, unsigned i)
{
	const struct shard_stats *shard;

	if (i < s->node->proxies) {
		const struct proxypage *p = s->proxies[i];

		return (struct work){ p->stats.commands_processed,
				      p->stats.cpu_user_us + p->stats.cpu_sys_us,
				      p->stats.resident_bytes, p->commands, p->latency };
	}
	shard = &s->view.shards[i - s->node->proxies]->stats;
	return (struct work){ shard_figures_read(s->node, i - s->node->proxies).ops,
			      shard->cpu_user_us + shard->cpu_sys_us, shard->resident_bytes,
			      shard->commands, shard->latency };
}

static void label_process(struct scrape *s, unsigned i)
{
	const struct role_status *slot = slot_at(s->node, i);

	metrics_label(&s->w, "role", role_name(slot->role));
	metrics_label_number(&s->w, "slot", slot->index);
}

static double uptime_s(const struct role_status *slot)
{
	return slot->ready_ns == 0 ? 0 : (double)(clock_mono_ns() - slot->ready_ns) / 1e9;
}

static uint32_t restarts(const struct role_status *slot)
{
	return slot->generation > 0 ? slot->generation - 1 : 0;
}

static void put_process_states(struct scrape *s)
{
	const struct node *node = s->node;
	unsigned n = node->proxies + node->shards + node->has_gossip + node->has_search;

	PUT_EACH(s, i, n, label_process, "process_up", "1 if the process is up and responsive.",
		 slot_report_is_up(node, slot_at(node, i)));
	PUT_EACH(s, i, n, label_process, "process_uptime_seconds", "Time since it became ready.",
		 uptime_s(slot_at(node, i)));
	PUT_EACH(s, i, n, label_process, "process_restarts_total", "Restarts, planned or not.",
		 restarts(slot_at(node, i)));
	PUT_EACH(s, i, n, label_process, "process_deaths_total", "Unplanned exits.",
		 slot_at(node, i)->deaths);
	metrics_family(&s->w, "process_state_info", "State, as in bulkheadctl status.");
	for (unsigned i = 0; i < n; i++) {
		label_process(s, i);
		put_info(s, "state", slot_report_state(node, slot_at(node, i)));
	}
	metrics_family(&s->w, "process_last_exit_info", "Why its last process ended.");
	for (unsigned i = 0; i < n; i++) {
		if (slot_at(node, i)->reason[0] == '\0')
			continue;
		label_process(s, i);
		put_info(s, "reason", slot_at(node, i)->reason);
	}
}

static void put_process_work(struct scrape *s, const struct used_commands *used)
{
	unsigned n = s->node->proxies + s->node->shards;

	PUT_EACH(s, i, n, label_process, "process_commands_total",
		 "Commands. Direct reads count for both the proxy and the shard.",
		 work_of(s, i).commands);
	PUT_EACH(s, i, n, label_process, "process_cpu_seconds_total", "User and system CPU time.",
		 (double)work_of(s, i).cpu_us / 1e6);
	PUT_EACH(s, i, n, label_process, "process_memory_bytes",
		 "Resident memory; a worker's includes its shard.", work_of(s, i).resident_bytes);
	metrics_histogram_family(
		&s->w, "process_command_duration_seconds",
		"Execution time. Direct reads and cross-shard commands count for the proxy.");
	for (unsigned i = 0; s->node->settings.latency_tracking && i < n; i++) {
		const struct work work = work_of(s, i);
		uint64_t counts[LATENCY_BUCKETS] = { 0 }, sum_us = 0;

		for (unsigned k = 0; k < used->count; k++) {
			sum_us += work.counters[used->id[k]].usec;
			for (unsigned b = 0; b < LATENCY_BUCKETS; b++)
				counts[b] += work.latency[used->id[k]][b];
		}
		label_process(s, i);
		metrics_histogram(&s->w, counts, FINE_STEP, sum_us);
	}
}

/* ---- shards ---- */

static void label_shard(struct scrape *s, unsigned i)
{
	metrics_label_number(&s->w, "shard", i);
}

static uint64_t unsynced_bytes(const struct log_words *wal)
{
	uint64_t synced = wal->synced, end = wal->committed;

	return end > synced ? end - synced : 0;
}

static void put_shards(struct scrape *s)
{
	const struct shardpage *const *page = s->view.shards;
	unsigned n = s->view.shard_count;

	PUT_EACH(s, i, n, label_shard, "shard_keys", "Keys.",
		 shardpage_sum(page[i], page[i]->keys));
	PUT_EACH(s, i, n, label_shard, "shard_expiring_keys", "Keys with a TTL.",
		 shardpage_sum(page[i], page[i]->expires));
	PUT_EACH(s, i, n, label_shard, "shard_dataset_bytes", "Data that counts against maxmemory.",
		 page[i]->stats.used_memory_dataset);
	PUT_EACH(s, i, n, label_shard, "shard_expired_keys_total", "Keys removed by expiry.",
		 page[i]->stats.expired_keys);
	PUT_EACH(s, i, n, label_shard, "shard_evicted_keys_total", "Keys removed by eviction.",
		 page[i]->stats.evicted_keys);
	PUT_EACH(s, i, n, label_shard, "shard_out_of_memory",
		 "1 if it rejects writes for lack of memory.", page[i]->pressure != 0);
	PUT_EACH(s, i, n, label_shard, "shard_cold_starts_total",
		 "Starts that did not take over the data in memory.", page[i]->stats.cold_starts);
	PUT_EACH(s, i, n, label_shard, "shard_last_restart_pause_seconds",
		 "Time from the previous worker's exit until its successor served requests.",
		 (double)page[i]->stats.last_start_pause_us / 1e6);
}

static void put_persistence(struct scrape *s)
{
	const struct shardpage *const *page = s->view.shards;
	unsigned n = s->node->settings.appendonly ? s->view.shard_count : 0;

	PUT_EACH(s, i, n, label_shard, "shard_wal_failed",
		 "1 if it rejects writes because a WAL cannot be written.",
		 log_words_refusal(&page[i]->log) != 0);
	PUT_EACH(s, i, n, label_shard, "shard_wal_unsynced_bytes", "WAL that is not on disk yet.",
		 unsynced_bytes(&page[i]->log));
	PUT_EACH(s, i, n, label_shard, "shard_wal_syncs_total", "Syncs of the WAL.",
		 page[i]->log.syncs);
	PUT_EACH(s, i, n, label_shard, "shard_checkpoint_failed",
		 "1 if the last checkpoint failed.", page[i]->checkpoint.error != 0);
	PUT_EACH(s, i, n, label_shard, "shard_checkpoint_timestamp_seconds",
		 "When the last successful checkpoint ended; 0 if there was none.",
		 (double)page[i]->checkpoint.saved_ms / 1e3);
}

/* ---- replication ---- */

/* A series must be unique, so an address that occurs twice keeps only its first row. */
static void drop_repeated_peers(struct mesh_status *mesh)
{
	unsigned kept = 0;

	for (unsigned i = 0; i < mesh->peer_count; i++) {
		unsigned k = 0;

		while (k < kept && strcmp(mesh->peer[k].address, mesh->peer[i].address) != 0)
			k++;
		if (k == kept)
			mesh->peer[kept++] = mesh->peer[i];
	}
	mesh->peer_count = kept;
}

static void put_figure(struct scrape *s, const struct figure *f)
{
	const char *unit = strrchr(f->metric, '_');

	if (strcmp(s->w.name, f->metric) != 0)
		metrics_family(&s->w, f->metric, f->help);
	if (f->value_type)
		metrics_label(&s->w, "type", f->value_type);
	metrics_sample(&s->w,
		       (double)f->number / (unit && strcmp(unit, "_seconds") == 0 ? 1e3 : 1));
}

/* The samples of a family must be adjacent, so this goes row by row. */
static void put_peer_figures(struct scrape *s, const struct figure_source *source)
{
	const struct mesh_status *mesh = &source->status.mesh;
	struct figures rows = { 0 }, figures;

	if (mesh->peer_count > 0)
		figures_of_peer(source, 0, &rows);
	for (unsigned row = 0; row < rows.count; row++) {
		for (unsigned i = 0; rows.figure[row].metric && i < mesh->peer_count; i++) {
			figures_of_peer(source, i, &figures);
			metrics_label(&s->w, "peer", mesh->peer[i].address);
			put_figure(s, &figures.figure[row]);
		}
	}
}

static void put_peer_states(struct scrape *s, const struct mesh_peer_status *peer, unsigned n)
{
	metrics_family(&s->w, "peer_state_info", "State, as in bulkheadctl cluster status.");
	for (unsigned i = 0; i < n; i++) {
		metrics_label(&s->w, "peer", peer[i].address);
		metrics_label_number(&s->w, "node", peer[i].node_id);
		put_info(s, "state", mesh_peer_state_name(peer[i].state));
	}
	metrics_family(&s->w, "peer_last_error_info",
		       "The last error of a peer that is not online.");
	for (unsigned i = 0; i < n; i++) {
		if (peer[i].state == MESH_PEER_ONLINE || peer[i].last_error[0] == '\0')
			continue;
		metrics_label(&s->w, "peer", peer[i].address);
		put_info(s, "error", peer[i].last_error);
	}
}

static void put_primaries(struct scrape *s, const struct figure_source *source)
{
	const struct mesh_status *mesh = &source->status.mesh;
	const struct primary_share *share[MESH_STATUS_MAX + 1];
	unsigned n = 0;

	for (unsigned i = 0; i <= mesh->peer_count; i++) {
		share[n] = i == 0 ? &mesh->primary.own : &mesh->peer[i - 1].primary;
		n += share[n]->partitions > 0;
	}
	if (n == 0)
		return;
	metrics_family(&s->w, "cluster_primary_partitions", "Partitions of each primary.");
	for (unsigned i = 0; i < n; i++) {
		metrics_label_number(&s->w, "node", share[i]->node_id);
		metrics_sample(&s->w, share[i]->partitions);
	}
	metrics_family(&s->w, "cluster_primary_age_seconds", "Since it last became a primary.");
	for (unsigned i = 0; i < n; i++) {
		metrics_label_number(&s->w, "node", share[i]->node_id);
		metrics_sample(&s->w,
			       (double)gossip_age_ms(share[i]->since_ms, source->now_ms) / 1e3);
	}
	metrics_family(&s->w, "cluster_primary_info", "Why it last became a primary.");
	for (unsigned i = 0; i < n; i++) {
		metrics_label_number(&s->w, "node", share[i]->node_id);
		put_info(s, "reason", reason_text(share[i]->reason));
	}
}

static void put_replication(struct scrape *s)
{
	struct figure_source source;
	struct mesh_status *mesh = &source.status.mesh;
	struct figures figures;

	if (!s->node->has_gossip)
		return;
	(void)cluster_status_read(s->node, &source);
	drop_repeated_peers(mesh);
	put_peer_figures(s, &source);
	put_peer_states(s, mesh->peer, mesh->peer_count);
	put_primaries(s, &source);
	metrics_family(&s->w, "cluster_membership_info",
		       "Whether this node is active, leaving, left or forgotten.");
	put_info(s, "state", member_state_name(mesh->member_state));
	figures_of_node(&source, &figures);
	for (unsigned i = 0; i < figures.count; i++) {
		if (figures.figure[i].metric)
			put_figure(s, &figures.figure[i]);
	}
}

void exposition_write(const struct node *node, struct buf *out)
{
	struct scrape s = { .w.out = out, .node = node };
	struct used_commands used;

	s.view = (struct node_view){ .settings = &node->settings,
				     .clock = node->clock_page,
				     .proxies = s.proxies,
				     .shard_count = node->shards,
				     .proxy_count = node->proxies };
	for (uint32_t i = 0; i < node->proxies; i++)
		s.proxies[i] = node->proxy_page[i];
	for (uint32_t i = 0; i < node->shards; i++)
		s.view.shards[i] = node_shard_page(node, i);
	totals_sum(&s.view, &s.totals);
	find_used_commands(&s, &used);
	put_node(&s);
	put_health(&s);
	put_process_states(&s);
	put_process_work(&s, &used);
	put_shards(&s);
	put_persistence(&s);
	put_archive(&s);
	put_replication(&s);
	search_report_metrics(node, &s.w);
	put_clients(&s);
	put_tls(&s);
	put_keyspace(&s);
	put_commands(&s, &used);
	put_errors(&s);
	buf_free(&s.w.labels);
}
