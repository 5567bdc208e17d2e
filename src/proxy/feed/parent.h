/* Connects the feed with the stream of the node's former master, its parent (ADR 265). Replicas of
 * that master can then continue here, and this node can continue on another master. */
#ifndef BULKHEAD_PROXY_FEED_PARENT_H
#define BULKHEAD_PROXY_FEED_PARENT_H

#include "feed/replicas.h"

struct arg;

/* Answers the follower's REPLCONF FOLLOW, RESUMED and UNFOLLOW (ipc/follower.h). Returns false for
 * other arguments. The client has nothing in flight. */
bool parent_answer(struct client *c, uint32_t argc, const struct arg *argv);

/* Returns true if the replica holds a prefix of the parent. It then needs the bytes that are
 * appended to `backlog`, and the feed from the cut on. */
bool parent_continue(const struct psync *request, struct buf *backlog, struct feed_cursor *ret_cut);

#endif
