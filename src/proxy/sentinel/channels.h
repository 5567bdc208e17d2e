/* Subscriptions on sentinel-port. They are apart from the data's Pub/Sub, so that no client can
 * publish a false event, and events need no shard. */
#ifndef BULKHEAD_PROXY_SENTINEL_CHANNELS_H
#define BULKHEAD_PROXY_SENTINEL_CHANNELS_H

#include "proxy.h"

/* Both answer the client. Without names, unsubscribing ends all subscriptions of the kind. */
void channels_subscribe(struct client *c, bool is_pattern, uint32_t count, const struct arg *names);
void channels_unsubscribe(struct client *c, bool is_pattern, uint32_t count,
			  const struct arg *names);
/* Sends the message once for each subscription of the client that matches. */
void channels_deliver(struct client *c, const char *channel, const char *message);
/* The client is being closed. */
void channels_forget(struct client *c);

#endif
