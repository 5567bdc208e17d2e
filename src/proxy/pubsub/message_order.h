/* Keeps a publisher's messages in order across shards. Proxy only; nothing blocks. */
#ifndef BULKHEAD_PROXY_PUBSUB_MESSAGE_ORDER_H
#define BULKHEAD_PROXY_PUBSUB_MESSAGE_ORDER_H

#include "proxy.h"

/* Returns true if a command with these flags may cause a keyspace event that has a subscriber. */
bool message_order_has_events(uint32_t flags);

/* Returns the shards on which a command other than EXEC may publish messages. */
uint64_t message_order_shards(const struct command *cmd, const struct arg *argv);

/* Returns true if a command that may publish on `shards` must wait for c's earlier replies. */
static inline bool message_order_must_wait(const struct client *c, uint64_t shards)
{
	uint64_t all = c->message_shards | shards;
	return shards != 0 && c->message_shards != 0 && (all & (all - 1)) != 0;
}

/* Returns true if the message at the head of l's ring may be delivered now; the caller must then
 * deliver it. Otherwise sets l->held_stamp, and the ring must not be read further. */
bool message_order_admit(struct shard_link *l, uint64_t stamp);

/* Returns true if a ring waits behind a message that was not admitted. */
bool message_order_is_holding(void);

/* Returns true if no shard has an undelivered message for this proxy. */
bool message_order_is_idle(void);

#endif
