#include "monitor-local.h"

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

/* Writes the members of *source that `rows` lists. */
#define PUT(rows, source) \
	do { \
		const __typeof__(*(source)) *from = (source); \
		rows(PUT_TEXT, PUT_TEXT, PUT_NUMBER) \
	} while (0)
#define PUT_TEXT(member, ...) json_put_string(out, #member, from->member);
#define PUT_NUMBER(member, ...) put_number(out, #member, from->member);

#define PUT_ARRAY(name, rows, array, count) \
	do { \
		json_begin_array(out, name); \
		for (unsigned i = 0; i < (count); i++) { \
			json_begin_object(out, NULL); \
			PUT(rows, &(array)[i]); \
			json_end_object(out); \
		} \
		json_end_array(out); \
	} while (0)

static void put_process(struct buf *out, const struct summary_process *p)
{
	json_begin_object(out, NULL);
	PUT(SUMMARY_PROCESS, p);
	put_number(out, "keys", p->keys);
	put_load(out, &p->load);
	json_end_object(out);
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
	PUT(SUMMARY_NODE, &summary);
	json_put_bool(out, "impaired", summary.is_impaired);
	json_put_uint(out, "condition_total", summary.condition_total);
	PUT_ARRAY("conditions", SUMMARY_CONDITION, summary.condition, summary.condition_count);
	json_begin_object(out, "search");
	PUT(SUMMARY_SEARCH, &summary.search);
	PUT_ARRAY("index_list", SUMMARY_INDEX, summary.index, summary.index_count);
	json_end_object(out);
	put_number(out, "hit_ratio", summary.hit_ratio);
	put_number(out, "cross_shard_ratio", cross_shard_ratio());
	put_load(out, &summary.load);
	put_ranking(out, "commands", &summary.commands);
	put_ranking(out, "errors", &summary.errors);
	json_begin_array(out, "processes");
	for (unsigned i = 0; i < summary.process_count; i++)
		put_process(out, &summary.process[i]);
	json_end_array(out);
	PUT_ARRAY("primaries", SUMMARY_PRIMARY, summary.primary, summary.primary_count);
	PUT_ARRAY("peers", SUMMARY_PEER, summary.peer, summary.peer_count);
	json_begin_array(out, "history");
	for (uint64_t i = points > HISTORY_POINTS ? points - HISTORY_POINTS : 0; i < points; i++)
		put_point(out, &history[i % HISTORY_POINTS], now_ms);
	json_end_array(out);
	json_end_document(out);
}
