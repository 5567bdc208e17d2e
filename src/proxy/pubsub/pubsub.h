/* The interface of src/proxy/pubsub, with a section for each file. */
#ifndef BULKHEAD_PROXY_PUBSUB_PUBSUB_H
#define BULKHEAD_PROXY_PUBSUB_PUBSUB_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/base/list.h"
#include "bulkhead/command/table.h"
#include "bulkhead/ipc/link_layout.h"
#include "bulkhead/ipc/message.h"
#include "proxy.h"
#include "reply/reply.h"
#include "util/util.h"

struct audience;
struct subscription;

/* ---- pubsub.c ---- */

/* Publish and subscribe, as clients see it. */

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

/* ---- audience.c ---- */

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

/* ---- message_order.c ---- */

/* Keeps a publisher's messages in order across shards. Proxy only; nothing blocks. */

/* Returns true if a command with these flags may cause a keyspace event that has a subscriber. */
bool message_order_has_events(uint32_t flags);

/* Returns the shards on which a command other than EXEC may publish messages. */
uint64_t message_order_shards(const struct command *cmd, const struct arg *argv);

/* Returns true if a command that may publish on `shards` must wait for c's earlier replies. */
static inline bool message_order_must_wait(const struct client *c, uint64_t shards)
{
	uint64_t all = c->message_shards | shards;
	return shards != 0 && c->message_shards != 0 && (all & (all - 1)) != 0;
}

/* Returns true if the message at the head of l's ring may be delivered now; the caller must then
 * deliver it. Otherwise sets l->held_stamp, and the ring must not be read further. */
bool message_order_admit(struct shard_link *l, uint64_t stamp);

/* Returns true if a ring waits behind a message that was not admitted. */
bool message_order_is_holding(void);

/* Returns true if no shard has an undelivered message for this proxy. */
bool message_order_is_idle(void);

/* ---- monitor.c ---- */

/* MONITOR: every command that any proxy runs, as a line to every MONITOR client of any proxy. */

enum {
	MONITOR_BACKLOG_BYTES = 1 << 20, /* lines that wait for one other proxy; more are dropped */
};

/* Appends the `n` bytes at `p` in double quotes, as MONITOR shows them: backslash and quote
 * escaped, \n \r \t \a \b by name, everything that is not printable ASCII as \xhh. */
void quote_append(struct buf *out, const void *p, size_t n);

enum { MONITOR_LINE_BYTES = 16 << 20 }; /* what does not fit a line is left out of it */

/* The line about one command: "+seconds.micros [db address] \"cmd\" \"arg\" …\r\n". */
void monitor_line(struct buf *out, uint64_t now_us, unsigned db, const char *peer, uint32_t argc,
		  const struct arg *argv);

/* Is the command shown when it is sent? */
static inline bool monitor_shows(const struct command *cmd)
{
	return (cmd->flags & CMD_SCRIPT) || !(cmd->flags & (CMD_SKIP_MONITOR | CMD_ADMIN));
}

/* A command that a script has called: payload of a REPLY_CALLED. */
void monitor_take_called(const uint8_t *payload, size_t len);

/* Makes c a MONITOR client, which is counted, but sees nothing yet: the other proxies have to be
 * told. */
void monitor_attach(struct client *c);
/* From now on c sees what is run. */
void monitor_begin(struct client *c);
/* c is no MONITOR client any more. */
void monitor_detach(struct client *c);

/* Looks again at which proxies have MONITOR clients; also from the timer, for a proxy may have
 * died. */
void monitor_recount(void);

/* Messages; see relay.c. */
void monitor_answer_recount(const struct relay_question *q);
void monitor_take_text(const struct relay_question *q);
void monitor_text_taken(const struct relay_question *q);
void monitor_peer_started(unsigned slot);

/* Tells every MONITOR client about a command that has been run or sent to its shards. */
void monitor_feed(const struct client *c, const struct command *cmd, uint32_t argc,
		  const struct arg *argv);

/* ---- push.c ---- */

/* What clients are told besides the replies to their requests: messages of channels, and of keys
 * that have changed. Where it stands among the replies matters, for shards answer at different
 * times while all are told in the order of the requests:
 *
 * - Behind every reply that may have been made before. A shard's ring has its replies and messages
 *   in their order, so those it has not made yet are known; of other shards' nothing is, so all
 *   count as made that stand in front of one that is not. In front of that one the message goes.
 * - That a key has changed by the client's own request it hears behind the reply to that, as from
 *   Redis. A message of a channel comes in front of the reply to who published it, as from Redis
 *   7.0.
 * - Messages of one shard keep their order.
 * - A command that waits for data keeps no message waiting.
 */

