/* The interface of src/worker/crossshard, with a section for each file. */
#ifndef BULKHEAD_WORKER_CROSSSHARD_CROSSSHARD_H
#define BULKHEAD_WORKER_CROSSSHARD_CROSSSHARD_H

#include "worker.h"

/* ---- fence.c ---- */

/* Two-phase commit of cross-shard transactions (PROTOCOLS 4). */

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

/* ---- group.c ---- */

/* One shard's members of a group (PROTOCOLS 4, "Groups"). They run in the open transaction of the
 * two-phase commit. Whatever a member cannot do there sets w->group.has_failed, and the caller
 * aborts. Nothing blocks, except a multi-shard member that ships commands. */

/* `head`, at `position`, is the group's. */
void group_begin(struct worker *w, struct link *l, const struct request_head *head,
		 uint64_t position);
/* Returns this shard's next member if its index is below `end`, and nothing has failed. The record
 * is valid until the member has run. */
const struct request_head *group_next(struct worker *w, unsigned end);
/* Runs that member, inside tx_try(). `home` is NULL on a participant, and after the last
 * multi-shard member. */
void group_run_next(struct worker *w, struct exec_home *home);
/* Runs all those below `end`, none of which this shard coordinates. GROUP_MEMBERS_MAX: the rest. */
void group_run_local(struct worker *w, unsigned end);

/* Coordinator: returns the place of a message without a command. */
struct group_place group_place(const struct group *g);
/* Participant: runs the members that precede the message. If it has a command, returns the record
 * of the multi-shard member that it belongs to. False: the group has failed. */
bool group_prepare_for(struct worker *w, const struct fence_message *msg,
		       const struct group_place *place, const struct request_head **ret_head,
		       uint64_t *ret_position);
/* Before x, a command of that member: if x would block, the group will fail. */
void group_notice_waiting(struct worker *w, const struct request_head *member, struct exec *x);
/* After a command of that member. False: the group has failed. */
bool group_goes_on(struct worker *w, const struct request_head *member);

/* In a transaction: consumes the head, and the members that have run unless group_end() was
 * called. */
void group_settle(struct worker *w, struct link *l, const struct request_head *head,
		  uint64_t position);
/* Counts the members if they were committed. Does nothing outside a group. */
void group_end(struct worker *w, bool is_committed);

/* ---- order.c ---- */

/* The order of cross-shard transactions (PROTOCOLS 3). */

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

/* ---- part_reply.c ---- */

/* A participant's part of a request's reply: the replies of the commands that the
 * coordinator has deferred to it (command/transaction.h). Worker; nothing blocks. */

/* Appends the reply of x, which began at `begin_ns`, and counts the command. Returns false if
 * memory has run out, or if the coordinator has guessed that x succeeds and it has not. */
bool part_reply_add(struct worker *w, struct link *l, const struct request_head *head,
		    struct exec *x, uint64_t begin_ns);

size_t part_reply_bytes(void);

/* Like serve_record(), with the replies so far. They stay, in case the part is reopened. */
void part_reply_record(struct worker *w, struct link *l, const struct request_head *head,
		       uint64_t position);

void part_reply_clear(struct worker *w);
/* Counts the time and errors of the delegated members if they were committed. */
void part_reply_end_group(struct worker *w, bool is_committed);

/* ---- wait.c ---- */

/* Waiting for other workers during a two-phase commit. */

/* Waits until `is_there` or until `deadline_ns` (monotonic), and returns which. `shards` take part
 * in the transaction; they only decide how this one waits. */
bool fence_wait(struct worker *w, uint64_t shards, bool (*is_there)(const void *arg),
		const void *arg, uint64_t deadline_ns);

#endif
