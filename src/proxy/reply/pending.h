/* Pending replies: the FIFO that keeps the replies of a connection in request order. */
#ifndef BULKHEAD_PROXY_REPLY_PENDING_H
#define BULKHEAD_PROXY_REPLY_PENDING_H

#include "proxy.h"

/* Lets the code that keeps a request for later (a retry, a blocking command) follow its pending. */
struct pending_ops {
	/* Optional. Frees that state, just before the pending itself. */
	void (*release)(struct pending *p);
	/* Optional. Called when the reply is no longer needed. */
	void (*abandon)(struct pending *p);
	/* Optional. Returns the bytes that count as the client's while p is open. */
	size_t (*memory)(const struct pending *p);
	/* Optional. Returns true if p keeps waiting although its shard has timed out. */
	bool (*outlasts_outage)(const struct pending *p);
	/* Optional. Finishes p without its absent shard, instead of pending_fail(). */
	void (*give_up)(struct pending *p, const char *not_executed);
};

/* Where a message goes among the replies; see pubsub/push.h. */
enum push_place {
	PUSH_IN_ORDER,     /* in front of the first reply that the shard has not made */
	PUSH_BEHIND_CAUSE, /* behind that one */
	PUSH_LAST,         /* behind all that is under way */
};

/* A pending at the tail of the client's FIFO. Never fails. */
struct pending *pending_create(struct client *c, const struct command *cmd, unsigned parts);
uint64_t pending_token(const struct pending *p);
struct pending *pending_find(uint64_t token);
/* Fast path: writes the whole reply straight to the client's output and frees p. Returns false, and
 * does nothing, unless p is an ordinary single-shard request at the head of its FIFO. */
bool pending_pass_through(struct pending *p, const void *bytes, size_t n);
/* Returns the buffer to which the reply of a shard is appended. */
struct buf *pending_part_begin(struct pending *p, unsigned shard);
/* Returns true if that was the last part. The caller then completes p or sends it again. */
bool pending_part_end(struct pending *p, unsigned shard, bool is_error);
/* Merges the parts, and flushes the replies that are now in order. */
void pending_complete(struct pending *p);
/* All parts have answered and p's command is sent again, in `parts` parts. */
void pending_renew(struct pending *p, unsigned parts);
/* Or, instead of appending: the part's bytes are the loan, which p takes over. */
void pending_part_lend(struct pending *p, unsigned shard, struct loan *loan);
/* Is anybody there to read what p's parts answer? */
bool pending_wants_reply(const struct pending *p);
void pending_free_parts(struct part *parts, unsigned n);
/* Completes p, whose reply has been written to p->reply by the proxy itself. */
void pending_finish(struct pending *p);
/* The running command of c is answered later, by others than shards: until then c runs no more. */
struct pending *pending_block(struct client *c);
/* For an on_done of p, which has a client: moves its reply to a new pending right behind it. The
 * caller finishes that one. */
struct pending *pending_defer_reply(struct pending *p);
/* Have those behind p all been answered? Then their replies become part of p's. */
bool pending_gather(struct pending *p);
/* The client is going away: nobody waits for its pendings any more. */
void pending_abandon(struct client *c);
/* Answers p's client with an error now; the replies of its shards are dropped when they come. */
void pending_fail(struct pending *p, const char *text);
/* The same with the reply that is in p->reply. */
void pending_answer_early(struct pending *p);
/* Returns true if a client waits for p, and is to get an error if a shard does not answer. */
bool pending_may_fail(const struct pending *p);
/* Visits each such pending that waits for `shard`. `visit` may finish it. */
void pending_each_of_shard(unsigned shard, void (*visit)(struct pending *p, void *arg), void *arg);
/* Fails such a pending: with `not_executed` if its request has no effect, else with `otherwise`. */
void pending_give_up(struct pending *p, const char *not_executed, const char *otherwise);
/* The same for every client's request that waits for `shard`. */
void pending_fail_shard(unsigned shard, const char *if_read_only, const char *otherwise);
/* Like pending_count(), without the requests to absent shards that no client waits for. */
uint64_t pending_count_awaited(uint64_t absent_shards);
void pending_keep_slab(struct pending *p, uint32_t unit);
/* Returns the size of the blocks that requests keep, without those of blocking commands. */
uint64_t pending_slab_bytes(void);
/* Frees p's slab blocks, except the first `kept`. */
void pending_give_slab(struct pending *p, uint32_t kept);
uint64_t pending_count(void);
/* Puts bytes of no request between the replies to c, which has pendings: push.h. */
void pending_push(struct client *c, const struct buf *text, unsigned shard, enum push_place place);
/* Call when a shard is sent a request of c that later ones may already follow. c may be NULL. */
void pending_forget_marks(struct client *c);
/* Appends the replies behind p, all finished, to `out`, and forgets their pendings. */
void pending_take_behind(struct pending *p, struct buf *out);
/* Sends what stands behind c's first pending in front of it, as far as it is finished. */
void pending_overtake(struct client *c);
/* Must the client's next command wait until replies have left? */
bool pending_is_crowded(const struct client *c);
/* Asserts the invariants of c's FIFO, in constant time. Not for the callbacks of a pending. */
void pending_assert_order(const struct client *c);

#endif
