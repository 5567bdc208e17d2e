/* Sends what most commands are: a short record for one shard, which takes it now. Nothing here
 * waits or answers an error; route.h does that. */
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
/* Returns true for a command whose row gives its keys, from the first argument on, and that needs
 * nothing else. */
bool route_is_plain(const struct command *cmd);
void route_begin(struct route_sender *s, const struct client *c);
/* Sends such a command, or a PUBLISH. Returns false if it has to wait or is refused, which route()
 * deals with. */
bool route_plain(struct route_sender *s, struct client *c, const struct keyed_call *call);
/* The same for a script that is proved to stay on the shard of its keys. A connection's first
 * request is left to route(), which keeps it for a retry, and so is one that needs ACL rules. */
bool route_plain_script(struct route_sender *s, struct client *c, const struct keyed_call *call);
/* Like route_plain(), outside a window. Returns false also if it is not such a command. */
bool route_plain_alone(struct client *c, const struct command *cmd, uint32_t argc,
		       const struct arg *argv);

/* The steps of route_plain(). After route_prepare() has returned true, the others cannot fail. */
static inline uint32_t route_body_bytes(uint32_t argc, const struct arg *argv)
{
	uint32_t bytes = argc * (uint32_t)sizeof(struct request_arg);
	for (uint32_t i = 0; i < argc; i++)
		bytes += argv[i].len;
	return bytes;
}
bool route_prepare(struct route_sender *s, struct client *c, const struct command *cmd,
		   unsigned shard, uint32_t body_bytes);
/* Returns true if the request need not wait for a cross-shard transaction. */
bool route_is_unordered(const struct route_sender *s, unsigned shard);
void route_write(struct route_sender *s, struct client *c, const struct command *cmd,
		 unsigned shard, uint32_t argc, const struct arg *argv, uint32_t body_bytes,
		 bool is_quiet);
void route_note_writes(const struct keyed_call *call);

/* Returns the flags (enum request_flag) that all requests of c have. */
uint16_t single_flags(const struct client *c);
/* Begins a request of c for one shard, whose record is written next. */
struct pending *single_begin(struct client *c, const struct command *cmd, unsigned shard);

#endif
