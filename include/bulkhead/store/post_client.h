/* Messages that clients publish. Unlike keyspace events, they also go to Redis replicas. Worker
 * only. */
#ifndef BULKHEAD_STORE_POST_CLIENT_H
#define BULKHEAD_STORE_POST_CLIENT_H

#include "bulkhead/store/post.h"

/* The arguments of PUBLISH or SPUBLISH. */
struct post_message {
	enum channel_kind kind;
	uint32_t channel_len;
	const void *channel, *text;
	size_t len;
};
typedef void post_observer(void *arg, const struct post_message *m);
/* Like post_publish(), for a message from a client of any node. The observer gets it too. */
uint64_t post_from_client(struct shard *sh, const struct post_message *m);
/* Sets the observer of this process, or removes it with NULL. */
void post_observe(post_observer *fn, void *arg);
/* The same for one that gets keyspace events too. Its argument is NULL. */
void post_watch(post_observer *fn);

#endif
