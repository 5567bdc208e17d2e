/* The shard's part in a save without a WAL (ADR 37). */
#ifndef BULKHEAD_WORKER_CHECKPOINT_SNAPSHOT_H
#define BULKHEAD_WORKER_CHECKPOINT_SNAPSHOT_H

#include "worker.h"

/* These three are as in saver.h. */
void snapshot_prepare(struct worker *w);
bool snapshot_turn(struct worker *w);
bool snapshot_has_news(void);
/* CONTROL_SNAPSHOT or CONTROL_SNAPSHOT_END; takes the descriptor. It only records the order, so it
 * may be called inside a transaction. */
void snapshot_told(struct worker *w, struct control_message *msg);
/* After each cross-shard request: if that was the cut, ends the snapshot. */
void snapshot_check_cut(struct worker *w);

#endif
