/* CLIENT TRACKING: clients that keep what they read in caches of their own, and are told when it
 * has changed (docs/adr/0017).
 *
 *   tracking.c    what a client has asked for
 *   invalid.c     from the shards' messages to the clients
 *   forward.c     to clients of other proxies that messages are redirected to
 */
#ifndef BULKHEAD_PROXY_PUBSUB_TRACKING_H
#define BULKHEAD_PROXY_PUBSUB_TRACKING_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/command/table.h"
#include "bulkhead/ipc/message.h"

struct audience;
struct client;
struct relay_question;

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
