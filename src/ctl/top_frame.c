#include "top_frame.h"

#include <math.h>
#include <stdio.h>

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

	buf_printf(out, "%s, up %lu:%02lu:%02lu, %.0f clients, %.0f keys, memory %s", s->state,
		   up_s / 3600, up_s / 60 % 60, up_s % 60, s->clients, s->keys,
		   bytes(s->memory_bytes).text);
	if (s->memory_limit_bytes > 0)
		buf_printf(out, " of %s", bytes(s->memory_limit_bytes).text);
	buf_printf(out, "\nops/s %s, p50 %s, p99 %s, hit rate %s\n",
		   number(s->load.per_second, "").text, duration(s->load.p50_s).text,
		   duration(s->load.p99_s).text, number(100 * s->hit_ratio, "%").text);
}

static void write_processes(const struct summary *s, struct buf *out)
{
	buf_printf(out, "\n%-9s %-8s %10s %7s %4s %8s %7s %7s %8s  %s\n", "process", "state",
		   "keys", "memory", "CPU", "ops/s", "p50", "p99", "restarts", "last exit");
	for (const struct summary_process *p = s->process; p < s->process + s->process_count; p++) {
		char name[2 * SUMMARY_WORD_MAX];

		snprintf(name, sizeof(name), "%.16s %.16s", p->role, p->slot);
		buf_printf(out, "%-9s %-8s %10s %7s %4s %8s %7s %7s %8.0f%s%s\n", name, p->state,
			   number(p->keys, "").text, bytes(p->bytes).text,
			   number(100 * p->cpu, "%").text, number(p->load.per_second, "").text,
			   duration(p->load.p50_s).text, duration(p->load.p99_s).text, p->restarts,
			   p->last_exit[0] ? "  " : "", p->last_exit);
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
	write_processes(s, out);
	write_peers(s, out);
	write_ranking("command", &s->commands, out);
	write_ranking("error", &s->errors, out);
}
