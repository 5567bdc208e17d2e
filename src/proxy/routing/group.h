/* Collects requests that share one two-phase commit (PROTOCOLS 4, "Groups"). Proxy only; nothing
 * blocks. */
#ifndef BULKHEAD_PROXY_ROUTING_GROUP_H
#define BULKHEAD_PROXY_ROUTING_GROUP_H

#include "proxy.h"

/* The number of the open group. */
extern uint64_t group_number;

/* Returns true if c's latest request is in the open group. */
static inline bool group_has(const struct client *c)
{
	return c->group_number == group_number;
}

/* Returns true if c may add a request for `cmd` to the open group. */
bool group_accepts(const struct client *c, const struct command *cmd);

/* Returns true if c's running command is to become a member. It needs `shards`, and
 * `may_be_retried` tells whether c's next command would wait for it otherwise. */
bool group_wants(const struct client *c, uint64_t shards, bool may_be_retried);

/* Makes the open group one that c can join with a request for `shards`, by publishing it if need
 * be. False: c must wait for its requests in flight. */
bool group_make_way(const struct client *c, uint64_t shards);
/* Adds p, whose request again_keep() has, with `flags` (enum command_flag) for what it runs. */
void group_add(struct pending *p, uint32_t flags);

bool group_is_empty(void);
/* Sends the open group, if any. Call before ringing doorbells at the end of a turn. */
void group_publish(void);
/* The same for the event loop. The group stays open for a moment if it could not start yet. */
void group_publish_if_due(void);
/* Returns the shard that runs c's last request, which `home` would run outside a group. */
unsigned group_runner(const struct client *c, unsigned home);

#endif
