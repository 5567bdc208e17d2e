/* The counters are copied while their owners update them, so they are only ever displayed. */
#include "shard_figures.h"

#include "bulkhead/base/clock.h"
#include "bulkhead/ipc/shardpage.h"

#include "shm/segments.h"

enum { SAMPLE_MS = 1000 };

void shard_figures_reset(struct supervisor *sup)
{
	segments_unmap_shard_pages();
	sup->rates = (struct shard_rates){ 0 };
}

static uint64_t count_ops(const struct supervisor *sup, uint32_t shard)
{
	uint64_t ops = node_shard_page(&sup->node, shard)->stats.commands_processed;

	for (uint32_t i = 0; i < sup->node.proxies; i++)
		ops += sup->node.proxy_page[i]->direct_reads[shard];
	return ops;
}

struct shard_figures shard_figures_read(const struct supervisor *sup, uint32_t shard)
{
	const struct shardpage *page = node_shard_page(&sup->node, shard);
	struct shard_figures figures = { .used_memory = page->stats.used_memory,
					 .ops = count_ops(sup, shard),
					 .ops_per_sec = sup->rates.ops_per_sec[shard] };

	figures.keys = shardpage_sum(page, page->keys);
	if (sup->worker[shard].log != 0)
		figures.wal_error = (int)log_words_refusal(&page->log);
	return figures;
}

void shard_figures_tick(struct supervisor *sup)
{
	struct shard_rates *rates = &sup->rates;
	const uint64_t now_ms = clock_mono_ms(), elapsed_ms = now_ms - rates->sampled_ms;

	if (elapsed_ms < SAMPLE_MS)
		return;
	for (uint32_t i = 0; i < sup->node.shards; i++) {
		const uint64_t ops = count_ops(sup, i);
		/* CONFIG RESETSTAT restarts the count. */
		const bool is_valid = rates->sampled_ms != 0 && ops >= rates->ops[i];

		rates->ops_per_sec[i] = is_valid ? (ops - rates->ops[i]) * 1000 / elapsed_ms : 0;
		rates->ops[i] = ops;
	}
	rates->sampled_ms = now_ms;
}
