/* Who of this proxy's clients is subscribed to what, and telling the shards how many they are.
 *
 *   audience      a channel or pattern with subscribers here
 *   subscription  of one client in one audience
 *
 * A message comes from the shard that the channel belongs to; for patterns, and for the channels of
 * keyspace events, from every shard. So a subscription begins and ends at another moment for each
 * of these shards: when the shard has answered that it knows. Up to there, in the order of the
 * shard's reply ring, a message is for those whom the shard had counted.
 */
#ifndef BULKHEAD_PROXY_PUBSUB_AUDIENCE_H
#define BULKHEAD_PROXY_PUBSUB_AUDIENCE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "bulkhead/base/list.h"
#include "bulkhead/ipc/message.h"
#include "util/table.h"

struct client;

struct audience {
	struct table_node node;
	struct list untold_ones; /* audiences of which a shard is to be told */
	struct list patterns;    /* all of kind CHANNEL_PATTERN, or CHANNEL_PREFIX, oldest first */
	struct list staying;     /* subscriptions */
	struct list changing;    /* the others: on their way in or out */
	uint64_t shards;         /* from which its messages come */
	uint64_t untold;         /* those that do not know how many clients there are now */
	uint64_t asked;          /* those that have been told and have not answered */
	uint64_t unheard;        /* of a prefix: those that did not tell of changes for a while */
	size_t bytes;            /* that each subscription counts for; a reshard leaves it */
	uint32_t batches;        /* unanswered requests that name it */
	uint32_t clients;        /* without those on their way out */
	uint32_t len;
	enum channel_kind kind;
	char name[];
};

enum subscription_state { SUBSCRIPTION_STAYS, SUBSCRIPTION_JOINS, SUBSCRIPTION_LEAVES };

struct subscription {
	struct table_node node;
	struct list of_audience, of_client;
	struct client *client;
	struct audience *audience;
	uint64_t hears;      /* shards whose messages the client gets */
	uint64_t untold;     /* shards that have not been told of the change */
	uint64_t unanswered; /* shards that have not answered to it */
	uint64_t changed_at; /* the number of requests that had been sent before the change */
	enum subscription_state state;
	uint32_t confirmed_at; /* when its client has had so many replies that waited: pubsub.c */
};

/* Shards on which the name is to be known. */
uint64_t audience_shards(enum channel_kind kind, const void *name, uint32_t len);
struct audience *audience_find(enum channel_kind kind, const void *name, uint32_t len);
/* All with patterns: linked by `patterns`. */
const struct list *audience_patterns(void);
const struct list *audience_prefixes(void);

/* NULL: c has none, or it is leaving. */
struct subscription *subscription_find(const struct client *c, enum channel_kind kind,
				       const void *name, uint32_t len);
/* The same, including one that is leaving. */
struct subscription *subscription_find_any(const struct client *c, enum channel_kind kind,
					   const void *name, uint32_t len);
/* A new one, on its way in; c has none. */
struct subscription *subscription_join(struct client *c, enum channel_kind kind, const void *name,
				       uint32_t len);
/* The same for one that the shards count already, after a handover. */
struct subscription *subscription_restore(struct client *c, enum channel_kind kind,
					  const void *name, uint32_t len);
/* Lets one that stays leave. */
void subscription_leave(struct subscription *s);
/* Ends it at once: nobody waits for the shards. Frees it. */
void subscription_end(struct subscription *s);
/* What one takes, with its share of the name. */
size_t subscription_bytes(const struct subscription *s);
/* What one takes here and in `shards` if no other client has the same name, of `len` bytes. */
size_t subscription_bytes_for(uint32_t len, uint64_t shards);

/* Once a turn: tells the shards what they do not know. */
void audience_step(void);
/* The same, if it is little: so what clients send reaches the shards in the order in which it came
 * here. */
void audience_tell_now(void);
/* Sends all changes, even those that wait for the answer to an earlier one. Call it before a
 * request that may publish or count subscribers. */
void audience_flush(void);
/* Returns true if the shard has yet to confirm a change. */
bool audience_is_changing(unsigned shard);
/* Returns true if all changes have been sent. */
bool audience_is_told(void);
/* The shard has an empty dataset, which knows nothing. */
void audience_forgotten(unsigned shard);
/* Returns one of the clients that are subscribed to the channel, also by a pattern; or NULL. */
struct client *audience_find_hearer(enum channel_kind kind, const void *channel, uint32_t len);
/* Closes all clients that get messages of channels from the shard. */
void audience_close_all(unsigned shard, const char *why);

/* After a reshard, with no request in flight: all audiences are told to their new shards. */
void audience_reroute(void);

#endif
