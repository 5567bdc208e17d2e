#include "bulkhead/metrics/summary.h"

#include <math.h>
#include <stdio.h>
#include <string.h>

#include "bulkhead/base/clock.h"

struct interval {
	const struct snapshot *now, *before;
	double seconds; /* NAN: `before` is not comparable */
};

static double value_of(const struct sample *sample)
{
	return sample ? sample->value : NAN;
}

static double rate_of(const struct interval *in, const struct sample *sample)
{
	return sample ? sample_increase(sample, in->before) / in->seconds : NAN;
}

static double node_rate(const struct interval *in, const char *name)
{
	return rate_of(in, snapshot_next(in->now, name, NULL));
}

static void set_percentiles(const struct interval *in, const struct histogram *h,
			    struct summary_load *load)
{
	load->p50_s = isnan(in->seconds) ? NAN : histogram_quantile(h, 0.5);
	load->p99_s = isnan(in->seconds) ? NAN : histogram_quantile(h, 0.99);
}

/* Also adds the process' commands to the histogram `all`. */
static void read_process(const struct interval *in, const struct sample *up, struct histogram *all,
			 struct summary_process *p)
{
	const struct snapshot *now = in->now;
	const struct sample *durations =
		snapshot_find(now, "process_command_duration_seconds", up->labels);
	struct histogram own = { 0 };
	char keys[2 * SUMMARY_WORD_MAX];

	sample_label(up, "role", p->role, sizeof(p->role));
	sample_label(up, "slot", p->slot, sizeof(p->slot));
	sample_label(snapshot_find(now, "process_state_info", up->labels), "state", p->state,
		     sizeof(p->state));
	sample_label(snapshot_find(now, "process_last_exit_info", up->labels), "reason",
		     p->last_exit, sizeof(p->last_exit));
	p->uptime_s = value_of(snapshot_find(now, "process_uptime_seconds", up->labels));
	p->restarts = value_of(snapshot_find(now, "process_restarts_total", up->labels));
	p->deaths = value_of(snapshot_find(now, "process_deaths_total", up->labels));
	p->bytes = value_of(snapshot_find(now, "process_memory_bytes", up->labels));
	p->cpu = rate_of(in, snapshot_find(now, "process_cpu_seconds_total", up->labels));
	p->load.per_second = rate_of(in, snapshot_find(now, "process_commands_total", up->labels));
	snprintf(keys, sizeof(keys), "shard\t%s\t", p->slot);
	p->keys = strcmp(p->role, "worker") == 0 ? value_of(snapshot_find(now, "shard_keys", keys))
						 : NAN;
	if (strcmp(p->role, "search") == 0) {
		p->bytes = value_of(snapshot_next(now, "search_memory_bytes", NULL));
		p->cpu = node_rate(in, "search_cpu_seconds_total");
		p->load.per_second = node_rate(in, "search_requests_total");
	}
	if (durations) {
		histogram_add(&own, durations, in->before);
		histogram_add(all, durations, in->before);
	}
	set_percentiles(in, &own, &p->load);
}

static void read_peer(const struct snapshot *now, const struct sample *up, struct summary_peer *p)
{
	const struct sample *state = snapshot_find(now, "peer_state_info", up->labels);

	sample_label(up, "peer", p->address, sizeof(p->address));
	sample_label(state, "node", p->node, sizeof(p->node));
	sample_label(state, "state", p->state, sizeof(p->state));
	sample_label(snapshot_find(now, "peer_last_error_info", up->labels), "error", p->last_error,
		     sizeof(p->last_error));
	p->lag_s = value_of(snapshot_find(now, "peer_lag_seconds", up->labels));
	p->lag_bytes = value_of(snapshot_find(now, "peer_lag_bytes", up->labels));
}

static void read_primary(const struct snapshot *now, const struct sample *partitions,
			 struct summary_primary *p)
{
	sample_label(partitions, "node", p->node, sizeof(p->node));
	sample_label(snapshot_find(now, "cluster_primary_info", partitions->labels), "reason",
		     p->reason, sizeof(p->reason));
	p->partitions = partitions->value;
	p->age_s = value_of(snapshot_find(now, "cluster_primary_age_seconds", partitions->labels));
}

static void read_index(const struct snapshot *now, const struct sample *documents,
		       struct summary_index *ix)
{
	sample_label(documents, "index", ix->name, sizeof(ix->name));
	sample_label(snapshot_find(now, "index_state_info", documents->labels), "state", ix->state,
		     sizeof(ix->state));
	ix->documents = documents->value;
	ix->failures = value_of(snapshot_find(now, "index_failures", documents->labels));
}

static bool is_ahead(const struct summary_ranked *a, const struct summary_ranked *b)
{
	if (a->per_second > b->per_second || a->per_second < b->per_second)
		return a->per_second > b->per_second;
	return a->total > b->total;
}

static void rank(const struct interval *in, const char *name, const char *label,
		 struct summary_ranking *r)
{
	for (const struct sample *s = NULL; (s = snapshot_next(in->now, name, s));) {
		struct summary_ranked row = { .per_second = rate_of(in, s), .total = s->value };
		unsigned at = r->count;

		sample_label(s, label, row.name, sizeof(row.name));
		r->count += r->count < SUMMARY_RANKED_MAX;
		for (; at > 0 && is_ahead(&row, &r->row[at - 1]); at--) {
			if (at < SUMMARY_RANKED_MAX)
				r->row[at] = r->row[at - 1];
		}
		if (at < SUMMARY_RANKED_MAX)
			r->row[at] = row;
	}
}

