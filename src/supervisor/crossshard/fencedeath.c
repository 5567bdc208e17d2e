/* Operations over several shards whose home died: the supervisor decides for it, because a home
 * that is held has no successor who could. */
#include "crossshard/crossshard-local.h"

#include <sysexits.h>

#include "bulkhead/base/log.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/doorbell.h"
#include "bulkhead/ipc/region.h"
#include "bulkhead/ipc/shardpage.h"

#include "process/process-local.h"

void fencedeath_settle(struct slot *worker)
{
	struct supervisor *sup = worker->sup;
	struct shardpage *page =
		region_map(sup->segments.shard[worker->index].page, 0, SHARDPAGE_UNDO_OFFSET, true);
	bool is_usable, is_aborted;

	/* The page has one writer at a time. */
	BH_ASSERT(worker->pid == 0 || worker->is_reaped);
	if (!page)
		fatal(EX_OSERR, "cannot map the page of shard %u: %m", worker->index);
	is_usable = page->magic == SHARDPAGE_MAGIC && page->abi == BH_ABI;
	is_aborted = is_usable && fence_settle_dead(&page->fence) != 0;
	region_unmap(page, SHARDPAGE_UNDO_OFFSET);
	if (!is_aborted)
		return;
	log_info("%s: the cross-shard transaction it coordinated was rolled back",
		 slot_label(worker));
	for (uint32_t i = 0; i < sup->node.shards; i++) {
		if (i != worker->index)
			doorbell_kick(sup->segments.shard[i].bell);
	}
}
