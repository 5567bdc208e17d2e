/* Collects the metrics: the rows of the figures table with the labels of their subjects, and the
 * families that no row can describe, because their labels come from the data or they are
 * histograms. Names and labels are an interface: dashboards and alerts depend on them. */
#include <string.h>

#include "bulkhead/command/table.h"
#include "bulkhead/info/error_codes.h"

#include "report-local.h"

enum { FINE_STEP = 1, COARSE_STEP = 2 }; /* histogram bounds grow by 2 or by 4 */

static void label_condition(struct metrics_writer *w, enum health_kind kind)
{
	metrics_label(w, "condition", health_kind_name(kind));
	metrics_label(w, "severity", health_severity_name(kind));
}

static void put_conditions(const struct health *health, struct metrics_writer *w)
{
	unsigned counts[HEALTH_KINDS] = { 0 };

	for (size_t i = 0; i < health->count; i++) {
		counts[health->condition[i].kind]++;
		label_condition(w, health->condition[i].kind);
		metrics_label(w, "text", health->condition[i].text);
		metrics_sample(w, "health_condition_info", "A line of bulkheadctl health.", 1);
	}
	for (unsigned kind = 0; kind < HEALTH_KINDS; kind++) {
		label_condition(w, kind);
		metrics_sample(w, "health_conditions", "Lines of bulkheadctl health, by condition.",
			       counts[kind]);
	}
}

static void put_keyspace(const struct totals *t, struct metrics_writer *w)
{
	for (unsigned db = 0; db < t->dbs; db++) {
		if (db > 0 && t->keys[db] == 0)
			continue;
		metrics_label_number(w, "db", db);
		metrics_sample(w, "db_keys", "Keys in database 0 and in others that are not empty.",
			       (double)t->keys[db]);
	}
}

static void put_error(const char *code, uint64_t count, struct metrics_writer *w)
{
	metrics_label(w, "code", code);
	metrics_sample(w, "errors_total",
		       "Error replies by code; other stands for codes that scripts made up.",
		       (double)count);
}

/* A code that a script made up may be the name of a key, so it does not become a label. */
static void put_errors(const struct reading *r, struct metrics_writer *w)
{
	struct error_counter errors[ERROR_CODES_MAX];
	const size_t n = totals_errors(&r->view, errors, ERROR_CODES_MAX);

	for (size_t i = 0; i < n; i++) {
		if (error_code_is_builtin(errors[i].code, strlen(errors[i].code)))
			put_error(errors[i].code, errors[i].count, w);
	}
	if (r->totals.proxy.script_code_errors > 0)
		put_error("other", r->totals.proxy.script_code_errors, w);
}

/* Returns false for a command that no client has sent. Reading its histograms would allocate their
 * pages. */
static bool put_command(const struct node_view *view, unsigned id, struct metrics_writer *w)
{
	uint64_t counts[LATENCY_BUCKETS];
	struct command_counter c;

	totals_command(view, id, &c);
	if ((command_table[id].flags & CMD_INTERNAL) || (c.calls == 0 && c.rejected == 0))
		return false;
	metrics_label(w, "command", command_table[id].name);
	metrics_sample(w, "command_calls_total", "Executions.", (double)c.calls);
	metrics_label(w, "command", command_table[id].name);
	metrics_sample(w, "command_errors_total", "Calls that failed or were rejected.",
		       (double)(c.failed + c.rejected));
	if (view->settings->latency_tracking) {
		totals_latency(view, id, counts);
		metrics_label(w, "command", command_table[id].name);
		metrics_histogram(w, "command_duration_seconds",
				  "Execution time, without the wait in queues.", counts,
				  COARSE_STEP, c.usec);
	}
	return true;
}

static void put_waits(const struct node_view *view, struct metrics_writer *w)
{
	struct wait_stats sum = { 0 };

	for (unsigned i = 0; i < view->proxy_count; i++) {
		const struct wait_stats *one = &view->proxies[i]->waits;

		sum.request_us += one->request_us;
		for (unsigned b = 0; b < LATENCY_BUCKETS; b++)
			sum.requests[b] += one->requests[b];
		for (unsigned cause = 0; cause < WAIT_CAUSES; cause++)
			sum.cause_us[cause] += one->cause_us[cause];
		for (unsigned s = 0; s < view->shard_count; s++)
			sum.shard_us[s] += one->shard_us[s];
	}
	metrics_histogram(w, "request_duration_seconds",
			  "From arrival to reply, of requests that no proxy answers at once.",
			  sum.requests, FINE_STEP, sum.request_us);
	for (unsigned cause = CAUSE_NONE + 1; cause < WAIT_CAUSES; cause++) {
		metrics_label(w, "cause", wait_cause_name(cause));
		metrics_sample(
			w, "client_wait_seconds_total",
			"Time that clients have waited, sampled; without BLPOP and the like.",
			(double)sum.cause_us[cause] / 1e6);
	}
	for (unsigned s = 0; s < view->shard_count; s++) {
		metrics_label_number(w, "shard", s);
		metrics_sample(w, "shard_client_wait_seconds_total",
			       "Time that clients have waited because the shard was busy.",
			       (double)sum.shard_us[s] / 1e6);
	}
}

