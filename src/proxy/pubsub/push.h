/* What clients are told besides the replies to their requests: messages of channels, and of keys
 * that have changed. Where it stands among the replies matters, for shards answer at different
 * times while all are told in the order of the requests:
 *
 * - Behind every reply that may have been made before. A shard's ring has its replies and messages
 *   in their order, so those it has not made yet are known; of other shards' nothing is, so all
 *   count as made that stand in front of one that is not. In front of that one the message goes.
 * - That a key has changed by the client's own request it hears behind the reply to that, as from
 *   Redis. A message of a channel comes in front of the reply to who published it, as from Redis
 *   7.0.
 * - Messages of one shard keep their order.
 * - A command that waits for data keeps no message waiting.
 */
#ifndef BULKHEAD_PROXY_PUBSUB_PUSH_H
#define BULKHEAD_PROXY_PUBSUB_PUSH_H

#include "bulkhead/base/buf.h"
#include "reply/pending.h"

struct client;

void push_give(struct client *c, const struct buf *text, unsigned shard, enum push_place place);
/* Once a turn, when replies have been taken out. */
void push_step(void);

#endif
