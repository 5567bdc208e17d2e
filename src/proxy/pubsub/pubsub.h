/* Publish and subscribe, as clients see it. */
#ifndef BULKHEAD_PROXY_PUBSUB_PUBSUB_H
#define BULKHEAD_PROXY_PUBSUB_PUBSUB_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "bulkhead/command/table.h"
#include "bulkhead/ipc/link_layout.h"

struct client;
struct subscription;
struct shard_link;

/* SUBSCRIBE, PSUBSCRIBE, SSUBSCRIBE of `n` names. They are confirmed when their shards know; of
 * CHANNEL_PREFIX all by one +OK, and the next command waits for it. False: an error was answered.
 */
bool pubsub_subscribe(struct client *c, enum channel_kind kind, uint32_t n,
		      const struct arg *names);
/* The opposite; without names: all of the kind. */
void pubsub_unsubscribe(struct client *c, enum channel_kind kind, uint32_t n,
			const struct arg *names);
/* Returns true if a message for s is to be written now, before the reply that its client awaits. */
bool pubsub_goes_first(const struct subscription *s);
/* Returns true if the command need not wait for the client's command under way. */
bool pubsub_may_join(const struct client *c, const struct command *cmd, uint32_t argc,
		     const struct arg *argv);
/* Adds subscriptions that the shards count already, without a reply. Returns false if a name is
 * too long or repeated. */
bool pubsub_restore(struct client *c, enum channel_kind kind, uint32_t n, const struct arg *names);
/* Ends the chosen subscriptions, with the messages that UNSUBSCRIBE would send. Returns false, and
 * does nothing, while a subscription command of c is under way. */
bool pubsub_evict(struct client *c, enum channel_kind kind,
		  bool (*is_evicted)(const void *name, size_t len));
/* c is subscribed to nothing any more; it is closed, or as new. */
void pubsub_close(struct client *c);

/* Is c subscribed to any channel or pattern? */
bool pubsub_is_on(const struct client *c);
unsigned pubsub_count(const struct client *c, enum channel_kind kind);
/* So many names, in memory that the caller frees; their bytes stay where they are. */
struct arg *pubsub_names(const struct client *c, enum channel_kind kind);
size_t pubsub_bytes(const struct client *c);
/* With RESP2 a subscriber may only run what is answered in the form of messages. True: that is not,
 * and an error was answered. */
bool pubsub_refuses(struct client *c, const struct command *cmd);

/* A message for c, as it is sent, which goes behind the confirmation of a subscription that is
 * still on its way in, or behind the reply of an EXEC that is not whole yet. */
void pubsub_hold(struct client *c, const char *bytes, size_t len);
/* That reply has gone out. */
void pubsub_release(struct client *c);

/* From audience.c: s goes, without a word to its audience. */
void pubsub_forget(struct subscription *s);
/* A subscription of c has come to stay, or is gone. */
void pubsub_changed(struct client *c);

/* messages.c: a record of kind REPLY_MESSAGE or higher from the shard's reply ring. */
void messages_take(struct shard_link *l, const struct reply_head *head, const uint8_t *payload);
/* Gives the message to this proxy's clients that get it from that shard. Returns how many. */
uint64_t messages_give(enum channel_kind kind, unsigned shard, const struct arg *channel,
		       const struct arg *message);
/* Tells this proxy's StackExchange.Redis clients, on their own channel, that the node has another
 * role. */
void messages_announce_role(void);
/* The shard may have an empty dataset. */
void messages_shard_is_up(struct shard_link *l);
/* l->is_emptied, and replies have been taken out. */
void messages_drained(struct shard_link *l);

#endif
