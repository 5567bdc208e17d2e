#include "report.h"

#include <math.h>
#include <stdint.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/metrics/summary.h"

enum { HISTORY_POINTS = 300 };

struct point {
	uint64_t at_ms; /* monotonic */
	struct summary_load load;
	double lag_s, restarts; /* of the peer with the largest lag; of all processes */
	float p99_s[SUMMARY_PROCESSES_MAX];
};

static struct snapshot previous;
static struct summary summary;
static struct point history[HISTORY_POINTS];
static uint64_t points; /* ever added */

void report_sample(const struct buf *metrics)
{
	struct point *p = &history[points++ % HISTORY_POINTS];
	struct snapshot now = { 0 };

	snapshot_parse(&now, metrics->data, metrics->len);
	summary_make(&now, &previous, &summary);
	snapshot_fini(&previous);
	previous = now;
	*p = (struct point){ .at_ms = clock_mono_ms(), .load = summary.load, .lag_s = NAN };
	for (unsigned i = 0; i < summary.peer_count; i++)
		p->lag_s = fmax(p->lag_s, summary.peer[i].lag_s);
	for (unsigned i = 0; i < summary.process_count; i++) {
		p->restarts += summary.process[i].restarts;
		p->p99_s[i] = (float)summary.process[i].load.p99_s;
	}
}

/* ---- JSON. Every value is followed by a comma, which end() removes from the last. ---- */

static void put_name(struct buf *out, const char *name)
{
	if (name)
		buf_printf(out, "\"%s\":", name);
}

static void begin(struct buf *out, const char *name, const char *bracket)
{
	put_name(out, name);
	buf_append_str(out, bracket);
}

static void end(struct buf *out, const char *bracket)
{
	out->len -= out->data[out->len - 1] == ',';
	buf_printf(out, "%s,", bracket);
}

static void put_number(struct buf *out, const char *name, double value)
{
	put_name(out, name);
	if (isfinite(value))
		buf_printf(out, "%.*g,", value < 100 ? 4 : 15, value < 100 ? value : round(value));
	else
		buf_append_str(out, "null,");
}

static void put_text(struct buf *out, const char *name, const char *value)
{
	put_name(out, name);
	buf_append_str(out, "\"");
	for (; *value; value++) /* label values are printable ASCII */
		buf_printf(out, "%s%c", *value == '"' || *value == '\\' ? "\\" : "", *value);
	buf_append_str(out, "\",");
}

static void put_load(struct buf *out, const struct summary_load *load)
{
	put_number(out, "per_second", load->per_second);
	put_number(out, "p50_s", load->p50_s);
	put_number(out, "p99_s", load->p99_s);
}

static void put_process(struct buf *out, const struct summary_process *p)
{
	begin(out, NULL, "{");
	put_text(out, "role", p->role);
	put_text(out, "slot", p->slot);
	put_text(out, "state", p->state);
	put_text(out, "last_exit", p->last_exit);
	put_number(out, "uptime_s", p->uptime_s);
	put_number(out, "restarts", p->restarts);
	put_number(out, "deaths", p->deaths);
	put_number(out, "keys", p->keys);
	put_number(out, "bytes", p->bytes);
	put_number(out, "cpu", p->cpu);
	put_load(out, &p->load);
	end(out, "}");
}

static void put_peer(struct buf *out, const struct summary_peer *p)
{
	begin(out, NULL, "{");
	put_text(out, "address", p->address);
	put_text(out, "node", p->node);
	put_text(out, "state", p->state);
	put_text(out, "last_error", p->last_error);
	put_number(out, "lag_s", p->lag_s);
	put_number(out, "lag_bytes", p->lag_bytes);
	end(out, "}");
}

static void put_ranking(struct buf *out, const char *name, const struct summary_ranking *r)
{
	begin(out, name, "[");
	for (unsigned i = 0; i < r->count; i++) {
		begin(out, NULL, "{");
		put_text(out, "name", r->row[i].name);
		put_number(out, "per_second", r->row[i].per_second);
		put_number(out, "total", r->row[i].total);
		end(out, "}");
	}
	end(out, "]");
}

static void put_point(struct buf *out, const struct point *p, uint64_t now_ms)
{
	begin(out, NULL, "{");
	put_number(out, "age_ms", (double)(now_ms - p->at_ms));
	put_load(out, &p->load);
	put_number(out, "lag_s", p->lag_s);
	put_number(out, "restarts", p->restarts);
	begin(out, "process_p99_s", "[");
	for (unsigned i = 0; i < summary.process_count; i++)
		put_number(out, NULL, p->p99_s[i]);
	end(out, "]");
	end(out, "}");
}

void report_write_json(struct buf *out)
{
	uint64_t now_ms = clock_mono_ms();

	begin(out, NULL, "{");
	put_text(out, "state", summary.state);
	put_text(out, "version", summary.version);
	put_number(out, "uptime_s", summary.uptime_s);
	put_number(out, "clients", summary.clients);
	put_number(out, "keys", summary.keys);
	put_number(out, "memory_bytes", summary.memory_bytes);
	put_number(out, "memory_limit_bytes", summary.memory_limit_bytes);
	put_number(out, "hit_ratio", summary.hit_ratio);
	put_load(out, &summary.load);
	put_ranking(out, "commands", &summary.commands);
	put_ranking(out, "errors", &summary.errors);
	begin(out, "processes", "[");
	for (unsigned i = 0; i < summary.process_count; i++)
		put_process(out, &summary.process[i]);
	end(out, "]");
	begin(out, "peers", "[");
	for (unsigned i = 0; i < summary.peer_count; i++)
		put_peer(out, &summary.peer[i]);
	end(out, "]");
	begin(out, "history", "[");
	for (uint64_t i = points > HISTORY_POINTS ? points - HISTORY_POINTS : 0; i < points; i++)
		put_point(out, &history[i % HISTORY_POINTS], now_ms);
	end(out, "]");
	end(out, "}");
	out->data[out->len - 1] = '\n';
}
