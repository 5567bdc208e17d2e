/* How the connection code calls the features that keep state per client. */
#ifndef BULKHEAD_PROXY_SESSION_HOOKS_H
#define BULKHEAD_PROXY_SESSION_HOOKS_H

#include "proxy.h"

struct forecast;

/* All members are required. None is called for an ordinary command of an ordinary client. */
struct client_hooks {
	/* Authenticates a new client, before its first read. */
	void (*open)(struct client *c);
	/* Cancels the blocked command of an ending client. */
	void (*recall)(struct client *c);
	/* Stops messages to a closing client, after its pending replies were abandoned. */
	void (*unsubscribe)(struct client *c);
	/* Detaches a closing client from the other features, after its arguments were freed. */
	void (*close)(struct client *c);
	/* Frees the features' state, just before the client itself. */
	void (*destroy)(struct client *c);
	/* Takes in the messages that the shards have published. It may close any client. */
	void (*take_messages)(void);
	/* Returns the bytes that the features hold for the client. */
	size_t (*memory)(const struct client *c);
	/* For CLIENT LIST: as replicas_held_bytes(). */
	size_t (*feed_bytes)(const struct client *c);
	/* Returns true if the pubsub output limit applies. Called only if c->pubsub is set. */
	bool (*is_subscriber)(const struct client *c);
	/* Returns true if the client's EXEC takes over the statistics of this command, which has
	 * run for `ns`. Called only if c->answering is set. */
	bool (*keeps_time)(const struct client *c, const struct command *cmd, uint64_t ns);
	/* For transactions: as in search/requests.h. */
	bool (*await_barrier)(struct client *c);
	void (*forget_overlays)(uint64_t id);
	/* For transactions: as in commands/forecast.h. */
	bool (*foresee)(struct forecast *f, const struct command *cmd, uint32_t argc,
			const struct arg *argv);
	void (*free_forecast)(struct forecast *f);
	/* For tracking: as in multi/transaction.h. */
	struct buf *(*early_invalidations)(const struct client *c);
};

#endif
