/* Sends what most commands are: one key and a short record, for a shard that takes it now. Nothing
 * here waits or answers an error; route.h does that. */
#ifndef BULKHEAD_PROXY_ROUTING_SINGLE_H
#define BULKHEAD_PROXY_ROUTING_SINGLE_H

#include "proxy.h"

/* What consecutive plain commands of one client share. It lasts while nothing else is sent. */
struct route_sender {
	struct request_head head;
	uint64_t open_shards; /* they take requests, and have their horizon below */
	uint64_t horizons[BH_SHARDS_MAX];
};

void route_locate(struct read_lookup *ret, const struct arg *key);
/* Returns true for a command that has one key as its first argument, and needs only that. */
bool route_is_plain(const struct command *cmd);
void route_begin(struct route_sender *s, const struct client *c);
/* Sends such a command. Returns false if it has to wait or is refused, which route() deals with. */
bool route_plain(struct route_sender *s, struct client *c, const struct keyed_call *call);
/* The same for a command outside a window. Returns false also if it is not such a command. */
bool route_plain_alone(struct client *c, const struct command *cmd, uint32_t argc,
		       const struct arg *argv);

/* Returns the flags (enum request_flag) that all requests of c have. */
uint16_t single_flags(const struct client *c);
/* Begins a request of c for one shard, whose record is written next. */
struct pending *single_begin(struct client *c, const struct command *cmd, unsigned shard);

#endif
