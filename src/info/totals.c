/* Each process counts in its own page, so a sum is a walk over the pages. They change meanwhile, so
 * the results need not be consistent with each other. */
#include "bulkhead/info/totals.h"

#include <string.h>

#include "bulkhead/command/table.h"
#include "bulkhead/info/error_codes.h"
#include "bulkhead/ipc/searchpage.h"

/* struct proxy_stats consists of counters only. */
_Static_assert(sizeof(struct proxy_stats) % sizeof(uint64_t) == 0, "an array of counters");

static void add_proxy_stats(struct proxy_stats *sum, const struct proxy_stats *one)
{
	uint64_t *to = (uint64_t *)sum;
	const uint64_t *from = (const uint64_t *)one;
	for (size_t i = 0; i < sizeof(*sum) / sizeof(*to); i++)
		to[i] += from[i];
}

/* A ring takes about as much memory as its records. */
static void add_backlog(struct totals *sum, const struct replica_words *ring)
{
	uint64_t size = ring->size, begin = ring->begin, end = ring->committed;
	sum->backlog_size += size;
	sum->backlog_record_bytes += end > begin ? end - begin : 0;
}

void totals_sum(const struct node_view *node, struct totals *out)
{
	memset(out, 0, offsetof(struct totals, keys));
	for (unsigned i = 0; i < node->proxy_count; i++)
		add_proxy_stats(&out->proxy, &node->proxies[i]->stats);
	if (node->omits_proxy_counts)
		out->proxy.keyspace_hits = out->proxy.keyspace_misses = 0;
	for (unsigned s = 0; s < node->shard_count; s++) {
		const struct shardpage *page = node->shards[s];
#define X(member) out->shard.member += page->stats.member;
		SHARD_TOTALS(X)
#undef X
		add_backlog(out, &page->replica);
		const unsigned dbs = shardpage_dbs(page);
		for (; out->dbs < dbs; out->dbs++)
			out->keys[out->dbs] = out->expires[out->dbs] = out->subexpires[out->dbs] =
				0;
		for (unsigned db = 0; db < dbs; db++) {
			out->keys[db] += page->keys[db];
			out->expires[db] += page->expires[db];
			out->subexpires[db] += page->subexpires[db];
		}
	}
	if (node->search) { /* the indexes count as data */
		const uint64_t indexes = node->search->index_bytes,
			       heap = node->search->memory_bytes;
		const uint64_t all = heap > indexes ? heap : indexes;
		out->shard.used_memory_dataset += indexes;
		out->shard.used_memory += all;
		out->shard.active_bytes += all;
		out->shard.resident_bytes += all;
	}
	out->used_memory = out->proxy.used_memory + out->shard.used_memory;
	out->used_memory_peak = out->proxy.used_memory_peak + out->shard.used_memory_peak;
	if (out->used_memory_peak < out->used_memory)
		out->used_memory_peak = out->used_memory;
	out->active_bytes = out->proxy.used_memory + out->shard.active_bytes;
	out->resident_bytes = out->proxy.resident_bytes + out->shard.resident_bytes;
}

static void sum_command(const struct node_view *node, unsigned id, struct command_counter *out)
{
	uint64_t extra = 0;
	*out = (struct command_counter){ 0 };
	for (unsigned i = node->omits_proxy_counts ? node->proxy_count : 0;
	     i < node->proxy_count + node->shard_count; i++) {
		const struct command_counter *c =
			i < node->proxy_count
				? &node->proxies[i]->commands[id]
				: &node->shards[i - node->proxy_count]->stats.commands[id];
		out->calls += c->calls;
		out->usec += c->usec;
		out->rejected += c->rejected;
		out->failed += c->failed;
		if (i < node->proxy_count)
			extra += node->proxies[i]->extra_parts[id];
	}
	/* Parts that are under way have not been counted by their shards yet. */
	out->calls = out->calls > extra ? out->calls - extra : 0;
}

/* A proxy counts the calls of EXEC, but the workers run it, and count its time, as shard_exec. */
void totals_command(const struct node_view *node, unsigned id, struct command_counter *out)
{
	struct command_counter on_shards;
	sum_command(node, id, out);
	if (id != COMMAND_exec)
		return;
	sum_command(node, COMMAND_shard_exec, &on_shards);
	out->usec += on_shards.usec;
}

static void add_latency(const struct node_view *node, unsigned id, uint64_t *buckets)
{
	for (unsigned b = 0; b < LATENCY_BUCKETS; b++) {
		for (unsigned i = 0; i < node->proxy_count && !node->omits_proxy_counts; i++)
			buckets[b] += node->proxies[i]->latency[id][b];
		for (unsigned s = 0; s < node->shard_count; s++)
			buckets[b] += node->shards[s]->stats.latency[id][b];
	}
}

void totals_latency(const struct node_view *node, unsigned id, uint64_t buckets[LATENCY_BUCKETS])
{
	memset(buckets, 0, LATENCY_BUCKETS * sizeof(*buckets));
	add_latency(node, id, buckets);
	if (id == COMMAND_exec)
		add_latency(node, COMMAND_shard_exec, buckets);
}

struct error_counter *totals_error_counter(struct error_counter *table, size_t max,
					   const char *code, size_t n)
{
	for (size_t i = 0; i < max; i++) {
		struct error_counter *e = &table[i];
		if (e->code[0] == 0) {
			if (i >= ERROR_CODES_SHARED && !error_code_is_builtin(code, n))
				return NULL;
			memcpy(e->code, code, n);
			return e;
		}
		if (strnlen(e->code, sizeof(e->code)) == n && memcmp(e->code, code, n) == 0)
			return e;
	}
	return NULL;
}

size_t totals_errors(const struct node_view *node, struct error_counter *out, size_t max)
{
	size_t used = 0;
	memset(out, 0, max * sizeof(*out));
	for (unsigned i = 0; i < node->proxy_count; i++) {
		for (unsigned k = 0; k < ERROR_CODES_MAX; k++) {
			const struct error_counter *e = &node->proxies[i]->errors[k];
			size_t n = strnlen(e->code, sizeof(e->code) - 1);
			struct error_counter *sum =
				n && e->count ? totals_error_counter(out, max, e->code, n) : NULL;
			if (sum)
				sum->count += e->count;
		}
	}
	while (used < max && out[used].code[0])
		used++;
	return used;
}
