/* The order of cross-shard transactions (PROTOCOLS 3). */
#ifndef BULKHEAD_WORKER_CROSSSHARD_ORDER_H
#define BULKHEAD_WORKER_CROSSSHARD_ORDER_H

#include "worker.h"

enum advance_result { ADVANCE_DONE, ADVANCE_BLOCKED, ADVANCE_AT_BATCH };
/* Runs every multi with a key up to `key` that involves this shard, in key order. Stops at
 * a batch, which its link's own turn runs. */
enum advance_result order_advance(struct worker *w, uint64_t key);
/* After ADVANCE_AT_BATCH: processes the marker at the head of l if its batch is next. Returns false
 * if it is not. */
bool order_take_marker(struct worker *w, struct link *l, const struct request_head *head,
		       uint64_t position);
/* Returns the link whose multi or batch has the smallest key of those seen so far, or NULL. */
struct link *order_next_link(struct worker *w);
/* Reports proxies that stay in the middle of a publication for worker-stall-ms while somebody waits
 * for them. Called by the timer, `elapsed_ms` after the last time. */
void order_watch(struct worker *w, unsigned elapsed_ms);

#endif
