/* LATENCY HISTOGRAM, over the pages of all processes. */
#include "bulkhead/info/totals.h"
#include "bulkhead/resp/writer.h"
#include "info-local.h"

/* One command's calls by microseconds, cumulative; false if it has not been called. Of the powers
 * of two those are shown that add calls to the one before, as in Redis. */
static bool write_histogram(const struct query *q, const struct command *cmd)
{
	struct buf *out = q->out;
	const int resp = q->resp;
	uint64_t buckets[LATENCY_BUCKETS], calls = 0, sum = 0, shown = 0;
	size_t n = 0, at;
	totals_latency(q->node, cmd->id, buckets);
	for (unsigned b = 0; b < LATENCY_BUCKETS; b++)
		calls += buckets[b];
	if (calls == 0)
		return false;
	resp_write_bulk_str(out, cmd->name);
	resp_write_map_head(out, resp, 2);
	resp_write_bulk_str(out, "calls");
	resp_write_int(out, (int64_t)calls);
	resp_write_bulk_str(out, "histogram_usec");
	at = out->len;
	for (unsigned b = 0; b < LATENCY_BUCKETS; b++) {
		uint64_t top = latency_bucket_top(b);
		sum += buckets[b];
		if ((top & (top - 1)) != 0 || sum == shown)
			continue;
		resp_write_int(out, (int64_t)top);
		resp_write_int(out, (int64_t)sum);
		shown = sum;
		n++;
	}
	resp_insert_head(out, at, resp, '%', n);
	return true;
}

/* A container stands for its subcommands. */
static size_t write_histograms(const struct query *q, const struct command *wanted)
{
	size_t n = 0;
	for (unsigned id = 0; id < COMMAND__COUNT; id++) {
		const struct command *cmd = &command_table[id];
		bool fits = !wanted || cmd == wanted || cmd->parent == wanted->id;
		if (fits && !(cmd->flags & CMD_INTERNAL))
			n += write_histogram(q, cmd);
	}
	return n;
}

const char *query_latency_histogram(const struct query *q)
{
	const struct arg *argv = q->argv;
	struct buf *out = q->out;
	size_t at = out->len, n = 0;
	bool is_named[COMMAND__COUNT] = { 0 }; /* the reply is a map */
	if (q->argc == 2)
		n = write_histograms(q, NULL);
	for (uint32_t i = 2; i < q->argc; i++) {
		const struct command *cmd = command_by_name((const char *)argv[i].ptr, argv[i].len);
		if (!cmd || is_named[cmd->id])
			continue;
		is_named[cmd->id] = true;
		n += write_histograms(q, cmd);
	}
	resp_insert_head(out, at, q->resp, '%', n);
	return NULL;
}
