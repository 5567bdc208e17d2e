#include "ctl-local.h"

#include <math.h>
#include <string.h>

/* Returned by value, so that several can be arguments of one printf(). */
struct cell {
	char text[32];
};

static struct cell number(double value, const char *unit)
{
	struct cell c = { "-" };

	if (!isnan(value))
		snprintf(c.text, sizeof(c.text), "%.0f%s", value, unit);
	return c;
}

/* `units` ends with NULL, and each is `factor` times the one before. */
static struct cell scaled(double value, double factor, const char *const *units)
{
	struct cell c = { "-" };

	for (; value >= factor && units[1]; units++)
		value /= factor;
	if (!isnan(value))
		snprintf(c.text, sizeof(c.text), "%.*f%s", value > 0 && value < 100, value, *units);
	return c;
}

static struct cell bytes(double value)
{
	return scaled(value, 1024, (const char *const[]){ "B", "K", "M", "G", "T", NULL });
}

static struct cell duration(double seconds)
{
	return scaled(seconds * 1e6, 1000, (const char *const[]){ "us", "ms", "s", NULL });
}

static void write_node(const struct summary *s, struct buf *out)
{
	unsigned long up_s = (unsigned long)s->uptime_s;

	buf_append_str(out, s->is_impaired ? "impaired" : s->state);
	if (strcmp(s->state, "ok") == 0 && s->condition_total > 0 && !s->is_impaired)
		buf_append_str(out, " with warnings");
	buf_printf(out, ", up %lu:%02lu:%02lu, %.0f clients, %.0f keys, memory %s", up_s / 3600,
		   up_s / 60 % 60, up_s % 60, s->clients, s->keys, bytes(s->memory_bytes).text);
	if (s->memory_limit_bytes > 0)
		buf_printf(out, " of %s", bytes(s->memory_limit_bytes).text);
	if (s->role[0])
		buf_printf(out, "\nrole: %s", s->role);
	buf_printf(out, "\nops/s %s, p50 %s, p99 %s, hit rate %s\n",
		   number(s->load.per_second, "").text, duration(s->load.p50_s).text,
		   duration(s->load.p99_s).text, number(100 * s->hit_ratio, "%").text);
}

/* Appends the first rows that have grown in the interval, with their rates times `factor`. */
static void write_leaders(const struct summary_ranking *r, const char *prefix, double factor,
			  const char *unit, struct buf *out)
{
	enum { LEADERS_MAX = 3 };
	unsigned n = 0;

	for (; n < r->count && n < LEADERS_MAX && r->row[n].per_second * factor >= 0.05; n++)
		buf_printf(out, "%s %s%s (%.1f%s)", n > 0 ? "," : "", prefix, r->row[n].name,
			   r->row[n].per_second * factor, unit);
	buf_append_str(out, n > 0 ? "\n" : " -\n");
}

/* The rate of a sum of waiting times is the mean number of clients that wait. */
static void write_waits(const struct summary *s, struct buf *out)
{
	enum { NEW_PRIMARY_S = 600 };

	buf_printf(out, "with waits: p50 %s, p99 %s\nclients waiting for:",
		   duration(s->requests.p50_s).text, duration(s->requests.p99_s).text);
	write_leaders(&s->waits, "", 1, "", out);
	if (s->shard_waits.count > 0 && s->shard_waits.row[0].per_second >= 0.05) {
		buf_append_str(out, "busy shards:");
		write_leaders(&s->shard_waits, "shard ", 1, " clients", out);
	}
	/* The clients of a lost primary have waited there, or on their own machines. */
	for (const struct summary_primary *p = s->primary; p < s->primary + s->primary_count; p++) {
		if (p->age_s < NEW_PRIMARY_S)
			buf_printf(out, "new primary: node %s, for %.0f s (%s)\n", p->node,
				   p->age_s, p->reason);
	}
	if (strcmp(s->role, "replica") == 0)
		buf_append_str(out, "clients of primary-port are counted on the primary\n");
	buf_append_str(out, "time in commands:");
	write_leaders(&s->command_time, "", 100, "%", out);
}

static void write_cross_shard(const struct summary *s, struct buf *out)
{
	double sum = 0;

	for (unsigned kind = 0; kind < REQUEST_CLASSES; kind++)
		sum += s->cross_shard_ratio[kind];
	buf_printf(out, "cross-shard %s", number(100 * sum, "%").text);
	for (unsigned kind = 0; sum > 0 && kind < REQUEST_CLASSES; kind++)
		buf_printf(out, "%s %s %.0f%%", kind == 0 ? ":" : ",", request_class_name(kind),
			   100 * s->cross_shard_ratio[kind]);
	buf_append_str(out, "\n");
}

