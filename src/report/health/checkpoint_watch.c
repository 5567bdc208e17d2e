#include "health/checkpoint_watch.h"

#include <inttypes.h>

#include "bulkhead/base/log.h"

#include "process/roles.h"

enum {
	STALL_MS = 5000,    /* one operation syncs about 16 MiB */
	TICK_MAX_MS = 1000, /* a longer tick suggests that the whole machine was paused */
};

uint64_t checkpoint_watch_stalled_ms(const struct supervisor *sup, uint32_t shard)
{
	for (int kind = 0; kind < COPIER_KINDS; kind++) {
		const uint64_t waited_ms = sup->checkpoint_watch[shard].waited_ms[kind];

		if (waited_ms >= STALL_MS)
			return waited_ms;
	}
	return 0;
}

static void watch_shard(struct supervisor *sup, uint32_t shard, uint32_t elapsed_ms)
{
	const struct slot *worker = &sup->worker[shard];
	const struct checkpoint_words *words = &node_shard_page(&sup->node, shard)->checkpoint;
	const uint64_t stalled_ms = checkpoint_watch_stalled_ms(sup, shard);
	const bool is_up = worker->policy.state == SLOT_UP;
	struct checkpoint_watch *watch = &sup->checkpoint_watch[shard];

	for (int kind = 0; kind < COPIER_KINDS; kind++) {
		const uint64_t job = is_up ? words->disk_job[kind] : 0;

		if (job == 0 || job != watch->job[kind])
			watch->waited_ms[kind] = 0;
		else if (!worker->is_frozen)
			watch->waited_ms[kind] +=
				elapsed_ms < TICK_MAX_MS ? elapsed_ms : TICK_MAX_MS;
		watch->job[kind] = job;
	}
	const bool is_stalled = checkpoint_watch_stalled_ms(sup, shard) != 0;

	if (is_stalled && stalled_ms == 0)
		log_warn("%s: writing a checkpoint or snapshot is stalled for %d s; check the disk",
			 slot_name(worker), STALL_MS / 1000);
	else if (!is_stalled && stalled_ms != 0 && is_up)
		log_info("%s: the checkpoint or snapshot is making progress again after %" PRIu64
			 " s",
			 slot_name(worker), stalled_ms / 1000);
}

void checkpoint_watch_tick(struct supervisor *sup, uint32_t elapsed_ms)
{
	for (uint32_t i = 0; i < sup->node.shards; i++)
		watch_shard(sup, i, elapsed_ms);
}