static void label_process(struct metrics_writer *w, const struct role_status *slot)
{
	metrics_label(w, "role", role_name(slot->role));
	metrics_label_number(w, "slot", slot->index);
}

static void put_process(const struct node *node, const struct role_status *slot,
			const bool is_used[COMMAND__COUNT], struct metrics_writer *w)
{
	const struct work work = work_of(node, slot->role, slot->index);
	uint64_t counts[LATENCY_BUCKETS] = { 0 }, sum_us = 0;
	struct figures figures;

	figures_of_process(node, slot, &figures);
	label_process(w, slot);
	figures_write_metrics(&figures, w);
	if (!work.latency || !node->settings.latency_tracking)
		return;
	for (unsigned id = 0; id < COMMAND__COUNT; id++) {
		if (!is_used[id])
			continue;
		sum_us += work.counters[id].usec;
		for (unsigned b = 0; b < LATENCY_BUCKETS; b++)
			counts[b] += work.latency[id][b];
	}
	label_process(w, slot);
	metrics_histogram(
		w, "process_command_duration_seconds",
		"Execution time. Direct reads and cross-shard commands count for the proxy.",
		counts, FINE_STEP, sum_us);
}

static void put_primary(const struct primary_share *share, uint64_t now_ms,
			struct metrics_writer *w)
{
	if (share->partitions == 0)
		return;
	metrics_label_number(w, "node", share->node_id);
	metrics_sample(w, "cluster_primary_partitions", "Partitions of each primary.",
		       share->partitions);
	metrics_label_number(w, "node", share->node_id);
	metrics_sample(w, "cluster_primary_age_seconds", "Since it last became a primary.",
		       (double)gossip_age_ms(share->since_ms, now_ms) / 1e3);
	metrics_label_number(w, "node", share->node_id);
	metrics_label(w, "reason", reason_text(share->reason));
	metrics_sample(w, "cluster_primary_info", "Why it last became a primary.", 1);
}

static void put_cluster(const struct node *node, struct metrics_writer *w)
{
	struct figure_source source;
	const struct mesh_status *mesh = &source.status.mesh;
	struct figures figures;

	(void)cluster_status_read(node, &source);
	figures_of_cluster(&source, &figures);
	figures_write_metrics(&figures, w);
	put_primary(&mesh->primary.own, source.now_ms, w);
	for (const struct mesh_peer_status *p = mesh->peer; p < mesh->peer + mesh->peer_count;
	     p++) {
		const struct mesh_peer_status *first = mesh->peer;

		while (strcmp(first->address, p->address) != 0)
			first++;
		if (first != p)
			continue; /* a series must be unique */
		figures_of_peer(&source, p, &figures);
		metrics_label(w, "peer", p->address);
		figures_write_metrics(&figures, w);
		metrics_label(w, "peer", p->address);
		metrics_label_number(w, "node", p->node_id);
		metrics_label(w, "state", mesh_peer_state_name(p->state));
		metrics_sample(w, "peer_state_info", "State, as in bulkheadctl cluster status.", 1);
		put_primary(&p->primary, source.now_ms, w);
	}
}

void exposition_write_samples(const struct node *node, struct buf *out)
{
	struct metrics_writer w = { .out = out };
	bool is_used[COMMAND__COUNT];
	struct role_status slot;
	struct reading r;

	reading_take(node, &r);
	figures_write_metrics(&r.figures, &w);
	put_conditions(&r.health, &w);
	health_fini(&r.health);
	put_keyspace(&r.totals, &w);
	put_errors(&r, &w);
	for (unsigned id = 0; id < COMMAND__COUNT; id++)
		is_used[id] = put_command(&r.view, id, &w);
	is_used[COMMAND_shard_exec] = is_used[COMMAND_exec];
	put_waits(&r.view, &w);
	roles_each(slot, i, node) put_process(node, &slot, is_used, &w);
	for (uint32_t i = 0; i < node->shards; i++) {
		figures_of_shard(&node->settings, r.view.shards[i], &r.figures);
		metrics_label_number(&w, "shard", i);
		figures_write_metrics(&r.figures, &w);
	}
	if (node->has_gossip)
		put_cluster(node, &w);
	search_report_metrics(node, &w);
	buf_free(&w.labels);
}

void exposition_write_text(const struct node *node, struct buf *out)
{
	struct buf samples = { 0 };
	struct snapshot snapshot = { 0 };

	exposition_write_samples(node, &samples);
	snapshot_load(&snapshot, samples.data, samples.len);
	snapshot_write_text(&snapshot, out);
	snapshot_fini(&snapshot);
	buf_free(&samples);
}
