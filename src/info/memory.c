/* MEMORY, as far as no single key is concerned: sums over the pages of all processes. */

#include "bulkhead/info/totals.h"
#include "bulkhead/resp/writer.h"
#include "info-local.h"

#define MIB (1024.0 * 1024.0)

static double percent(uint64_t part, uint64_t whole)
{
	return whole ? (double)part * 100 / (double)whole : 0;
}

/* ---- STATS ---- */

struct map {
	struct buf *out;
	int resp;
	size_t n;
};

static void put_int(struct map *m, const char *name, uint64_t v)
{
	resp_write_bulk_str(m->out, name);
	resp_write_int(m->out, (int64_t)v);
	m->n++;
}

static void put_double(struct map *m, const char *name, double v)
{
	resp_write_bulk_str(m->out, name);
	resp_write_double(m->out, m->resp, v);
	m->n++;
}

const char *query_memory_stats(const struct query *q)
{
	struct totals t;
	const struct feed_memory feed = info_feed_memory(q->node);
	uint64_t keys = 0;
	struct map m = { .out = q->out, .resp = q->resp };
	size_t at = m.out->len;
	totals_sum(q->node, &t);
	for (unsigned db = 0; db < t.dbs; db++)
		keys += t.keys[db];
	put_int(&m, "peak.allocated", t.used_memory_peak);
	put_int(&m, "total.allocated", t.used_memory);
	put_int(&m, "replication.backlog", t.backlog_record_bytes + feed.backlog_bytes);
	put_int(&m, "clients.slaves", feed.replica_bytes);
	put_int(&m, "clients.normal", t.proxy.client_memory_bytes);
	put_int(&m, "cluster.links", 0);
	put_int(&m, "aof.buffer", 0);
	put_int(&m, "slab.allocated", t.proxy.slab_bytes_used);
	put_int(&m, "overhead.total", t.used_memory - t.shard.used_memory_dataset);
	put_int(&m, "keys.count", keys);
	put_int(&m, "keys.bytes-per-key", keys ? t.shard.used_memory_dataset / keys : 0);
	put_int(&m, "dataset.bytes", t.shard.used_memory_dataset);
	put_double(&m, "dataset.percentage", percent(t.shard.used_memory_dataset, t.used_memory));
	put_double(&m, "peak.percentage", percent(t.used_memory, t.used_memory_peak));
	put_int(&m, "allocator.allocated", t.used_memory);
	put_int(&m, "allocator.active", t.active_bytes);
	put_int(&m, "allocator.resident", t.resident_bytes);
	put_int(&m, "replies.unread", t.shard.reply_bytes);
	put_int(&m, "node.limit", q->node->clock->memory.limit);
	put_int(&m, "node.used", q->node->clock->memory.used);
	if (t.used_memory)
		put_double(&m, "fragmentation", (double)t.resident_bytes / (double)t.used_memory);
	put_int(&m, "fragmentation.bytes",
		t.resident_bytes > t.used_memory ? t.resident_bytes - t.used_memory : 0);
	resp_insert_head(m.out, at, q->resp, '%', m.n);
	return NULL;
}

/* ---- DOCTOR ---- */

static unsigned look(const struct node_view *node, const struct totals *t, struct buf *text)
{
	unsigned found = 0;
	bool is_full = node_memory_room(&node->clock->memory, NODE_FULL_PERCENT) < 0;
	uint64_t limit = node->settings->maxmemory;
	if (limit && t->shard.used_memory_dataset > limit / 100 * 90) {
		buf_printf(text, "- The data takes %.0f %% of maxmemory. At 100 %% %s.\n",
			   percent(t->shard.used_memory_dataset, limit),
			   node->settings->maxmemory_policy == POLICY_NOEVICTION
				   ? "writes are rejected (maxmemory-policy is noeviction)"
				   : "keys are evicted (maxmemory-policy)");
		found++;
	}
	if (limit == 0 && node->clock->memory.limit == 0) {
		buf_append_str(text,
			       "- maxmemory and node-memory are 0: nothing keeps the data from "
			       "taking all memory, and then the kernel kills a process.\n");
		found++;
	}
	if (node_memory_room(&node->clock->memory, NODE_TIGHT_PERCENT) < 0) {
		buf_printf(
			text,
			"- All processes together take %.1f MiB, more than %d %% of node-memory. "
			"The data cannot grow%s.\n",
			(double)node->clock->memory.used / MIB, NODE_TIGHT_PERCENT,
			is_full ? ", and only reads and deletions are accepted" : "");
		found++;
	}
	if (t->resident_bytes > t->used_memory + t->used_memory / 2 &&
	    t->resident_bytes - t->used_memory > 64 << 20) {
		buf_printf(text,
			   "- %.1f MiB of RAM are held beyond what is in use. MEMORY PURGE "
			   "releases free memory.\n",
			   (double)(t->resident_bytes - t->used_memory) / MIB);
		found++;
	}
	if (t->used_memory_peak > t->used_memory + t->used_memory / 2 &&
	    t->used_memory_peak - t->used_memory > 64 << 20) {
		buf_printf(text, "- There was a peak of %.1f MiB, %.1f MiB more than now.\n",
			   (double)t->used_memory_peak / MIB,
			   (double)(t->used_memory_peak - t->used_memory) / MIB);
		found++;
	}
	if (t->proxy.connected_clients &&
	    t->proxy.client_memory_bytes / t->proxy.connected_clients > 200 << 10) {
		buf_printf(text,
			   "- Clients hold %.1f MiB in buffers. CLIENT LIST shows whose (tot-mem); "
			   "client-output-buffer-limit and maxmemory-clients set limits.\n",
			   (double)t->proxy.client_memory_bytes / MIB);
		found++;
	}
	return found;
}

const char *query_memory_doctor(const struct query *q)
{
	struct totals t;
	struct buf text;
	totals_sum(q->node, &t);
	buf_init(&text);
	if (look(q->node, &t, &text) == 0)
		buf_append_str(&text, "No memory problem was found.\n");
	resp_write_verbatim(q->out, q->resp, "txt", text.data, text.len);
	buf_free(&text);
	return NULL;
}

/* ---- MALLOC-STATS ---- */

const char *query_memory_malloc_stats(const struct query *q)
{
	struct buf text;
	buf_init(&text);
	for (unsigned s = 0; s < q->node->shard_count; s++) {
		const struct shard_stats *st = &q->node->shards[s]->stats;
		buf_printf(&text,
			   "shard %u: used %llu dataset %llu peak %llu resident %llu share %llu\n",
			   s, (unsigned long long)st->used_memory,
			   (unsigned long long)st->used_memory_dataset,
			   (unsigned long long)st->used_memory_peak,
			   (unsigned long long)st->resident_bytes,
			   (unsigned long long)st->maxmemory_share);
	}
	for (unsigned i = 0; i < q->node->proxy_count; i++) {
		const struct proxy_stats *st = &q->node->proxies[i]->stats;
		buf_printf(&text,
			   "proxy %u: used %llu peak %llu resident %llu clients %llu slab %llu "
			   "slab-peak %llu\n",
			   q->node->proxies[i]->slot, (unsigned long long)st->used_memory,
			   (unsigned long long)st->used_memory_peak,
			   (unsigned long long)st->resident_bytes,
			   (unsigned long long)st->client_memory_bytes,
			   (unsigned long long)st->slab_bytes_used,
			   (unsigned long long)st->slab_bytes_peak);
	}
	resp_write_verbatim(q->out, q->resp, "txt", text.data, text.len);
	buf_free(&text);
	return NULL;
}
