/* One shard's members of a group (PROTOCOLS 4, "Groups"). They run in the open transaction of the
 * two-phase commit. Whatever a member cannot do there sets w->group.has_failed, and the caller
 * aborts. Nothing blocks, except a multi-shard member that ships commands. */
#ifndef BULKHEAD_WORKER_CROSSSHARD_GROUP_H
#define BULKHEAD_WORKER_CROSSSHARD_GROUP_H

#include "worker.h"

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

#endif