static void write_persistence(const struct summary *p, struct buf *out)
{
	if (isnan(p->wal_unsynced_bytes))
		return;
	buf_printf(out, "WAL unsynced %s, checkpoint age %s", bytes(p->wal_unsynced_bytes).text,
		   number(p->checkpoint_age_s, "s").text);
	if (!isnan(p->archive_waiting_bytes))
		buf_printf(out, ", archive age %s, pending %s", number(p->archive_age_s, "s").text,
			   bytes(p->archive_waiting_bytes).text);
	buf_append_str(out, "\n");
}

static void write_conditions(const struct summary *s, struct buf *out)
{
	if (s->condition_count > 0)
		buf_append_str(out, "\n");
	for (unsigned i = 0; i < s->condition_count; i++)
		buf_printf(out, "%s: %s\n", s->condition[i].severity, s->condition[i].text);
	if (s->condition_total > s->condition_count)
		buf_printf(out, "and %u more; see bulkheadctl health\n",
			   s->condition_total - s->condition_count);
}

/* On lines of their own, because the table leaves no room in 80 columns. */
static void write_last_exits(const struct summary *s, struct buf *out)
{
	for (const struct summary_process *p = s->process; p < s->process + s->process_count; p++) {
		if (p->last_exit[0])
			buf_printf(out, "last exit of %s %s: %s\n", p->role, p->slot, p->last_exit);
	}
}

static void write_processes(const struct summary *s, struct buf *out)
{
	buf_printf(out, "\n%-9s %-8s %10s %7s %4s %8s %7s %7s %8s\n", "process", "state", "keys",
		   "memory", "CPU", "ops/s", "p50", "p99", "restarts");
	for (const struct summary_process *p = s->process; p < s->process + s->process_count; p++) {
		char name[2 * SUMMARY_WORD_MAX];

		snprintf(name, sizeof(name), "%.16s %.16s", p->role, p->slot);
		buf_printf(out, "%-9s %-8s %10s %7s %4s %8s %7s %7s %8.0f\n", name, p->state,
			   number(p->keys, "").text, bytes(p->bytes).text,
			   number(100 * p->cpu, "%").text, number(p->load.per_second, "").text,
			   duration(p->load.p50_s).text, duration(p->load.p99_s).text, p->restarts);
	}
}

static void write_peers(const struct summary *s, struct buf *out)
{
	if (s->peer_count > 0)
		buf_printf(out, "\n%-30s %-10s %8s %9s  %s\n", "peer", "state", "lag", "lag bytes",
			   "error");
	for (const struct summary_peer *p = s->peer; p < s->peer + s->peer_count; p++)
		buf_printf(out, "%-30s %-10s %8s %9s%s%s\n", p->address, p->state,
			   duration(p->lag_s).text, bytes(p->lag_bytes).text,
			   p->last_error[0] ? "  " : "", p->last_error);
}

static void write_indexes(const struct summary *s, struct buf *out)
{
	if (s->index_count > 0)
		buf_printf(out, "\n%-30s %-10s %10s %10s\n", "index", "state", "documents",
			   "failures");
	for (const struct summary_index *ix = s->index; ix < s->index + s->index_count; ix++)
		buf_printf(out, "%-30s %-10s %10.0f %10.0f\n", ix->name, ix->state, ix->documents,
			   ix->failures);
}

static void write_ranking(const char *heading, const struct summary_ranking *r, struct buf *out)
{
	if (r->count > 0)
		buf_printf(out, "\n%-24s %10s %14s\n", heading, "per second", "total");
	for (unsigned i = 0; i < r->count; i++)
		buf_printf(out, "%-24s %10s %14.0f\n", r->row[i].name,
			   number(r->row[i].per_second, "").text, r->row[i].total);
}

void top_frame_write(const struct summary *s, struct buf *out)
{
	write_node(s, out);
	write_waits(s, out);
	write_cross_shard(s, out);
	write_persistence(s, out);
	write_conditions(s, out);
	write_processes(s, out);
	write_last_exits(s, out);
	write_peers(s, out);
	write_indexes(s, out);
	write_ranking("command", &s->commands, out);
	write_ranking("error", &s->errors, out);
}
