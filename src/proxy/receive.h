/* Input from the shards: replies, messages and changes of state. */
#ifndef BULKHEAD_PROXY_RECEIVE_H
#define BULKHEAD_PROXY_RECEIVE_H

#include <stdbool.h>

struct control_shard_state;

/* Processes the reply rings, and resumes the clients that waited for space in a request ring.
 * Returns true if there were any records. */
bool receive_replies(void);
/* Applies the supervisor's report that a shard is up, down or held. */
void receive_shard_state(const struct control_shard_state *state);

#endif
