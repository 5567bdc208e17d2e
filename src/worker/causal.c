#include "causal.h"

#include "bulkhead/ipc/region.h"
#include "blocking/waiters.h"
#include "crossshard/order.h"
#include "memory/room.h"
#include "wal/log.h"

enum { STAGING_KEEP_BYTES = 1 << 20 };

static void apply(struct worker *w)
{
	uint64_t bytes = w->page->round.bytes;
	log_note_arrival(w);
	round_apply(w->replication.replica, &w->replication.out, worker_beat);
	if (!w->page->round.is_in_use)
		log_release(w); /* the next round may be another shard's alone */
	replication_send(w);
	w->hold.cut_position = w->page->replica.end;
	upkeep_look_at_pause(w); /* the round may have moved the fence */
	if (bytes > STAGING_KEEP_BYTES)
		(void)region_punch(w->page, SHARDPAGE_STAGING_OFFSET, SHARDPAGE_STAGING_BYTES);
	upkeep_publish_memory(w);
	if (waiters_are_ready(w) && !waiters_are_stuck(w))
		waiters_serve_ready(w);
}

bool causal_advance(struct worker *w, const struct link *l)
{
	uint64_t key;
	enum round_state state = round_check(w->replication.replica, &key);
	if (state != ROUND_DECIDED)
		return state == ROUND_UNDECIDED;
	enum advance_result result = order_advance(w, key);
	if (result == ADVANCE_DONE)
		apply(w);
	return result == ADVANCE_DONE || (result == ADVANCE_AT_BATCH && l == order_next_link(w));
}
