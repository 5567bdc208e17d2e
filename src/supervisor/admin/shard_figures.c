/* The counters are copied while their owners update them, so they are only ever displayed. */
#include "admin/shard_figures.h"

#include <string.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/ipc/shardpage.h"

#include "supervisor.h"

enum { SAMPLE_MS = 1000 };

static void copy_from_page(int fd, size_t offset, void *dst, size_t bytes)
{
	if (pread(fd, dst, bytes, (off_t)offset) != (ssize_t)bytes)
		memset(dst, 0, bytes);
}

#define COPY_FIELD(fd, field, dst) \
	copy_from_page(fd, offsetof(struct shardpage, field), &(dst), sizeof(dst))

static uint64_t count_ops(const struct supervisor *sup, uint32_t shard)
{
	uint64_t ops;

	COPY_FIELD(sup->segments.shard[shard].page_ro, stats.commands_processed, ops);
	for (uint32_t i = 0; i < sup->proxies; i++)
		ops += sup->segments.proxy[i].page_map->direct_reads[shard];
	return ops;
}

struct shard_figures shard_figures_read(const struct supervisor *sup, uint32_t shard)
{
	const int fd = sup->segments.shard[shard].page_ro;
	struct shard_figures figures = { .ops = count_ops(sup, shard),
					 .ops_per_sec = sup->rates.ops_per_sec[shard] };
	uint64_t keys[BH_DBS];

	COPY_FIELD(fd, keys, keys);
	for (unsigned db = 0; db < BH_DBS; db++)
		figures.keys += keys[db];
	COPY_FIELD(fd, stats.used_memory, figures.used_memory);
	if (sup->worker[shard].log != 0) {
		COPY_FIELD(fd, log.error, figures.wal_error);
		if (figures.wal_error == 0)
			COPY_FIELD(fd, log.others_error, figures.wal_error);
	}
	return figures;
}

void shard_figures_tick(struct supervisor *sup)
{
	struct shard_rates *rates = &sup->rates;
	const uint64_t now_ms = clock_mono_ms(), elapsed_ms = now_ms - rates->sampled_ms;

	if (elapsed_ms < SAMPLE_MS)
		return;
	for (uint32_t i = 0; i < sup->shards; i++) {
		const uint64_t ops = count_ops(sup, i);
		/* CONFIG RESETSTAT restarts the count. */
		const bool is_valid = rates->sampled_ms != 0 && ops >= rates->ops[i];

		rates->ops_per_sec[i] = is_valid ? (ops - rates->ops[i]) * 1000 / elapsed_ms : 0;
		rates->ops[i] = ops;
	}
	rates->sampled_ms = now_ms;
}
