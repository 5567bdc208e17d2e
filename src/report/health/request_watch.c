#include "health/request_watch.h"

#include <inttypes.h>

#include "bulkhead/base/log.h"
#include "bulkhead/ipc/fence.h"
#include "bulkhead/ipc/shardpage.h"

#include "process/roles.h"

enum {
	HELD_MS = 3000,     /* below the 5 s after which many clients give up */
	TICK_MAX_MS = 1000, /* a longer tick suggests that the whole machine was paused */
};

uint64_t request_watch_held_ms(const struct supervisor *sup, uint32_t shard)
{
	const uint64_t held_ms = sup->request_watch[shard].held_ms;

	return held_ms >= HELD_MS ? held_ms : 0;
}

/* A participant that has not been asked to run anything has no open request. */
static bool is_in_request(const struct shardpage *page)
{
	const enum fence_state state = fence_state_of(fence_ready(&page->fence));

	return page->open_link != UINT64_MAX || state == FENCE_READY || state == FENCE_PREPARED;
}

static void watch_shard(struct supervisor *sup, uint32_t shard, uint32_t elapsed_ms)
{
	const struct slot *worker = &sup->worker[shard];
	const struct shardpage *page = node_shard_page(&sup->node, shard);
	const uint64_t held_ms = request_watch_held_ms(sup, shard);
	const uint64_t loop_turns = page->stats.loop_turns;
	struct request_watch *watch = &sup->request_watch[shard];

	if (worker->policy.state != SLOT_UP || worker->is_frozen) {
		watch->held_ms = 0; /* it is reported as a process that is not up */
	} else if (loop_turns != watch->loop_turns || !is_in_request(page)) {
		if (held_ms != 0)
			log_info("%s: the long request has ended after %" PRIu64 " s",
				 slot_name(worker), held_ms / 1000);
		watch->held_ms = 0;
	} else {
		watch->held_ms += elapsed_ms < TICK_MAX_MS ? elapsed_ms : TICK_MAX_MS;
		if (held_ms == 0 && watch->held_ms >= HELD_MS)
			log_warn("%s: one request has held the shard for %d s; other requests wait",
				 slot_name(worker), HELD_MS / 1000);
	}
	watch->loop_turns = loop_turns;
	saturation_note(&watch->saturation, page->stats.cpu_user_us + page->stats.cpu_sys_us,
			elapsed_ms);
}

void request_watch_tick(struct supervisor *sup, uint32_t elapsed_ms)
{
	for (uint32_t i = 0; i < sup->node.shards; i++)
		watch_shard(sup, i, elapsed_ms);
}
