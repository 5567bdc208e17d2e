#include "bulkhead/metrics/summary.h"

#include <math.h>
#include <stdio.h>
#include <string.h>

#include "bulkhead/base/clock.h"

struct interval {
	const struct snapshot *now, *before;
	double seconds; /* NAN: `before` is not comparable */
};

/* ---- readers: each returns NAN if the metric has no sample with these labels ---- */

static double value(const struct interval *in, const char *name, const char *labels)
{
	const struct sample *sample = snapshot_find(in->now, name, labels);

	return sample ? sample->value : NAN;
}

static double rate(const struct interval *in, const char *name, const char *labels)
{
	const struct sample *sample = snapshot_find(in->now, name, labels);

	return sample ? sample_increase(sample, in->before) / in->seconds : NAN;
}

static double sum(const struct interval *in, const char *name, const char *labels)
{
	const struct sample *at = snapshot_find(in->now, name, labels);
	double total = at ? 0 : NAN;

	for (; at; at = snapshot_next(in->now, name, at))
		total += at->value;
	return total;
}

/* For timestamps. It is also NAN if one of them is 0, for never. */
static double oldest_age(const struct interval *in, const char *name, const char *labels)
{
	const struct sample *at = snapshot_find(in->now, name, labels);
	double oldest_s = NAN;

	for (; at; at = snapshot_next(in->now, name, at))
		oldest_s = fmin(oldest_s, at->value);
	return oldest_s > 0 ? fmax(0, (double)clock_real_ms() / 1e3 - oldest_s) : NAN;
}

/* Fills the members of *target that `rows` lists, from the samples with these labels. */
#define READ(rows, target, with_labels) \
	do { \
		__typeof__(target) to = (target); \
		const char *labels = (with_labels); \
		rows(READ_LABEL, READ_LABEL, READ_NUMBER) \
	} while (0)
#define READ_LABEL(member, metric, label) \
	sample_label(snapshot_find(in->now, metric, labels), label, to->member, sizeof(to->member));
#define READ_NUMBER(member, reader, metric) to->member = reader(in, metric, labels);

/* Fills an element of `array` for each sample of `metric`, as far as there is room. */
#define READ_EACH(rows, metric, array, count) \
	for (const struct sample *at = NULL; (count) < sizeof(array) / sizeof(*(array)) && \
					     (at = snapshot_next(in->now, metric, at)); \
	     (count)++) \
	READ(rows, &(array)[count], at->labels)

/* ---- the summary ---- */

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
	const struct sample *durations =
		snapshot_find(in->now, "process_command_duration_seconds", up->labels);
	struct histogram own = { 0 };
	char shard[2 * SUMMARY_WORD_MAX];

	READ(SUMMARY_PROCESS, p, up->labels);
	p->load.per_second = rate(in, "process_commands_total", up->labels);
	snprintf(shard, sizeof(shard), "shard\t%s\t", p->slot);
	p->keys = strcmp(p->role, "worker") == 0 ? value(in, "shard_keys", shard) : NAN;
	if (strcmp(p->role, "search") == 0) {
		p->bytes = value(in, "search_memory_bytes", "");
		p->cpu = rate(in, "search_cpu_seconds_total", "");
		p->load.per_second = rate(in, "search_requests_total", "");
	}
	if (durations) {
		histogram_add(&own, durations, in->before);
		histogram_add(all, durations, in->before);
	}
	set_percentiles(in, &own, &p->load);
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
		struct summary_ranked row = { .per_second = rate(in, name, s->labels),
					      .total = s->value };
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

static void read_ratios(const struct interval *in, struct summary *s)
{
	const double hits = rate(in, "keyspace_hits_total", "");
	const double reads = hits + rate(in, "keyspace_misses_total", "");
	const double requests = rate(in, "requests_total", "");

	s->hit_ratio = reads > 0 ? hits / reads : NAN;
	for (unsigned kind = 0; kind < REQUEST_CLASSES; kind++) {
		char labels[SUMMARY_WORD_MAX];

		snprintf(labels, sizeof(labels), "kind\t%s\t", request_class_name(kind));
		s->cross_shard_ratio[kind] =
			requests > 0 ? rate(in, "cross_shard_requests_total", labels) / requests
				     : NAN;
	}
}

static void read_waits(const struct interval *in, struct summary *s)
{
	const struct sample *durations = snapshot_find(in->now, "request_duration_seconds", "");
	struct histogram requests = { 0 };

	if (durations)
		histogram_add(&requests, durations, in->before);
	set_percentiles(in, &requests, &s->requests);
	rank(in, "client_wait_seconds_total", "cause", &s->waits);
	rank(in, "shard_client_wait_seconds_total", "shard", &s->shard_waits);
	rank(in, "command_duration_seconds", "command", &s->command_time);
}

void summary_make(const struct snapshot *now, const struct snapshot *before, struct summary *ret)
{
	const double seconds =
		snapshot_value(now, "uptime_seconds") - snapshot_value(before, "uptime_seconds");
	const struct interval *in =
		&(struct interval){ now, before, before->count > 0 && seconds > 0 ? seconds : NAN };
	struct histogram all = { 0 };

	memset(ret, 0, sizeof(*ret));
	READ(SUMMARY_NODE, ret, "");
	READ(SUMMARY_SEARCH, &ret->search, "");
	READ_EACH(SUMMARY_CONDITION, "health_condition_info", ret->condition, ret->condition_count);
	READ_EACH(SUMMARY_PEER, "peer_up", ret->peer, ret->peer_count);
	READ_EACH(SUMMARY_PRIMARY, "cluster_primary_partitions", ret->primary, ret->primary_count);
	READ_EACH(SUMMARY_INDEX, "index_documents", ret->index, ret->index_count);
	ret->is_impaired = snapshot_value(now, "impaired") > 0;
	ret->condition_total = (unsigned)fmax(0, sum(in, "health_condition_info", ""));
	read_ratios(in, ret);
	for (const struct sample *up = NULL; ret->process_count < SUMMARY_PROCESSES_MAX &&
					     (up = snapshot_next(now, "process_up", up));)
		read_process(in, up, &all, &ret->process[ret->process_count++]);
	ret->load.per_second = rate(in, "commands_processed_total", "");
	set_percentiles(in, &all, &ret->load);
	rank(in, "command_calls_total", "command", &ret->commands);
	rank(in, "errors_total", "code", &ret->errors);
	read_waits(in, ret);
}
