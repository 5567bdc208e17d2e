/* Two-phase commit of cross-shard transactions (PROTOCOLS 4). */
#ifndef BULKHEAD_WORKER_CROSSSHARD_FENCE_H
#define BULKHEAD_WORKER_CROSSSHARD_FENCE_H

#include "worker.h"

/* Tells the participants that their coordinator has reached the transaction. */
void fence_note_reading(struct worker *w, uint64_t key);
/* The worker has done with operation `key`; wakes the others, who may wait to hear it. */
void fence_leave(struct worker *w, uint64_t key);
uint8_t *fence_outbox(const struct shardpage *page);
/* Gives back what is more than a little of the outbox' first `bytes`. */
void fence_trim_outbox(struct worker *w, uint64_t bytes);
/* fence_home.c: has a shard that takes part in x, which runs here, gone? Then x is to end as soon
 * as it can: it is undone and sent again. */
bool fence_has_lost_one(const struct exec *x);
/* Runs the record, whose home this shard is. */
void fence_lead(struct worker *w, struct link *l, const struct request_head *head,
		uint64_t position, struct exec *x);
/* The same for the head of a group. */
void fence_lead_group(struct worker *w, struct link *l, const struct request_head *head,
		      uint64_t position);
/* fence_part.c: takes part in the record's operation. */
void fence_take_part(struct worker *w, struct link *l, const struct request_head *head,
		     uint64_t position);
/* fence_recover.c: a successor, before it touches the arena. True: the open transaction is one that
 * the others have committed, and this shard has it still, in its arena or in its log. Waits for
 * them if its predecessor has promised to do as they do. */
bool fence_recover(struct worker *w, bool keeps_arena);
/* After the arena is usable and the links are there: finishes the operation that the predecessor
 * was in, before anything else is run. */
void fence_resume(struct worker *w, bool was_rolled_back);
/* What the running request that crashed its worker is answered. */
#define WORKERLOST "WORKERLOST the shard crashed while it ran this command: its outcome is unknown"

#endif
