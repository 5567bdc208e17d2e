/* The shard's part in a save or an export that does not use the WAL (ADR 37, 68). */
#ifndef BULKHEAD_WORKER_CHECKPOINT_SNAPSHOT_H
#define BULKHEAD_WORKER_CHECKPOINT_SNAPSHOT_H

#include "worker.h"

/* These three are as in saver.h. */
void snapshot_prepare(struct worker *w);
bool snapshot_turn(struct worker *w);
bool snapshot_has_news(void);
/* Returns true from the order until the cut. A shard can be copied only once at a time, so no
 * checkpoint may be copied meanwhile. */
bool snapshot_needs_shard(void);
/* CONTROL_SNAPSHOT or CONTROL_SNAPSHOT_END; takes the descriptor. It only records the order, so it
 * may be called inside a transaction. */
void snapshot_told(struct control_message *msg);
/* After each cross-shard request: if that was the cut, ends the snapshot. */
void snapshot_check_cut(struct worker *w);

#endif
