#include "report.h"

#include <math.h>
#include <stdint.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/json.h"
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

	snapshot_load(&now, metrics->data, metrics->len);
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

/* ---- JSON ---- */

/* Rounds to what the page can show, which keeps the history short. */
static void put_number(struct buf *out, const char *name, double value)
{
	if (value < 100)
		json_put_double(out, name, value, 4);
	else
		json_put_double(out, name, round(value), 15);
}

static void put_load(struct buf *out, const struct summary_load *load)
{
	put_number(out, "per_second", load->per_second);
	put_number(out, "p50_s", load->p50_s);
	put_number(out, "p99_s", load->p99_s);
}

static void put_process(struct buf *out, const struct summary_process *p)
{
	json_begin_object(out, NULL);
	json_put_string(out, "role", p->role);
	json_put_string(out, "slot", p->slot);
	json_put_string(out, "state", p->state);
	json_put_string(out, "last_exit", p->last_exit);
	put_number(out, "uptime_s", p->uptime_s);
	put_number(out, "restarts", p->restarts);
	put_number(out, "deaths", p->deaths);
	put_number(out, "keys", p->keys);
	put_number(out, "bytes", p->bytes);
	put_number(out, "cpu", p->cpu);
	put_load(out, &p->load);
	json_end_object(out);
}

static void put_peer(struct buf *out, const struct summary_peer *p)
{
	json_begin_object(out, NULL);
	json_put_string(out, "address", p->address);
	json_put_string(out, "node", p->node);
	json_put_string(out, "state", p->state);
	json_put_string(out, "last_error", p->last_error);
	put_number(out, "lag_s", p->lag_s);
	put_number(out, "lag_bytes", p->lag_bytes);
	json_end_object(out);
}

static void put_primaries(struct buf *out)
{
	json_begin_array(out, "primaries");
	for (unsigned i = 0; i < summary.primary_count; i++) {
		const struct summary_primary *p = &summary.primary[i];

		json_begin_object(out, NULL);
		json_put_string(out, "node", p->node);
		json_put_string(out, "reason", p->reason);
		put_number(out, "partitions", p->partitions);
		put_number(out, "age_s", p->age_s);
		json_end_object(out);
	}
	json_end_array(out);
}

static void put_ranking(struct buf *out, const char *name, const struct summary_ranking *r)
{
	json_begin_array(out, name);
	for (unsigned i = 0; i < r->count; i++) {
		json_begin_object(out, NULL);
		json_put_string(out, "name", r->row[i].name);
		put_number(out, "per_second", r->row[i].per_second);
		put_number(out, "total", r->row[i].total);
		json_end_object(out);
	}
	json_end_array(out);
}

static void put_conditions(struct buf *out)
{
	json_put_uint(out, "condition_total", summary.condition_total);
	json_begin_array(out, "conditions");
	for (unsigned i = 0; i < summary.condition_count; i++) {
		json_begin_object(out, NULL);
		json_put_string(out, "condition", summary.condition[i].name);
		json_put_string(out, "severity", summary.condition[i].severity);
		json_put_string(out, "text", summary.condition[i].text);
		json_end_object(out);
	}
	json_end_array(out);
}

static void put_persistence(struct buf *out, const struct summary_persistence *p)
{
	put_number(out, "wal_unsynced_bytes", p->wal_unsynced_bytes);
	put_number(out, "checkpoint_age_s", p->checkpoint_age_s);
	put_number(out, "archive_waiting_bytes", p->archive_waiting_bytes);
	put_number(out, "archive_age_s", p->archive_age_s);
}

static void put_search(struct buf *out, const struct summary_search *s)
{
	json_begin_object(out, "search");
	put_number(out, "indexes", s->indexes);
	put_number(out, "documents", s->documents);
	put_number(out, "bytes", s->bytes);
	put_number(out, "indexed_percent", s->indexed_percent);
	put_number(out, "unlinked_vectors", s->unlinked_vectors);
	json_begin_array(out, "index_list");
	for (unsigned i = 0; i < summary.index_count; i++) {
		json_begin_object(out, NULL);
		json_put_string(out, "name", summary.index[i].name);
		json_put_string(out, "state", summary.index[i].state);
		put_number(out, "documents", summary.index[i].documents);
		put_number(out, "failures", summary.index[i].failures);
		json_end_object(out);
	}
	json_end_array(out);
	json_end_object(out);
}

static void put_point(struct buf *out, const struct point *p, uint64_t now_ms)
{
	json_begin_object(out, NULL);
	put_number(out, "age_ms", (double)(now_ms - p->at_ms));
	put_load(out, &p->load);
	put_number(out, "lag_s", p->lag_s);
	put_number(out, "restarts", p->restarts);
	json_begin_array(out, "process_p99_s");
	for (unsigned i = 0; i < summary.process_count; i++)
		put_number(out, NULL, p->p99_s[i]);
	json_end_array(out);
	json_end_object(out);
}

static double cross_shard_ratio(void)
{
	double sum = 0;

	for (unsigned kind = 0; kind < REQUEST_CLASSES; kind++)
		sum += summary.cross_shard_ratio[kind];
	return sum;
}

void report_write_json(struct buf *out)
{
	uint64_t now_ms = clock_mono_ms();

	json_begin_object(out, NULL);
	json_put_string(out, "state", summary.state);
	json_put_bool(out, "impaired", summary.is_impaired);
	json_put_string(out, "role", summary.role);
	json_put_string(out, "version", summary.version);
	put_number(out, "node_id", summary.node_id);
	put_conditions(out);
	put_persistence(out, &summary.persistence);
	put_search(out, &summary.search);
	put_number(out, "uptime_s", summary.uptime_s);
	put_number(out, "clients", summary.clients);
	put_number(out, "keys", summary.keys);
	put_number(out, "memory_bytes", summary.memory_bytes);
	put_number(out, "memory_limit_bytes", summary.memory_limit_bytes);
	put_number(out, "hit_ratio", summary.hit_ratio);
	put_number(out, "cross_shard_ratio", cross_shard_ratio());
	put_load(out, &summary.load);
	put_ranking(out, "commands", &summary.commands);
	put_ranking(out, "errors", &summary.errors);
	json_begin_array(out, "processes");
	for (unsigned i = 0; i < summary.process_count; i++)
		put_process(out, &summary.process[i]);
	json_end_array(out);
	put_primaries(out);
	json_begin_array(out, "peers");
	for (unsigned i = 0; i < summary.peer_count; i++)
		put_peer(out, &summary.peer[i]);
	json_end_array(out);
	json_begin_array(out, "history");
	for (uint64_t i = points > HISTORY_POINTS ? points - HISTORY_POINTS : 0; i < points; i++)
		put_point(out, &history[i % HISTORY_POINTS], now_ms);
	json_end_array(out);
	json_end_document(out);
}
