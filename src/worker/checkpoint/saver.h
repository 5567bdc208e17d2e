/* Checkpoints. With the WAL disabled, these functions drive snapshots instead. */
#ifndef BULKHEAD_WORKER_CHECKPOINT_SAVER_H
#define BULKHEAD_WORKER_CHECKPOINT_SAVER_H

#include "worker.h"

/* Before the sandbox: begins the thread that writes them. */
void saver_prepare(struct worker *w);
/* Between transactions, once a turn: goes on with the checkpoint under way, for a fraction of a
 * millisecond at most. False: there is nothing to do now. */
bool saver_turn(struct worker *w);
/* Before sleeping: has its thread done something? */
bool saver_has_news(const struct worker *w);
/* Called by the timer: does the log need a checkpoint, or do others wait for this shard's log? */
void saver_tick(struct worker *w);
/* Returns true while a checkpoint is under way, or waits for the WAL on any shard. */
bool saver_needs_tick(const struct worker *w);
/* The worker leaves in order. */
void saver_stop(struct worker *w);
/* An answer of the supervisor; takes the descriptor. */
void saver_told(struct worker *w, struct control_message *msg);

#endif
