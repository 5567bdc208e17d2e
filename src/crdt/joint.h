#ifndef BULKHEAD_CRDT_JOINT_H
#define BULKHEAD_CRDT_JOINT_H

#include "bulkhead/crdt/round.h"

bool joint_is_staged(const struct shardpage *page);
/* Returns true if a joint round is staged, and the shard has yet to vote on it. */
bool joint_awaits_vote(const struct shardpage *page);
/* Votes against such a round. */
void joint_veto(struct shardpage *page);
/* Votes, and waits for the others. Returns true if the prepared share is to be committed. A shard
 * that has voted already must not prepare one. */
bool joint_vote(struct shard *sh, const struct round_host *host, bool is_prepared);

#endif
