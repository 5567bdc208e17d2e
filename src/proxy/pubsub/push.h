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
struct shared;

/* Bytes that go to many clients. Long ones are copied once, and shared by all of them. */
struct push_piece {
	const char *bytes;
	size_t len;
	struct shared *shared; /* NULL at first; its owner ends with shared_unref() */
};

enum { PUSH_SHARED_BYTES_MIN = 16 << 10 };

/* May a message of `len` bytes be queued for c, if that takes `new_bytes` of memory? If not, c gets
 * no further message, and is closed before anything else is sent to it. */
bool push_admit(struct client *c, size_t len, size_t new_bytes);
/* Appends one message to c's output, regardless of pending replies. Asks push_admit(). */
void push_pieces(struct client *c, struct push_piece *pieces, unsigned count);
/* Queues a message in its place among c's replies. Asks push_admit(). */
void push_give(struct client *c, const struct buf *text, unsigned shard, enum push_place place);
/* Once a turn, when replies have been taken out. */
void push_step(void);

#endif
