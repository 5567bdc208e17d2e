/* Watches the LSNs in the shard page rather than the system calls of the WAL thread. That costs the
 * worker nothing, and covers every cause: a write, a sync, or a next file that does not arrive.
 * An idle shard moves no LSN, though a checkpoint waits for the thread, so its jobs count too. */
#include "health/wal_watch.h"

#include <inttypes.h>

#include "bulkhead/base/log.h"
#include "bulkhead/ipc/shardpage.h"

#include "process/roles.h"

enum {
	STALL_MS = 5000,    /* appendfsync everysec advances once a second */
	REFUSAL_MS = 10000, /* for which a write waits for room in the WAL before it fails */
	TICK_MAX_MS = 1000, /* a longer tick suggests that the whole machine was paused */
};

uint64_t wal_watch_stalled_ms(const struct supervisor *sup, uint32_t shard)
{
	const uint64_t waited_ms = sup->wal_watch[shard].waited_ms;

	return waited_ms >= STALL_MS ? waited_ms : 0;
}

static void watch_shard(struct supervisor *sup, uint32_t shard, uint32_t elapsed_ms)
{
	const struct slot *worker = &sup->worker[shard];
	const struct log_words *wal = &node_shard_page(&sup->node, shard)->log;
	const uint64_t stalled_ms = wal_watch_stalled_ms(sup, shard);
	const uint64_t committed = wal->committed;
	const uint64_t position =
		sup->node.settings.appendfsync == FSYNC_NO ? wal->written : wal->synced;
	const uint64_t disk_job = wal->disk_job;
	struct wal_watch *watch = &sup->wal_watch[shard];
	const bool is_in_same_job = disk_job != 0 && disk_job == watch->disk_job;

	if (worker->log == 0 || wal->number != worker->log || wal->error != 0 ||
	    worker->policy.state != SLOT_UP) {
		watch->waited_ms = 0; /* there is no WAL, or its trouble is reported elsewhere */
	} else if (position != watch->position || (position >= committed && !is_in_same_job)) {
		if (stalled_ms != 0)
			log_info("%s: the WAL is making progress again after %" PRIu64 " s",
				 slot_name(worker), stalled_ms / 1000);
		watch->waited_ms = 0;
	} else if (!worker->is_frozen) {
		watch->waited_ms += elapsed_ms < TICK_MAX_MS ? elapsed_ms : TICK_MAX_MS;
		if (stalled_ms == 0 && watch->waited_ms >= STALL_MS)
			log_warn("%s: a WAL write or sync is stalled for %d s; new writes are not "
				 "durable, check the disk",
				 slot_name(worker), STALL_MS / 1000);
	}
	watch->position = position;
	watch->disk_job = disk_job;
}

void wal_watch_tick(struct supervisor *sup, uint32_t elapsed_ms)
{
	bool is_stalled = false;

	for (uint32_t i = 0; i < sup->node.shards; i++) {
		watch_shard(sup, i, elapsed_ms);
		is_stalled |= sup->wal_watch[i].waited_ms >= REFUSAL_MS;
	}
	if (sup->node.clock_page->is_wal_stalled != is_stalled)
		sup->node.clock_page->is_wal_stalled = is_stalled;
}