static void read_conditions(const struct snapshot *now, struct summary *s)
{
	const struct sample *at = NULL;

	while ((at = snapshot_next(now, "health_condition_info", at))) {
		struct summary_condition *c;

		if (++s->condition_total > SUMMARY_CONDITIONS_MAX)
			continue;
		c = &s->condition[s->condition_count++];
		sample_label(at, "condition", c->name, sizeof(c->name));
		sample_label(at, "severity", c->severity, sizeof(c->severity));
		sample_label(at, "text", c->text, sizeof(c->text));
	}
}

/* Returns the age of the oldest timestamp in a family; NAN if there is none, or one is 0. */
static double oldest_age_s(const struct snapshot *now, const char *name)
{
	double oldest_s = NAN;

	for (const struct sample *at = NULL; (at = snapshot_next(now, name, at));)
		oldest_s = fmin(oldest_s, at->value);
	return oldest_s > 0 ? fmax(0, (double)clock_real_ms() / 1e3 - oldest_s) : NAN;
}

/* Returns NAN if the family has no samples. */
static double sum_of(const struct snapshot *now, const char *name)
{
	double sum = NAN;

	for (const struct sample *at = NULL; (at = snapshot_next(now, name, at));)
		sum = isnan(sum) ? at->value : sum + at->value;
	return sum;
}

static struct summary_search read_search(const struct snapshot *now)
{
	return (struct summary_search){
		.indexes = sum_of(now, "search_indexes"),
		.documents = sum_of(now, "search_documents"),
		.bytes = sum_of(now, "search_index_bytes"),
		.indexed_percent = sum_of(now, "search_indexed_percent"),
		.unlinked_vectors = sum_of(now, "search_vectors_unlinked"),
	};
}

static struct summary_persistence read_persistence(const struct snapshot *now)
{
	return (struct summary_persistence){
		.wal_unsynced_bytes = sum_of(now, "shard_wal_unsynced_bytes"),
		.checkpoint_age_s = oldest_age_s(now, "shard_checkpoint_timestamp_seconds"),
		.archive_waiting_bytes = sum_of(now, "archive_waiting_bytes"),
		.archive_age_s = oldest_age_s(now, "archive_reached_timestamp_seconds"),
	};
}

/* The samples are in the order of the classes. */
static void read_cross_shard(const struct interval *in, struct summary *s)
{
	const double requests = node_rate(in, "requests_total");
	const struct sample *at = NULL;

	for (unsigned kind = 0; kind < REQUEST_CLASSES; kind++) {
		at = snapshot_next(in->now, "cross_shard_requests_total", at);
		s->cross_shard_ratio[kind] = requests > 0 ? rate_of(in, at) / requests : NAN;
	}
}

static void read_node(const struct interval *in, struct summary *s)
{
	const struct snapshot *now = in->now;
	double hits = node_rate(in, "keyspace_hits_total");
	double reads = hits + node_rate(in, "keyspace_misses_total");

	sample_label(snapshot_next(now, "state_info", NULL), "state", s->state, sizeof(s->state));
	sample_label(snapshot_next(now, "build_info", NULL), "version", s->version,
		     sizeof(s->version));
	sample_label(snapshot_next(now, "role_info", NULL), "role", s->role, sizeof(s->role));
	s->is_impaired = snapshot_value(now, "impaired") > 0;
	s->clients = snapshot_value(now, "connected_clients");
	s->memory_bytes = snapshot_value(now, "node_memory_used_bytes");
	s->memory_limit_bytes = snapshot_value(now, "node_memory_limit_bytes");
	s->hit_ratio = reads > 0 ? hits / reads : NAN;
	s->load.per_second = node_rate(in, "commands_processed_total");
	s->keys = sum_of(now, "shard_keys");
	s->node_id = value_of(snapshot_next(now, "cluster_node_id", NULL));
	s->persistence = read_persistence(now);
	s->search = read_search(now);
	read_cross_shard(in, s);
	read_conditions(now, s);
}

void summary_make(const struct snapshot *now, const struct snapshot *before, struct summary *ret)
{
	struct interval in = { .now = now, .before = before };
	struct histogram all = { 0 };
	const struct sample *at = NULL;

	memset(ret, 0, sizeof(*ret));
	ret->uptime_s = snapshot_value(now, "uptime_seconds");
	in.seconds = ret->uptime_s - snapshot_value(before, "uptime_seconds");
	if (before->count == 0 || in.seconds <= 0)
		in.seconds = NAN;
	read_node(&in, ret);
	while (ret->process_count < SUMMARY_PROCESSES_MAX &&
	       (at = snapshot_next(now, "process_up", at)))
		read_process(&in, at, &all, &ret->process[ret->process_count++]);
	set_percentiles(&in, &all, &ret->load);
	at = NULL;
	while (ret->peer_count < SUMMARY_PEERS_MAX && (at = snapshot_next(now, "peer_up", at)))
		read_peer(now, at, &ret->peer[ret->peer_count++]);
	at = NULL;
	while (ret->primary_count < SUMMARY_PEERS_MAX &&
	       (at = snapshot_next(now, "cluster_primary_partitions", at)))
		read_primary(now, at, &ret->primary[ret->primary_count++]);
	at = NULL;
	while (ret->index_count < SUMMARY_INDEXES_MAX &&
	       (at = snapshot_next(now, "index_documents", at)))
		read_index(now, at, &ret->index[ret->index_count++]);
	rank(&in, "command_calls_total", "command", &ret->commands);
	rank(&in, "errors_total", "code", &ret->errors);
}