/* Bytes that go to many clients. Long ones are copied once, and shared by all of them. */
struct push_piece {
	const char *bytes;
	size_t len;
	struct shared *shared; /* NULL at first; its owner ends with shared_unref() */
};

enum { PUSH_SHARED_BYTES_MIN = 16 << 10 };

/* May a message of `len` bytes be queued for c, if that takes `new_bytes` of memory? If not, c gets
 * no further message, and is closed before anything else is sent to it. */
bool push_admit(struct client *c, size_t len, size_t new_bytes);
/* Appends one message to c's output, regardless of pending replies. Asks push_admit(). */
void push_pieces(struct client *c, struct push_piece *pieces, unsigned count);
/* Queues a message in its place among c's replies. Asks push_admit(). */
void push_give(struct client *c, const struct buf *text, unsigned shard, enum push_place place);
/* Once a turn, when replies have been taken out. */
void push_step(void);

/* ---- tracking.c ---- */

/* CLIENT TRACKING: clients that keep what they read in caches of their own, and are told when it
 * has changed (docs/adr/0017).
 *
 *   tracking.c    what a client has asked for
 *   invalid.c     from the shards' messages to the clients
 *   forward.c     to clients of other proxies that messages are redirected to
 */

enum tracking_option {
	TRACKING_ON = 1u << 0,
	TRACKING_BCAST = 1u << 1,  /* of all keys with certain prefixes, read or not */
	TRACKING_OPTIN = 1u << 2,  /* only of keys read right after CLIENT CACHING YES */
	TRACKING_OPTOUT = 1u << 3, /* not of keys read right after CLIENT CACHING NO */
	TRACKING_NOLOOP = 1u << 4, /* not of keys that the client has changed itself */
	TRACKING_BROKEN = 1u << 5, /* the client that messages go to is gone */
};

/* ---- tracking.c ---- */

/* What CLIENT TRACKING ON asks for. */
struct tracking_order {
	uint64_t redirect; /* client that gets the messages, 0: the one that asks */
	uint32_t options;
	uint32_t prefix_count;
	struct arg *prefixes;
};

/* Returns true if reads are remembered with these options. `is_said`: after CLIENT CACHING. */
bool tracking_covers_reads(uint32_t options, bool is_said);
/* Sets the options without a reply. The prefixes of BCAST are subscriptions. */
void tracking_set(struct client *c, uint32_t options, uint64_t redirect);
/* Takes effect, and is answered. `target` is the id of the client that the order redirects to. */
void tracking_start(struct client *c, const struct tracking_order *order, uint64_t target);
void tracking_stop(struct client *c);
/* Who gets c's messages, as Redis tells it: 0 is c itself, -1 nobody. */
int64_t tracking_redirect(const struct client *c);
/* c is closed, or as new. */
void tracking_close(struct client *c);
/* CLIENT CACHING, in the mode that it is for. */
void tracking_caching(struct client *c);
/* c begins a command: CLIENT CACHING was for the one before, or the transaction. */
void tracking_next_command(struct client *c);

/* Question of RELAY_CLIENT_FIND, which begins with a client's public id. Its proxy answers
 * with its id. */
void tracking_find_answer(const struct relay_question *q);

/* ---- invalid.c ---- */

/* Keys that are not what clients believe: of each its length (u32) and bytes. */
struct invalid {
	const char *keys; /* NULL: all keys there are */
	size_t len;
	uint32_t count;
};

/* A message of a kind from MESSAGE_CHANGED on. */
void invalid_take(unsigned shard, const struct message_head *head, const char *payload, size_t len);
/* Tells c what was kept during its EXEC, as far as its present options ask for it. */
void invalid_tell_early(struct client *c, const struct buf *kept);
/* Once a turn, when replies have been taken out: tells of changed keys with prefixes. */
void invalid_step(void);
/* Nothing is known of the keys of a shard. `with_subscribers`: nor of those with a prefix. */
void invalid_all(bool with_subscribers);
/* The same for those who get messages for clients of other proxies. */
void invalid_targets(void);
/* The same for those who subscribed to this prefix. */
void invalid_all_of(const struct audience *a);
/* For a client whose messages another one gets; also from another proxy. */
void invalid_redirected(struct client *to, const struct invalid *v);
/* c's messages go nowhere. */
void invalid_broken(struct client *c);

/* ---- forward.c ---- */

/* c's messages go to a client of another proxy. */
void forward_invalid(const struct client *c, unsigned shard, const struct invalid *v);
/* A MESSAGE_FORWARDED without its struct message_head. */
void forward_take(unsigned shard, const char *bytes, size_t len);
/* Once a turn: sends what found no room. */
void forward_step(void);

#endif
