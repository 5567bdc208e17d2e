#include "memory/history.h"

#include "bulkhead/crdt/replica.h"
#include "bulkhead/store/memory.h"
#include "bulkhead/store/upkeep.h"
#include "worker.h"

enum {
	/* Dropping begins 1/n below a limit, since a full shard cannot drop the others' history. */
	NEAR_SHARE = 8,
	EXPIRE_STEP_US = 500,
	RETRY_MS = 10, /* after a step that found little */
};

static bool is_near_limit(const struct worker *w)
{
	const struct shard *sh = &w->shard;
	uint64_t bytes = memory_data_bytes(sh);
	return w->is_full ||
	       (sh->maxmemory != 0 && bytes + w->settings.maxmemory / NEAR_SHARE > sh->maxmemory) ||
	       (sh->node_limit != 0 && bytes + bytes / NEAR_SHARE > sh->node_limit);
}

bool history_make_room(struct worker *w)
{
	struct replication *r = &w->replication;
	struct shard *sh = &w->shard;
	if (r->replica == NULL || !is_near_limit(w) || !replica_note_shortage(r->replica) ||
	    !memory_is_over(sh) || sh->now_ms - r->little_history_ms < RETRY_MS)
		return false;
	uint64_t before = memory_data_bytes(sh);
	bool has_more = !sh->expire_is_off && expire_cycle(sh, 1, EXPIRE_STEP_US);
	has_more |= replica_maintain(r->replica);
	has_more &= memory_data_bytes(sh) < before || lazyfree_pending(sh) > 0;
	r->little_history_ms = has_more || !memory_is_over(sh) ? 0 : sh->now_ms;
	return has_more;
}
