/* Serves Redis and Valkey servers that are replicas of this node (ADR 123). */
#ifndef BULKHEAD_PROXY_FEED_REPLICAS_H
#define BULKHEAD_PROXY_FEED_REPLICAS_H

#include "bulkhead/feed/reader.h"

struct client;

struct psync {
	char replid[FEED_REPLID_SIZE];
	uint64_t offset; /* of the stream that the replica has */
	uint64_t since;  /* its data is the same as at this offset, if has_since */
	bool has_since;
	uint32_t port;
	uint32_t export_flags; /* enum export_flag */
	bool is_bulkhead;
};

/* Makes c a replica, or answers an error. c has nothing in flight. */
void replicas_add(struct client *c, const struct psync *request);
/* These two ignore a client that is no replica. A durable offset of 0 means none. */
void replicas_take_ack(const struct client *c, uint64_t offset, uint64_t durable_offset);
void replicas_forget(const struct client *c);

/* A replica's output waits in the shards' feed. Returns its bytes, or 0 for other clients. */
size_t replicas_held_bytes(const struct client *c);

/* Once a turn. Returns true if there may be more to send at once. */
bool replicas_step(void);
/* Returns true if an online replica has not acknowledged all writes. */
bool replicas_are_behind(void);

#endif
